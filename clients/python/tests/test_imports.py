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


PATCHED_BY_GEVENT = {"_thread", "os", "queue", "select", "selectors", "signal", "socket", "ssl", "threading", "time"}


def test_no_module_imports_a_name_that_gevent_may_replace_later() -> None:
    for path in (ROOT / "clients/python/src/spoolraft").rglob("*.py"):
        nodes = ast.walk(ast.parse(path.read_bytes()))
        sources = {node.module for node in nodes if isinstance(node, ast.ImportFrom) and not node.level}
        assert not sources & PATCHED_BY_GEVENT, path
