"""Calls a task's function: a plain one in the handler's thread, and a coroutine on its own or a shared event loop."""

import asyncio
import contextlib
import inspect
import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from asgiref.sync import SyncToAsync, async_to_sync

from .._log import describe, warn
from .._messages import Delivery
from .._runner import shared_loop
from .._steps import TICK

FOREIGN_LOOP_ERRORS = ("Event loop is closed", "a different event loop", "a different loop")  # asyncio's texts


def call(task: Any, args: Sequence[Any], kwargs: Mapping[str, Any], delivery: Delivery, *, shares_loop: bool) -> Any:
    """Works like Django's Task.call, but cancels a coroutine when the worker cancels the delivery.

    Otherwise it would run beside the task's next attempt, and its thread would keep the process from exiting.
    """

    async def until_cancelled() -> Any:
        running = asyncio.ensure_future(task.acall(*args, **kwargs))
        while not running.done() and not delivery.cancel_reason:
            await asyncio.wait([running], timeout=TICK)
        running.cancel()
        return await running

    if not inspect.iscoroutinefunction(task.func):
        return task.call(*args, **kwargs)
    with _under_a_lasting_loop() if shares_loop else _explaining_loop_errors(task):
        return async_to_sync(until_cancelled)()


@contextlib.contextmanager
def _explaining_loop_errors(task: Any) -> Iterator[None]:
    try:
        yield
    except RuntimeError as e:
        if any(text in describe(e) for text in FOREIGN_LOOP_ERRORS):
            warn("task %s: each run has its own event loop; to share a client, set SHARED_LOOP", task.module_path)
        raise


@contextlib.contextmanager
def _under_a_lasting_loop() -> Iterator[None]:
    """Marks this thread as `sync_to_async` does under an ASGI server, unless it is such a thread already.

    `async_to_sync` then uses that loop instead of a new one, and still runs the coroutine's queries in this thread.
    """
    thread = SyncToAsync.threadlocal
    outer = getattr(thread, "main_event_loop", None)
    if outer and outer.is_running():
        yield
        return
    if not (loop := shared_loop()).is_running():
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()
    thread.main_event_loop, thread.main_event_loop_pid = loop, os.getpid()
    try:
        yield
    finally:
        thread.main_event_loop = None
