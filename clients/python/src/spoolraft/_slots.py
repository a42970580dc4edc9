"""How many messages a worker may hold, and which of them starts next. DESIGN.md has the reasons for the rules."""

import math
import threading
import time
from collections import deque
from collections.abc import Sequence

from ._sharer import MAX_ITEMS

HORIZON = 0.05  # a worker fetches ahead what its handlers usually finish in this time
START_WITHIN = 0.25  # a message that has waited longer for a handler goes back to its queue
SMOOTHING = 1 / 16  # the weight of the latest job in the usual time
FAST = 1.0  # a worker whose usual time is shorter asks for brief leases


class Slots[J]:
    """Counts a worker's jobs. Any thread may call the methods.

    A job arrives by `add`. If it must wait, it leaves the buffer by `start` or `give_up`. A started job frees its
    handler by `finish`. Every job is held until `remove`, which follows its settlement.
    """

    def __init__(self, count: int, *, prefetch: bool) -> None:
        self.empty_since = -math.inf  # it has held no job since then
        self._count = count
        self._max_ahead = MAX_ITEMS if prefetch else 0
        self._ahead = 0
        self._surplus = 0  # how many messages the latest response had ahead
        self._usual: float | None = None  # how long a job keeps its handler
        self.held = 0
        self._running: set[J] = set()
        self._buffer: deque[J] = deque()
        self._start_by = math.inf  # applies to the whole buffer, which comes from one response
        self._lock = threading.Lock()
        self._has_room = threading.Condition(self._lock)

    def await_room(self, limit: int) -> tuple[int, int]:
        """Returns how many messages a receive may lease for idle handlers, and how many more ahead of them."""
        with self._lock:
            self._has_room.wait_for(self._may_receive)
            at_once = min(self._count - len(self._running), self._free, limit)
            return at_once, min(self._ahead, limit - at_once)

    def refill(self, acks: int, limit: int) -> tuple[int, int]:
        """Is like `await_room` for a receive that carries so many acks. It may lease none while messages come ahead."""
        at_once = 0 if self._surplus or self._buffer else min(acks, limit)
        return at_once, min(self._ahead, limit - at_once)

    def add(self, jobs: Sequence[J], at_once: int) -> Sequence[J]:
        """Returns the leading jobs, which get the idle handlers. The others wait in the buffer."""
        with self._lock:
            started = jobs[: self._count - len(self._running)]
            self._running.update(started)
            self._buffer.extend(jobs[len(started) :])
            self._start_by = time.monotonic() + START_WITHIN
            self._surplus = max(len(jobs) - at_once, 0)
            self.held += len(jobs)
            self.empty_since = math.inf
            return started

    def start(self) -> J | None:
        """Gives the next job a handler, if there are both."""
        with self._lock:
            if not self._buffer or len(self._running) >= self._count or self._is_overdue:
                return None
            job = self._buffer.popleft()
            self._running.add(job)
            self._signal_room()
            return job

    def finish(self, job: J, took: float | None) -> bool:
        """Frees the handler of a job, and reports whether it still had one. `took` is None if the job never ran."""
        with self._lock:
            if job not in self._running:
                return False
            self._running.remove(job)
            if took is not None:
                usual = took if self._usual is None else self._usual + SMOOTHING * (took - self._usual)
                self._usual = usual
                self._ahead = min(self._ahead + 1, self._count * int(HORIZON / max(usual, 1e-9)), self._max_ahead)
            self._signal_room()
            return True

    def give_up(self, *, now: bool) -> list[J]:
        """Empties the buffer if its jobs have waited too long, or `now`, and returns them."""
        with self._lock:
            if not self._buffer or not (now or self._is_overdue):
                return []
            jobs = list(self._buffer)
            self._buffer.clear()
            self._ahead = 0
            self._surplus = 0
            return jobs

    def reserve(self, count: int) -> None:
        """Holds slots for messages that may be leased already, until `remove`."""
        with self._lock:
            self.held += count

    def remove(self, count: int = 1) -> None:
        with self._lock:
            self.held -= count
            if not self.held:
                self.empty_since = time.monotonic()
            self._signal_room()

    @property
    def has_surplus(self) -> bool:
        return self._surplus > 0

    @property
    def has_buffered(self) -> bool:
        return bool(self._buffer)

    @property
    def is_fast(self) -> bool:
        return self._usual is not None and self._usual < FAST

    @property
    def _free(self) -> int:
        """A receive may overtake only as many acks as the latest response had messages ahead."""
        return self._count + self._surplus - self.held

    @property
    def _is_overdue(self) -> bool:
        return time.monotonic() > self._start_by

    def _may_receive(self) -> bool:
        return not self._buffer and len(self._running) < self._count and self._free > 0

    def _signal_room(self) -> None:
        if self._may_receive():
            self._has_room.notify()
