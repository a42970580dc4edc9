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
    case.body = with_useful_scopes(with_valid_filters(case.body))
    return case


def with_valid_filters(body: object) -> object:
    if isinstance(body, dict) and isinstance(body.get("filter"), dict):
        return {**body, "filter": {"type": ["paid"]}}
    if isinstance(body, dict) and isinstance(first := body.get("subscriptions"), dict):
        return {**body, "subscriptions": {queue: valid_subscription(queue, s) for queue, s in first.items()}}
    return body


def valid_subscription(queue: str, body: object) -> object:
    """No schema says that a queue cannot be its own dead-letter queue."""
    if isinstance(body, dict) and body.get("deadLetterQueue") == queue:
        body = {**body, "deadLetterQueue": "another"}
    return with_valid_filters(body)


def with_useful_scopes(body: object) -> object:
    """No schema says that the scopes peek and schedule need another beside them."""
    if not isinstance(body, dict) or not isinstance(body.get("scopes"), list):
        return body
    has_only_extras = body["scopes"] and all(scope in ("peek", "schedule") for scope in body["scopes"])
    return {**body, "scopes": [*body["scopes"], "read"]} if has_only_extras else body
