"""Lets a worker's concurrent settlements share requests."""

import math
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from ._batch import Outcomes
from ._client import Client
from ._errors import Error, OutcomeUnknown
from ._lease import ERROR_PAUSE, as_error, failover_within
from ._messages import Json, Settlement
from ._shared_call import MAX_SHARED_REQUEST
from ._sharer import Member, Sharer
from ._steps import Pause, run
from ._transport import Failure, History, Pace, Request, is_temporary
from ._untraced import untraced

MAX_LINGER = 0.002  # limits the wait for the other quick handlers of a receive
MAX_THREADS = 8  # limits the requests in flight, however slow they are
GATEWAY_ERRORS = 30  # how often in a row a request is repeated after a rejection that may be a gateway's
SETTLE_GRACE = 5.0  # how long a settlement is still tried after the drain deadline or the end of its lease


def may_be_from_gateway(e: Error) -> bool:
    """Gateways word their rejections as nodes do, but name no kind. Nodes name none in most 400s either."""
    return not is_temporary(e) and not e.kind and e.status > 400


def _in_place[T](request: Request[T]) -> Request[T]:
    """Asks the cluster to put released messages back where they were, instead of behind the backlog."""
    return replace(request, headers={**request.headers, "Prefer": "keep-place"})


class _Attempt(Member):
    """A first attempt has no `pace` until it fails."""

    def __init__(self, settlement: Settlement, pace: Pace | None, wake: Callable[[], object]) -> None:
        self.settlement = settlement
        self.weight = settlement.size
        self.pace = pace
        self.wake = wake
        self.outcome: Json | Failure | None = None


class Settler:
    """Settlements accumulate until `flush` is called, and then while earlier requests are in flight.

    A retry shares a request only with retries of the same operation, so it cannot delay the others. Only one thread may
    call the methods, and none of them blocks.
    """

    def __init__(
        self,
        client: Client,
        drain_deadline: Callable[[], float],
        refill: Callable[[Sequence[Settlement]], bool],
        log: Callable[[str], None],
    ) -> None:
        """`refill` may store acks together with a receive for their slots, and reports whether it has."""
        self._refill = refill
        self._log = log
        self._waiting: dict[str, list[_Attempt]] = {}  # first attempts under "", and retries under their operation
        self._waiting_since = -math.inf
        self._client = client
        self._drain_deadline = drain_deadline
        self._sharer = Sharer("settle", MAX_THREADS)

    def settle(self, settlement: Settlement, wake: Callable[[], None]) -> Iterator[None]:
        """Yields while it waits, and calls `wake` when a response arrives. It raises the error on which it gives up."""
        start = time.monotonic()
        attempt = self._queue("", _Attempt(settlement, None, wake))
        while attempt.outcome is None:
            yield
        if isinstance(attempt.outcome, Failure):
            yield from self._retry(attempt, start)

    def _retry(self, attempt: _Attempt, start: float) -> Iterator[None]:
        """Retries while the lease lasts and the drain deadline allows, and for SETTLE_GRACE after that."""
        settlement, pace, history = attempt.settlement, attempt.pace, History()
        state = settlement.delivery._state
        logged_kinds: set[str] = set()
        assert pace is not None

        def deadline() -> float:
            return max(start, min(state.lost_at, state.deadline, self._drain_deadline())) + SETTLE_GRACE

        while isinstance(outcome := attempt.outcome, Failure):
            error = history.record(outcome, pace)
            if error.kind == "stale_token" and isinstance(error, OutcomeUnknown):
                return  # the attempt whose response was lost has probably succeeded, without a receipt
            awaits_gateway = may_be_from_gateway(error) and pace.attempts <= GATEWAY_ERRORS
            has_result = settlement.result is not None
            is_result_too_large = has_result and error.status == 413
            if is_result_too_large or not (is_temporary(error) or awaits_gateway):
                raise error
            if has_result and error.kind not in logged_kinds:
                logged_kinds.add(error.kind)
                self._log(f"message {settlement.delivery.id} stays leased until its result is stored: {error}")
            resume = pace.next_at(outcome) if outcome.retryable else time.monotonic() + ERROR_PAUSE
            while time.monotonic() < resume <= deadline():
                yield
            if resume > deadline():
                raise error
            pace.attempts += 1
            attempt = self._queue(settlement.op, _Attempt(settlement, pace, attempt.wake))
            while attempt.outcome is None:
                yield

    def _queue(self, lane: str, attempt: _Attempt) -> _Attempt:
        if not self._waiting:
            self._waiting_since = time.monotonic()
        self._waiting.setdefault(lane, []).append(attempt)
        return attempt

    def can_wait(self) -> bool:
        """Reports whether there are settlements to send, and all of them are recent."""
        return bool(self._waiting) and time.monotonic() < self._waiting_since + MAX_LINGER

    def flush(self) -> None:
        for lane, attempts in self._waiting.items():
            self._sharer.join(lane, attempts, self._carry, MAX_SHARED_REQUEST)
        self._waiting.clear()

    @untraced()
    def _carry(self, attempts: Sequence[_Attempt], _end_turn: Callable[[], None]) -> Sequence[Pause]:
        """Makes one attempt, and so never pauses."""
        settlements = [attempt.settlement for attempt in attempts]
        pace = max((attempt.pace for attempt in attempts if attempt.pace), key=lambda pace: pace.timeout, default=None)
        are_new_acks = pace is None and all(settlement.op == "ack" for settlement in settlements)
        fits_receive = sum(attempt.weight for attempt in attempts) <= MAX_SHARED_REQUEST
        if are_new_acks and fits_receive and self._refill(settlements):
            for attempt in attempts:
                attempt.outcome = {}
            return ()
        if pace is None:
            patience = failover_within(max(s.delivery._state.deadline for s in settlements))
            pace = Pace(self._client._transport, lambda: math.inf, patience)
        for attempt, outcome in zip(attempts, self._attempt(settlements, pace), strict=True):
            if isinstance(outcome, Failure) and attempt.pace is None:
                attempt.pace = pace.until(math.inf)
            attempt.outcome = outcome
        return ()

    def _attempt(self, settlements: Sequence[Settlement], pace: Pace) -> Outcomes:
        transport, requests = self._client._transport, self._client._requests
        try:
            if len(settlements) > 1:
                return run(transport.attempt(_in_place(requests.settle_batch(settlements)), pace))
            # Proxies, metrics and fault rules know a single request by its operation.
            run(transport.attempt(_in_place(requests.settle(settlements[0])), pace))
            return [{}]
        except Failure as failure:
            if failure.too_large_for_proxy and (half := len(settlements) // 2):
                return self._attempt(settlements[:half], pace) + self._attempt(settlements[half:], pace)
            return [failure] * len(settlements)
        except BaseException as e:
            return [Failure(as_error(e))] * len(settlements)

    def close(self) -> None:
        self._sharer.close()
