"""Prints the public methods of Client as JSON, from which the manual's tables are generated."""

import ast
import json
from pathlib import Path

SOURCE = Path(__file__).parents[1] / "src/spoolraft/_client.py"


def describe_keyword(name: str, default: ast.expr | None) -> str:
    """Shows a default only if it is a number other than 0, because the others mean "not set"."""
    value = default.value if isinstance(default, ast.Constant) else None
    return f"{name}={value!r}" if value else f"{name}="


def describe_method(method: ast.FunctionDef) -> dict[str, str]:
    """Leaves out `self` and `timeout`, which every request has."""
    arguments = method.args
    parameters = [a.arg for a in arguments.posonlyargs + arguments.args if a.arg != "self"]
    keywords = zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)
    parameters += [describe_keyword(a.arg, default) for a, default in keywords if a.arg != "timeout"]
    if arguments.kwarg:
        parameters.append(f"**{arguments.kwarg.arg}")
    returns = method.returns
    result = ast.unparse(returns.slice) if isinstance(returns, ast.Subscript) else "None"  # the T of Steps[T]
    return {
        "name": method.name,
        "call": f"{method.name}({', '.join(parameters)})",
        "result": "" if result == "None" else result.replace("[str, Any]", ""),
        "doc": ast.get_docstring(method) or "",
    }


module = ast.parse(SOURCE.read_text(encoding="utf-8"))
client = next(node for node in module.body if isinstance(node, ast.ClassDef) and node.name == "Client")
methods = [node for node in client.body if isinstance(node, ast.FunctionDef) and not node.name.startswith("_")]
print(json.dumps([describe_method(method) for method in methods]))
