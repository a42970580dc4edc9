"""The pause of a worker whose handler has raised NotNow."""

import math
import threading
import time


class Respite:
    """While it lasts, the worker begins no receive and starts no message. Any thread may call the methods."""

    def __init__(self) -> None:
        self._until = -math.inf
        self._lock = threading.Lock()

    def extend(self, seconds: float) -> bool:
        """Makes it last for at least so long, and reports whether it has begun with this call."""
        with self._lock:
            begins = not self.lasts
            self._until = max(self._until, time.monotonic() + seconds)
            return begins

    @property
    def lasts(self) -> bool:
        return time.monotonic() < self._until

    @property
    def left(self) -> float:
        return max(self._until - time.monotonic(), 0)
