import asyncio
import importlib
import threading
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection

import spoolraft

api = importlib.import_module(settings.TASK_API)
loops: set[asyncio.AbstractEventLoop] = set()
meeting = threading.Barrier(2, timeout=30)
outage: list[Exception] = []  # each attempt at `fragile` raises one of these


@api.task
def echo(value: Any = None) -> Any:
    return value


@api.task(queue_name="mail")
async def double(number: int) -> int:
    return 2 * number


@api.task
async def hang() -> None:
    try:
        await asyncio.to_thread(spoolraft.Client().send, "mail", "the task has begun")
        await asyncio.Event().wait()
    finally:
        spoolraft.Client().send("mail", "the task was cancelled")


@api.task
async def query_and_exit() -> None:
    await sync_to_async(connection.ensure_connection)()
    raise SystemExit(3)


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


@api.task
def circular() -> list[Any]:
    value: list[Any] = []
    value.append(value)
    return value


@api.task
async def loop_and_thread() -> list[int]:
    loops.add(asyncio.get_running_loop())
    return [len(loops), await sync_to_async(threading.get_ident)()]


@api.task
async def meet(blocks_loop: bool) -> int:
    return meeting.wait() if blocks_loop else await sync_to_async(meeting.wait)()


@api.task
async def use_earlier_loops() -> None:
    loops.add(asyncio.get_running_loop())
    for loop in loops:
        loop.call_soon(int)


@api.task
async def pause() -> None:
    await asyncio.sleep(0.3)  # a cancellation would arrive meanwhile


@api.task
def chain() -> str:
    return double.enqueue(1).id


former_echo = echo
