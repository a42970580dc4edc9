"""Lets a worker's concurrent settlements share requests."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from dataclasses import dataclass, field

from ._batch import MAX_ITEMS, Outcomes, attempt_batch
from ._client import Client
from ._errors import OutcomeUnknown
from ._log import describe
from ._messages import Json, Settlement
from ._transport import Failure, History, Pace

MAX_REQUESTS = 2  # how many shared requests may be in flight before settlements wait for one to end
MAX_WAIT = 0.02  # limits that wait, so that slow requests do not hold up later settlements


@dataclass
class _Shared:
    """One request. The settlement that opens it also sends it, at its own pace."""

    pace: Pace
    settlements: list[Settlement] = field(default_factory=list)
    outcomes: Outcomes = field(default_factory=list)
    done: threading.Event = field(default_factory=threading.Event)


class Settler:
    """Never waits for a batch to fill: settlements accumulate only while earlier requests are in flight.

    Only first attempts are shared. A settlement that fails is retried alone, so it cannot delay the others.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._in_flight = threading.Semaphore(MAX_REQUESTS)
        self._lock = threading.Lock()
        self._open: _Shared | None = None  # the request that settlements can still join

    def settle(self, settlement: Settlement, pace: Pace, history: History) -> None:
        """Retries for as long as the pace allows, and then raises the last error."""
        while True:
            outcome = self._share(settlement, pace) if pace.attempts == 1 else self._attempt([settlement], pace)[0]
            if not isinstance(outcome, Failure):
                return
            error = history.record(outcome, pace)
            if not outcome.retryable or not pace.next(outcome):
                raise error from error.__cause__

    def _share(self, settlement: Settlement, pace: Pace) -> Json | Failure:
        with self._lock:
            if self._open is None or len(self._open.settlements) == MAX_ITEMS:
                self._open = _Shared(pace)
            request, index = self._open, len(self._open.settlements)
            request.settlements.append(settlement)
        if index == 0:
            self._send(request)
        request.done.wait()
        pace.shortcut = request.pace.shortcut
        return request.outcomes[index]

    def _send(self, request: _Shared) -> None:
        counted = self._in_flight.acquire(timeout=MAX_WAIT)
        try:
            with self._lock:
                if self._open is request:
                    self._open = None
            request.outcomes = self._attempt(request.settlements, request.pace)
        finally:
            if counted:
                self._in_flight.release()
            request.done.set()

    def _attempt(self, settlements: Sequence[Settlement], pace: Pace) -> Outcomes:
        """Whatever the application's connection pool raises counts as a lost response."""
        transport, requests = self._client._transport, self._client._requests
        try:
            if len(settlements) > 1:
                return attempt_batch(transport, requests.settle_batch, settlements, pace)
            # Proxies, metrics and fault rules know a single request by its operation.
            transport.attempt(requests.settle(settlements[0]), pace)
            return [{}]
        except Failure as failure:
            return [failure] * len(settlements)
        except BaseException as e:
            return [Failure(OutcomeUnknown(f"The request was interrupted by {describe(e)}"))] * len(settlements)
