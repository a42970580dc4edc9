"""Calls as generators that yield whenever they wait, so that they need not hold a thread meanwhile."""

import asyncio
import functools
import inspect
import threading
import time
import typing
from collections.abc import Callable, Generator
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Concatenate, Protocol

TICK = 0.05  # how often a wait checks whether its deadline has moved

# An asyncio caller sets this event when it is cancelled, so that its call makes no further attempts.
caller_gone: ContextVar[threading.Event | None] = ContextVar("caller_gone", default=None)


def is_caller_gone() -> bool:
    gone = caller_gone.get()
    return gone is not None and gone.is_set()


class Wait(Protocol):
    """What a call waits for before its next step."""

    def block(self) -> None:
        """Waits in this thread."""

    async def wait(self) -> None:
        """Waits on the running event loop."""


type Steps[T] = Generator[Wait, None, T]


@dataclass
class Pause:
    """Lasts until a time on the monotonic clock. Another thread may make it pointless, by moving a deadline."""

    until: float
    is_pointless: Callable[[], bool] = lambda: False

    def block(self) -> None:
        while not self.is_pointless() and (left := self.until - time.monotonic()) > 0:
            time.sleep(min(left, TICK))

    async def wait(self) -> None:
        await asyncio.sleep(self.until - time.monotonic())


def run[T](steps: Steps[T]) -> T:
    """Makes a call in this thread. An interrupt reaches the call where it waits."""
    try:
        wait = next(steps)
        while True:
            try:
                wait.block()
            except BaseException as e:
                wait = steps.throw(e)
            else:
                wait = next(steps)
    except StopIteration as end:
        result: T = end.value
        return result


def blocking[S, **P, T](method: Callable[Concatenate[S, P], Steps[T]]) -> Callable[Concatenate[S, P], T]:
    """Turns a method that returns steps into one that runs them. `inspect.unwrap` gives the original."""

    @functools.wraps(method)
    def call(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run(method(self, *args, **kwargs))

    signature = inspect.signature(method)
    [result] = typing.get_args(signature.return_annotation)
    vars(call)["__signature__"] = signature.replace(return_annotation=result)  # for `help`
    return call
