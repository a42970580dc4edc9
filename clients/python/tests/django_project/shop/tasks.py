import importlib
from typing import Any

from django.conf import settings

api = importlib.import_module(settings.TASK_API)
outage: list[Exception] = []  # each attempt at `fragile` raises one of these


@api.task
def echo(value: Any = None) -> Any:
    return value


@api.task(queue_name="mail")
async def double(number: int) -> int:
    return 2 * number


@api.task(takes_context=True)
def fragile(context: Any) -> int:
    if outage:
        raise outage.pop()
    return context.attempt


@api.task
def large() -> str:
    return "x" * (2 << 20)


@api.task
def not_json() -> object:
    return object()
