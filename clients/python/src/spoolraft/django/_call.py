"""Calls a task's function in the handler's thread."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from asgiref.sync import async_to_sync, iscoroutinefunction

from .._messages import Delivery
from .._transport import TICK


def call(task: Any, args: Sequence[Any], kwargs: Mapping[str, Any], delivery: Delivery) -> Any:
    """Works like Django's Task.call, but cancels a coroutine when the worker cancels the delivery.

    Otherwise it would run beside the task's next attempt, and its thread would keep the process from exiting.
    """

    async def until_cancelled() -> Any:
        running = asyncio.ensure_future(task.acall(*args, **kwargs))
        while not running.done() and not delivery.cancel_reason:
            await asyncio.wait([running], timeout=TICK)
        running.cancel()
        return await running

    return async_to_sync(until_cancelled)() if iscoroutinefunction(task.func) else task.call(*args, **kwargs)
