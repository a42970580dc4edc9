"""A thread that takes committed tasks off the application's threads, and carries them away in batches."""

import atexit
import threading
import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from typing import Any, Protocol

from ..._django import close_connections
from ..._log import warn
from ..._process import per_process
from ..._threads import start_thread
from ..._untraced import untraced
from .forks import between_forks

BATCH_WEIGHT = 1 << 20
MAX_WEIGHT = 32 << 20  # of the waiting tasks; beyond it, the application waits for room
GATHER_FOR = 0.01  # only if tasks arrive faster than they leave, so a lone task never waits
IDLE_FOR = 3.0  # PostgreSQL waits five seconds for other connections before it refuses to drop a test's database
STALLED_AFTER = 10.0  # nobody waits longer for one batch


class Weighed(Protocol):
    @property
    def weight(self) -> int:
        """Roughly the bytes that it takes in memory."""


def take_batch[T: Weighed](waiting: deque[T]) -> list[T]:
    batch, weight = [], 0
    while waiting and weight < BATCH_WEIGHT:
        batch.append(waiting.popleft())
        weight += batch[-1].weight
    return batch


class Courier[T: Weighed]:
    """Its thread starts with the first task. After an idle time, it closes its database connections and ends."""

    def __init__(self, carry: Callable[[list[T]], None]) -> None:
        self._carry = carry
        self._changed = threading.Condition()
        self._waiting: deque[T] = deque()
        self._weight = 0  # includes the batch that is on its way
        self._progress_at = 0.0  # when the latest batch ended, or the work began
        self._has_thread = False

    def accept(self, tasks: Sequence[T]) -> bool:
        """Reports whether it will carry the tasks. If not, the caller has to."""
        is_exiting = not threading.main_thread().is_alive()  # `await_couriers` may have had its turn
        with self._changed:
            if is_exiting or not self._await_weight_below(MAX_WEIGHT):
                return False
            if not self._has_thread:
                try:
                    start_thread("outbox", self._run)
                except RuntimeError:  # the system has no threads left
                    return False
                self._has_thread = True
            if not self._weight:
                self._progress_at = time.monotonic()
            self._waiting += tasks
            self._weight += sum(task.weight for task in tasks)
            self._changed.notify_all()
        return True

    def await_empty(self) -> None:
        with self._changed:
            self._await_weight_below(1)

    def _await_weight_below(self, limit: int) -> bool:
        """Returns False if the thread has stalled instead."""
        while self._weight >= limit:
            if not self._changed.wait(self._progress_at + STALLED_AFTER - time.monotonic()):
                return False
        return True

    def _run(self) -> None:
        while batch := self._next_batch():
            with between_forks(), untraced():
                try:
                    self._carry(batch)
                except Exception as e:
                    warn("%d tasks stay in the outbox, from which spoolraft_work sends them", len(batch), error=e)
            with self._changed:
                self._weight -= sum(task.weight for task in batch)
                self._progress_at = time.monotonic()
                self._changed.notify_all()
                has_partial_batch = 0 < self._weight < BATCH_WEIGHT
            if has_partial_batch:
                threading.Event().wait(GATHER_FOR)  # the application's tests may have mocked time.sleep
        with between_forks():
            close_connections()

    def _next_batch(self) -> list[T]:
        with self._changed:
            self._has_thread = self._changed.wait_for(lambda: bool(self._waiting), IDLE_FOR)
            return take_batch(self._waiting)


_couriers: Callable[[], dict[Hashable, Courier[Any]]] = per_process(dict)


def courier_to[T: Weighed](destination: Hashable, carry: Callable[[list[T]], None]) -> Courier[T]:
    """Each destination has its own, so that an outage of one holds up no other."""
    couriers = _couriers()
    if destination not in couriers:
        couriers.setdefault(destination, Courier(carry))
        atexit.register(await_couriers)  # not at import, because a child of multiprocessing forgets its parent's
    return couriers[destination]


def await_couriers() -> None:
    """Waits until this process has tried to send each of its committed tasks."""
    for courier in list(_couriers().values()):
        courier.await_empty()
