"""The stages of a worker's shutdown."""

import math
import time
from dataclasses import dataclass

from ._steps import Pause


@dataclass
class Shutdown:
    """Signal handlers write the times, so they are plain values rather than events with locks."""

    drain_timeout: float
    stopped_at: float = math.inf  # no further message is started
    draining_since: float = math.inf  # the drain timeout runs
    aborted_at: float = math.inf  # running handlers are abandoned
    fatal: BaseException | None = None

    def begin(self) -> None:
        self.retire()
        self.draining_since = min(self.draining_since, time.monotonic())

    def retire(self) -> None:
        """Starts no further message, but gives the running handlers as long as they need."""
        self.stopped_at = min(self.stopped_at, time.monotonic())

    @property
    def begun(self) -> bool:
        return self.stopped_at < math.inf

    def drain_deadline(self) -> float:
        return min(self.draining_since + self.drain_timeout, self.aborted_at)

    def pause(self, seconds: float) -> None:
        """Sleeps, but not beyond the beginning of the shutdown."""
        end = time.monotonic() + seconds
        Pause(end, lambda: self.begun).block()
