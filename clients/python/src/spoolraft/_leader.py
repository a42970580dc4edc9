"""The preference for the leader.

A follower forwards each write to the leader, which costs a round trip. When responses say that they come from a
follower, the client asks its other addresses in the background, and takes a shortcut to the one that says it leads.

The shortcut is separate from failover. Retries, reads and long polls stay with the client's current node, because a
follower notices within seconds that its leader hangs, while a long poll at that leader would not.
"""

import threading
import time
from collections.abc import Callable, Sequence

LEADER_HEADER = "Spooler-Leader"
SHORTCUT_TIMEOUT = 3.0  # for a probe, and for a shortcut that can be retried; a hung leader is replaced in less time
SEARCH_AFTER = 3  # consecutive forwarded writes; a program that makes fewer would exit before it could benefit
FIRST_PAUSE, LONGEST_PAUSE = 1.0, 60.0  # between searches; it doubles until a write takes the shortcut
FRESH_FOR = 1.0  # how recently the leader must have responded to get a write that cannot be retried
AVOID_FOR = 30.0  # how long searches skip an address at which the shortcut has failed, since it may still pass a probe


class Shortcut:
    """Finds and remembers the leader among some addresses."""

    def __init__(self, addresses: Sequence[str], leads: Callable[[str], bool]) -> None:
        self.leader: str | None = None
        self._heard = 0.0  # when the leader last responded
        self._addresses = addresses
        self._leads = leads
        self._lock = threading.Lock()
        self._forwarded = 0
        self._probing: set[str] = set()
        self._not_before = 0.0
        self._pause = FIRST_PAUSE
        self._avoided: dict[str, float] = {}  # until when, by address

    def after_fork(self) -> None:
        """Forgets the parent's threads."""
        self._lock = threading.Lock()
        self._probing.clear()

    def address(self, *, retriable: bool) -> str | None:
        """Returns the leader's address, or None if there is no shortcut for a write."""
        return self.leader if retriable or time.monotonic() - self._heard <= FRESH_FOR else None

    def failed(self, address: str) -> None:
        """Abandons the shortcut if it leads to an address at which a request has failed."""
        with self._lock:
            if self.leader == address:
                self.leader, self._avoided[address] = None, time.monotonic() + AVOID_FOR

    def note(self, address: str, header: str | None) -> None:
        """Records the leader header of a successful write."""
        with self._lock:
            now = time.monotonic()
            if self.leader == address and header == "true":
                self._heard, self._pause, self._not_before = now, FIRST_PAUSE, 0.0
            elif self.leader == address:
                self.leader = None
            self._forwarded = self._forwarded + 1 if header == "false" and not self.address(retriable=False) else 0
            if self._forwarded < SEARCH_AFTER or now < self._not_before:
                return
            self._not_before, self._pause = now + self._pause, min(2 * self._pause, LONGEST_PAUSE)
            for other in self._addresses:
                if other == address or other in self._probing or now < self._avoided.get(other, 0):
                    continue
                try:
                    threading.Thread(target=self._probe, args=(other,), name="spoolraft-leader", daemon=True).start()
                except RuntimeError:  # no thread is available, which must not fail a write that has succeeded
                    return
                self._probing.add(other)

    def _probe(self, address: str) -> None:
        leads = self._leads(address)
        with self._lock:
            self._probing.discard(address)
            if leads:
                self.leader, self._heard = address, time.monotonic()
