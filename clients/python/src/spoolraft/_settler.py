"""Lets a worker's concurrent settlements share requests."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, field

from ._batch import MAX_ITEMS, Outcomes
from ._client import Client
from ._errors import Error, OutcomeUnknown
from ._lease import ERROR_PAUSE, as_error, failover_within
from ._messages import Delivery, Json, Settlement
from ._threads import Pool, Task
from ._transport import Failure, History, Pace, is_retryable
from ._untraced import untraced

MAX_REQUESTS = 2  # how many shared requests may be in flight before settlements wait for one to end
MAX_WAIT = 0.02  # limits that wait, so that slow requests do not hold up later settlements
MAX_LINGER = 0.002  # limits the wait for the other quick handlers of a receive
MAX_THREADS = 8  # limits the requests in flight even then
GATEWAY_ERRORS = 30  # how often in a row a request is repeated after a rejection that may be a gateway's
SETTLE_GRACE = 5.0  # how long a settlement is still tried after the drain deadline or the end of its lease


def is_temporary(e: Error) -> bool:
    """Reports whether a worker should wait for the cause of an error to go away. 402 is a suspended spool."""
    return is_retryable(e) or e.status in (402, 507)


def may_be_from_gateway(e: Error) -> bool:
    """Gateways word their rejections as nodes do, but name no kind. Nodes name none in most 400s either."""
    return not is_temporary(e) and not e.kind and e.status > 400


@dataclass
class _Attempt:
    settlement: Settlement
    pace: Pace
    wake: Callable[[], None]
    queued_at: float = field(default_factory=time.monotonic)
    outcome: Json | Failure | None = None


class Settler:
    """Settlements accumulate until `flush` is called, and while earlier requests are in flight.

    A retry shares a request only with retries of the same operation, so it cannot delay the others. Only one thread may
    call the methods, and none of them blocks.
    """

    def __init__(self, client: Client, drain_deadline: Callable[[], float]) -> None:
        self.waiting: dict[str, list[_Attempt]] = {}  # first attempts under "", and retries under their operation
        self._client = client
        self._drain_deadline = drain_deadline
        self._pool = Pool("settle")
        self._in_flight: list[Task] = []

    def settle(self, settlement: Settlement, wake: Callable[[], None]) -> Iterator[None]:
        """Yields while it waits, and calls `wake` when a response arrives. It raises the error on which it gives up.

        It retries while the lease lasts and the drain deadline allows, and for SETTLE_GRACE after that.
        """
        start, state = time.monotonic(), settlement.delivery._state

        def deadline() -> float:
            return max(start, min(state.lost_at, state.deadline, self._drain_deadline())) + SETTLE_GRACE

        pace, history = Pace(self._client._transport, deadline, failover_within(state.deadline)), History()
        while True:
            attempt = _Attempt(settlement, pace, wake)
            self.waiting.setdefault("" if pace.attempts == 1 else settlement.op, []).append(attempt)
            while (outcome := attempt.outcome) is None:
                yield
            if not isinstance(outcome, Failure):
                return
            error = history.record(outcome, pace)
            if error.kind == "stale_token" and isinstance(error, OutcomeUnknown):
                return  # the attempt whose response was lost has probably succeeded, without a receipt
            awaits_gateway = may_be_from_gateway(error) and pace.attempts <= GATEWAY_ERRORS
            if not is_temporary(error) and not awaits_gateway:
                raise error
            resume = pace.next_at(outcome) if outcome.retryable else time.monotonic() + ERROR_PAUSE
            while time.monotonic() < resume <= deadline():
                yield
            if resume > deadline():
                raise error
            pace.attempts += 1

    def postpone(
        self, delivery: Delivery, delay: float, reason: str, wake: Callable[[], None]
    ) -> Generator[None, None, bool]:
        """Makes one attempt, which no batch can carry, and reports whether it has succeeded."""
        transport, state = self._client._transport, delivery._state

        @untraced()
        def send() -> None:
            pace = Pace(transport, None, failover_within(state.deadline))
            with contextlib.suppress(Failure), state.settling():
                transport.attempt(self._client._requests.postpone(delivery, delay, reason), pace)
                state.settled = True

        self._pool.submit_or_run(task := Task(send, wake))
        while not task.done:
            yield
        return state.settled

    def can_wait(self) -> bool:
        """Reports whether there are settlements to send, and all of them are recent."""
        oldest = min((attempts[0].queued_at for attempts in self.waiting.values()), default=-math.inf)
        return time.monotonic() < oldest + MAX_LINGER

    def flush(self) -> None:
        """Starts the requests that are due."""
        self._in_flight = [task for task in self._in_flight if not task.done]
        while self.waiting and len(self._in_flight) < MAX_THREADS:
            kind, attempts = next(iter(self.waiting.items()))
            if len(self._in_flight) >= MAX_REQUESTS and time.monotonic() < attempts[0].queued_at + MAX_WAIT:
                return
            del self.waiting[kind]
            if rest := attempts[MAX_ITEMS:]:
                self.waiting[kind] = rest
            self._start(attempts[:MAX_ITEMS])

    def _start(self, attempts: Sequence[_Attempt]) -> None:
        @untraced()
        def send() -> None:
            pace = max((attempt.pace for attempt in attempts), key=lambda pace: pace.timeout)
            for attempt, outcome in zip(attempts, self._attempt([a.settlement for a in attempts], pace), strict=True):
                if pace.attempts == 1:
                    attempt.pace.shortcut = pace.shortcut
                attempt.outcome = outcome

        def wake() -> None:
            for attempt in attempts:
                attempt.wake()

        self._in_flight.append(task := Task(send, wake))
        self._pool.submit_or_run(task)

    def _attempt(self, settlements: Sequence[Settlement], pace: Pace) -> Outcomes:
        transport, requests = self._client._transport, self._client._requests
        try:
            if len(settlements) > 1:
                return transport.attempt(requests.settle_batch(settlements), pace)
            # Proxies, metrics and fault rules know a single request by its operation.
            transport.attempt(requests.settle(settlements[0]), pace)
            return [{}]
        except Failure as failure:
            if failure.too_large_for_proxy and (half := len(settlements) // 2):
                return self._attempt(settlements[:half], pace) + self._attempt(settlements[half:], pace)
            return [failure] * len(settlements)
        except BaseException as e:
            return [Failure(as_error(e))] * len(settlements)

    def close(self) -> None:
        self._pool.close()
