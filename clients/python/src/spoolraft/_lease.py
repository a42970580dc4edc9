"""A lease that is renewed in the background until its message is settled."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from ._client import Client
from ._errors import Error, OutcomeUnknown
from ._log import describe, warn
from ._messages import Delivery, Settlement
from ._runner import start_thread
from ._settler import Settler
from ._state import LEASE_GONE
from ._transport import History, Pace, Request, is_retryable

T = TypeVar("T")

FAILOVER_AFTER = 2.0  # how long a silent node gets before the next one is tried
MIN_FAILOVER_AFTER = 0.5  # however short the lease
ERROR_PAUSE = 1.0  # follows a request that failed in spite of the client's retries
SETTLE_GRACE = 5.0  # how long a settlement is still tried after the drain deadline or the end of its lease


def is_temporary(e: Error) -> bool:
    """Reports whether a worker should wait for the cause of an error to go away. 402 is a suspended spool."""
    return is_retryable(e) or e.status in (402, 408, 507)


def call(client: Client, request: Request[T], pace: Pace, history: History) -> T:
    """Makes a worker's request. Whatever the application's connection pool raises counts as a lost response."""
    try:
        return client._transport.call(request, pace, history)
    except Error:
        raise
    except BaseException as e:
        history.unknown = True
        raise OutcomeUnknown(f"The request was interrupted by {describe(e)}") from e


class KeptLease:
    """Renews a lease from `start` until `settle` or `close`, and cancels its delivery if the lease is lost."""

    def __init__(self, client: Client, settler: Settler, delivery: Delivery, length: float | None) -> None:
        self._client = client
        self._settler = settler
        self._delivery = delivery
        self._length = None if delivery._state.legacy else length
        self._closed = threading.Event()
        # Four attempts fit between the first renewal and the end of the lease.
        self._patience = min(max(self._left() / 6, MIN_FAILOVER_AFTER), FAILOVER_AFTER)

    def start(self) -> None:
        start_thread("renew", self._keep)

    def _left(self) -> float:
        return self._delivery._state.deadline - time.monotonic()

    def _keep(self) -> None:
        state, transport = self._delivery._state, self._client._transport
        request = self._client._requests.renew(self._delivery, self._length)
        pause = self._left() / 3
        while state.deadline < math.inf and not self._closed.wait(pause) and not state.settled:
            pace = Pace(transport, lambda: 0 if self._closed.is_set() else state.deadline, self._patience)
            try:
                state.deadline = call(self._client, request, pace, History())
                pause = self._left() / 3
            except Error as e:
                if self._closed.is_set():
                    return
                state.note(e)
                self.check()
                if e.kind not in LEASE_GONE:
                    warn("message %s: the lease could not be renewed: %s", self._delivery.id, e)
                if state.lost:
                    return
                pause = min(max(self._left() / 6, 0.1), ERROR_PAUSE)

    def check(self) -> None:
        """Notices an expiry even while a renewal hangs."""
        if self._left() <= 0:
            self._delivery._state.lose()

    def settle(self, settlement: Settlement, drain_deadline: Callable[[], float]) -> None:
        """Retries while the lease lasts and the drain deadline allows, and for SETTLE_GRACE after that."""
        start, transport = time.monotonic(), self._client._transport

        def deadline() -> float:
            return max(start, min(self._delivery._state.lost_at, drain_deadline())) + SETTLE_GRACE

        pace, history = Pace(transport, deadline, self._patience), History()
        try:
            while True:
                try:
                    return self._settler.settle(settlement, pace, history)
                except Error as e:
                    resume = time.monotonic() + ERROR_PAUSE
                    if not is_temporary(e) or resume > deadline():
                        return self._report(settlement, e)
                    time.sleep(ERROR_PAUSE)
                    pace.attempts += 1
        finally:
            self.close()

    def _report(self, settlement: Settlement, e: Error) -> None:
        # A stale lease after a lost response probably means that the attempt succeeded, without a receipt.
        if not (e.kind == "stale_token" and isinstance(e, OutcomeUnknown)):
            warn("message %s: the %s failed, so it may be delivered again: %s", self._delivery.id, settlement.op, e)

    def close(self) -> None:
        self._closed.set()
