"""Keeps Schemathesis from generating the few requests about which the schemas are wrong."""

import schemathesis
from schemathesis import Case, HookContext


@schemathesis.hook
def filter_case(_context: HookContext, case: Case) -> bool:
    """Drop a null body where the body is optional. Some clients omit a body in that way."""
    body = case.operation.definition.raw.get("requestBody", {})
    return case.body is not None or body.get("required", False)


@schemathesis.hook
def map_case(_context: HookContext, case: Case) -> Case:
    """Replace an arbitrary object by a valid filter, because no schema describes filters."""
    if isinstance(case.body, dict) and isinstance(case.body.get("filter"), dict):
        case.body = {**case.body, "filter": {"type": ["paid"]}}
    return case
