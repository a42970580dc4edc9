"""Lets a guarded last attempt run alone in its process, so that no other job can crash it."""

import math
import threading
import time

from ._messages import Delivery
from ._process import per_process

PATIENCE = 30.0  # limits a guarded message's wait for the running handlers, and then the wait of the others for it
PATIENCE_IN_HASTE = 2.0  # replaces it once a wait has reached its limit, so that long jobs cannot stall the process
HASTE_LASTS = 600.0


class Gate:
    """All workers of a process share one gate. Any thread may call the methods, and none of them waits.

    An ordinary message runs from `try_enter` to `leave`. A guarded one closes the gate by `line_up`, waits until it
    `is_alone`, runs from `enter` to `leave`, and opens the gate by `end_turn` unless another is in line.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()  # keeps the line and the beginning of its turn consistent
        self._running: set[Delivery] = set()
        self._line: list[Delivery] = []  # the first has its turn
        self._turn_began_at = -math.inf
        self._haste_until = -math.inf

    def try_enter(self, delivery: Delivery) -> bool:
        """Counts a handler as running if the gate is open, and reports whether it is.

        It enters before it looks at the line, and a guarded message lines up before it looks at the running handlers.
        At least one of them thus sees the other, and the usual case needs no lock.
        """
        self._running.add(delivery)
        if self._line:
            self._running.discard(delivery)
            return False
        return True

    def enter(self, delivery: Delivery) -> None:
        self._running.add(delivery)

    def leave(self, delivery: Delivery) -> None:
        self._running.discard(delivery)

    def line_up(self, delivery: Delivery) -> None:
        with self._lock:
            if not self._line:
                self._turn_began_at = time.monotonic()
            self._line.append(delivery)

    def is_alone(self, delivery: Delivery) -> bool:
        """Reports whether a message in line has its turn, and no handler remains that it should wait for."""
        with self._lock:
            if self._line[0] is not delivery:
                return False
            if not self._running:
                return True
            return self._give_up_if_overdue(self._turn_began_at)

    def limit_turn(self, delivery: Delivery, started_at: float) -> None:
        """Ends the turn of a running message that has held up the others for long enough."""
        if delivery not in self._line:
            return
        gave_up = self._give_up_if_overdue(started_at)
        if gave_up:
            self.end_turn(delivery)

    def _give_up_if_overdue(self, waiting_since: float) -> bool:
        now = time.monotonic()
        patience = PATIENCE_IN_HASTE if waiting_since < self._haste_until else PATIENCE
        is_overdue = now >= waiting_since + patience
        if is_overdue:
            self._haste_until = now + HASTE_LASTS
        return is_overdue

    def end_turn(self, delivery: Delivery) -> None:
        """Takes a message out of the line, if it is there. Only the thread that has lined it up may do that."""
        if delivery not in self._line:
            return
        with self._lock:
            if self._line[0] is delivery:
                self._turn_began_at = time.monotonic()
            self._line.remove(delivery)


process_gate = per_process(Gate)
