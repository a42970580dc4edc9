"""Lets a last attempt run alone in its process, so that no other job can crash it."""

from ._messages import Delivery
from ._process import per_process


class Gate:
    """All workers of a process share one gate. Any thread may call the methods, and none of them waits.

    An ordinary message runs from `try_enter` to `leave`. A last attempt closes the gate by `line_up`, waits until it
    `is_alone`, runs from `enter` to `leave`, and opens the gate by `end_turn` unless another is in line.
    """

    def __init__(self) -> None:
        self._running: set[Delivery] = set()
        self._line: list[Delivery] = []  # the first has its turn

    def try_enter(self, delivery: Delivery) -> bool:
        """Counts a handler as running if the gate is open, and reports whether it is.

        It enters before it looks at the line, and a last attempt lines up before it looks at the running handlers.
        At least one of them thus sees the other, and neither needs a lock.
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
        self._line.append(delivery)

    def is_alone(self, delivery: Delivery) -> bool:
        """Reports whether a message in line has its turn, and no handler runs."""
        return self._line[0] is delivery and not self._running

    def end_turn(self, delivery: Delivery) -> None:
        """Takes a message out of the line, if it is there. Only the thread that has lined it up may do that."""
        if delivery in self._line:
            self._line.remove(delivery)


process_gate = per_process(Gate)
