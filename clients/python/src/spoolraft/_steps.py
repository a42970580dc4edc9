"""Calls as generators that yield whenever they wait, so that they need not hold a thread meanwhile."""

import time
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Protocol

TICK = 0.05  # how often a wait checks whether its deadline has moved


class Wait(Protocol):
    """What a call waits for before its next step."""

    def block(self) -> None:
        """Waits in this thread."""


type Steps[T] = Generator[Wait, None, T]


@dataclass
class Pause:
    """Lasts until a time on the monotonic clock. Another thread may make it pointless, by moving a deadline."""

    until: float
    is_pointless: Callable[[], bool] = lambda: False

    def block(self) -> None:
        while not self.is_pointless() and (left := self.until - time.monotonic()) > 0:
            time.sleep(min(left, TICK))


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
