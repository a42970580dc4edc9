"""The structure of the package."""

import ast
import graphlib

from conftest import ROOT


def test_no_modules_import_each_other_in_a_circle() -> None:
    imports: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for path in (ROOT / "clients/python/src/spoolraft").glob("*.py"):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.ImportFrom) and node.level:
                imports.add(path.stem, *([node.module] if node.module else [name.name for name in node.names]))
    assert "_errors" in imports.static_order()  # A circle raises CycleError, which lists its modules.
