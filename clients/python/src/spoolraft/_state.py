"""What this process knows about a lease."""

import contextlib
import math
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Literal

from ._errors import Error
from ._steps import Steps

# A restored cluster rejects the tokens of its predecessor as invalid.
LEASE_GONE = ("stale_token", "invalid_token", "spool_not_found")

CancelReason = Literal["shutdown", "timeout", "lost"]


@dataclass
class LeaseState:
    deadline: float = math.inf  # on the monotonic clock
    queue_backoff: bool = False  # the queue has its own retry backoff
    full_length: float = math.inf  # of a lease that is not brief, as far as a response has told
    brief: bool = False  # its receive asked for a brief lease
    alone_for: float = 0  # for how long this last attempt may hold up other jobs in order to run alone
    follows_expiry: bool = False  # the previous lease of a message in its response may have expired
    max_result: int = 0  # how many bytes a result or a report may have, or 0 if the queue keeps none
    report: Callable[..., Steps[None]] | None = None  # the steps of Client.report, while a handler has the message
    settled: bool = False
    age: float = 0  # how long the last response may have waited in a buffer, and so how much earlier the lease may end
    duplicate: Error | None = None  # says that an ack-and-send found its message stored already
    found_no_room: bool = False  # an ack-and-send was refused because the spool or a node is full
    abandoned: bool = False  # the worker has stopped waiting for the handler
    lost_at: float = math.inf
    cancel_reason: CancelReason | None = None
    _sleepers: list[threading.Event] = field(default_factory=list)  # an event costs too much for every message
    _settlements: list[None] = field(default_factory=list)  # one for each in flight; appends and pops are atomic

    def __reduce__(self) -> tuple[type[LeaseState], tuple[()]]:
        """A pickled delivery can be settled, but no worker renews or cancels the copy."""
        return LeaseState, ()

    @property
    def lost(self) -> bool:
        return self.lost_at < math.inf

    @property
    def surely_left(self) -> float:
        return self.deadline - self.age - time.monotonic()

    def lose(self) -> None:
        """Cancels the handler, unless its own settlement may be what ended the lease."""
        if not self._settlements and not self.settled:
            self.lost_at = min(self.lost_at, time.monotonic())
            self.cancel("lost")

    def cancel(self, reason: CancelReason) -> None:
        """Tells the handler to stop. The first reason stays."""
        self.cancel_reason = self.cancel_reason or reason
        for sleeper in self._sleepers.copy():
            sleeper.set()

    def await_cancellation(self, seconds: float) -> bool:
        """Reports whether the handler has been cancelled, or is within that time."""
        if seconds > 0:
            sleeper = threading.Event()
            self._sleepers.append(sleeper)
            if not self.cancel_reason:
                sleeper.wait(seconds)
            self._sleepers.remove(sleeper)
        return self.cancel_reason is not None

    def check(self) -> None:
        """Notices an expiry, even while a renewal hangs."""
        if time.monotonic() >= self.deadline:
            self.lose()

    def note(self, error: Error) -> None:
        """Records the failure of a request that carried the lease."""
        if error.kind in LEASE_GONE:
            self.lose()
        elif error.kind == "dedup_claimed":
            self.duplicate = error
        elif error.status == 507:
            self.found_no_room = True

    @contextlib.contextmanager
    def ending(self) -> Iterator[None]:
        """Surrounds a call with which the application ends the lease, and records its result."""
        try:
            with self.settling():
                yield
                self.settled = True
        except Error as e:
            self.note(e)
            raise

    @contextlib.contextmanager
    def settling(self) -> Iterator[None]:
        """Marks a settlement as in flight."""
        self._settlements.append(None)
        try:
            yield
        finally:
            self._settlements.pop()
