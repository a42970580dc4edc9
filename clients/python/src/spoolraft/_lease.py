"""Renewals of leases: while their messages arrive, and while a worker processes them."""

import contextlib
import math
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from ._batch import Batch, Item, Outcomes
from ._errors import Error, OutcomeUnknown
from ._log import describe
from ._messages import Delivery
from ._requests import Requests, guarding, lease_remaining
from ._state import LEASE_GONE
from ._steps import TICK, Steps, run
from ._threads import start_thread
from ._transport import History, Pace, Request, Transport
from ._untraced import untraced

FAILOVER_AFTER = 2.0  # how long a silent node gets before the next one is tried
MIN_FAILOVER_AFTER = 0.5  # however short the lease
ERROR_PAUSE = 1.0  # follows a request that failed in spite of the client's retries
LONGEST_PAUSE = 4.0  # between renewals, which are how a handler learns of a cancellation or a purge
BRIEF_PAUSE = 1.0  # before the first renewal of a brief lease, which gives a long job its full lease


def failover_within(deadline: float) -> float:
    """Returns the timeout with which four attempts fit into the rest of a lease."""
    return min(max((deadline - time.monotonic()) / 4, MIN_FAILOVER_AFTER), FAILOVER_AFTER)


def as_error(e: BaseException) -> Error:
    """Whatever the application's connection pool raises in the background counts as a lost response."""
    return e if isinstance(e, Error) else OutcomeUnknown(f"The request was interrupted by {describe(e)}")


class Stopwatch:
    """Tells how old the response to a request may be. Only the wall clock runs while the machine is suspended."""

    def __init__(self) -> None:
        self._monotonic, self._wall = time.monotonic(), time.time()

    @property
    def elapsed(self) -> float:
        return max(time.monotonic() - self._monotonic, time.time() - self._wall)


@dataclass
class _Renewal:
    """The next renewal of a lease."""

    delivery: Delivery
    counts: bool = False  # an expiry of the lease can fail a last attempt
    earliest: float = 0
    due: float = 0
    was_tried: bool = False
    is_failing: bool = False  # the previous one has failed

    def wait(self, pause: float) -> None:
        now = time.monotonic()
        self.earliest = now + pause / 2
        self.due = now + pause

    @property
    def is_needed(self) -> bool:
        return not self.delivery._state.lost and not self.delivery._state.settled

    def is_ready(self, now: float) -> bool:
        return self.earliest <= now and self.is_needed


class Renewer:
    """Renews leases of one queue in shared requests, and cancels a delivery whose lease is gone.

    A lease is due when a third of its remaining time has passed, or LONGEST_PAUSE. Leases that are halfway there are
    renewed with it, so the number of requests does not depend on the number of leases. `on_error` gets the first of a
    lease's consecutive failures.
    """

    def __init__(
        self,
        transport: Transport,
        requests: Requests,
        length: float | None,
        on_error: Callable[[Delivery, Error], object] = lambda *_: None,
    ) -> None:
        self.closed = threading.Event()
        self._transport = transport
        self._requests = requests
        self._length = length
        self._on_error = on_error
        self._leases: dict[Delivery, _Renewal] = {}

    def add(self, delivery: Delivery, *, due: bool = False) -> None:
        state = delivery._state
        renewal = _Renewal(delivery)
        if not due:
            renewal.wait(min(state.surely_left / 3, BRIEF_PAUSE if state.brief else LONGEST_PAUSE))
        self._leases[delivery] = renewal

    def renew_as(self, delivery: Delivery, *, counts: bool) -> Iterator[None]:
        """Renews a lease at once, and sets whether its last attempt counts from now on. Yields until that was tried."""
        if delivery not in self._leases:
            return
        renewal = _Renewal(delivery, counts)
        self._leases[delivery] = renewal
        while not renewal.was_tried and renewal.is_needed:
            yield
            delivery._state.check()

    def remove(self, delivery: Delivery) -> None:
        self._leases.pop(delivery, None)

    @untraced()
    def run(self) -> None:
        """Renews until `closed` is set."""
        while not self.closed.wait(TICK):
            self._renew_due(counts=False)
            self._renew_due(counts=True)

    def _renew_due(self, *, counts: bool) -> None:
        now = time.monotonic()
        ready = [r for r in self._leases.copy().values() if r.counts == counts and r.is_ready(now)]
        if not any(renewal.due <= now for renewal in ready):
            return
        stopwatch = Stopwatch()
        results = self._renew([renewal.delivery for renewal in ready], counts=counts)
        for renewal, result in zip(ready, results, strict=True):
            if not isinstance(result, Error):
                self._note_success(renewal, result, stopwatch.elapsed)
            elif renewal.delivery in self._leases:
                self._note_failure(renewal, result)
            renewal.was_tried = True

    def _note_success(self, renewal: _Renewal, deadline: float, age: float) -> None:
        """A response that tells no deadline leaves the length that is known, so a short lease is still kept."""
        state = renewal.delivery._state
        state.deadline = deadline
        state.age = age
        if deadline < math.inf:
            state.full_length = deadline - time.monotonic()
        renewal.is_failing = False
        renewal.wait(min(state.full_length / 3, LONGEST_PAUSE))

    def _note_failure(self, renewal: _Renewal, error: Error) -> None:
        state = renewal.delivery._state
        state.note(error)
        state.check()
        renewal.wait(min(max((state.deadline - time.monotonic()) / 6, 0.1), ERROR_PAUSE))
        if error.kind not in LEASE_GONE and not renewal.is_failing:
            self._on_error(renewal.delivery, error)
        renewal.is_failing = True

    def _renew(self, deliveries: Sequence[Delivery], *, counts: bool) -> list[float | Error]:
        """Returns the new deadlines."""
        patience = failover_within(min(d._state.deadline for d in deliveries))

        def last_start() -> float:
            kept = (d._state.deadline for d in deliveries if d in self._leases)
            return 0 if self.closed.is_set() else max(kept, default=0)

        def pace() -> Pace:
            return Pace(self._transport, last_start, patience)

        def with_preference[T](request: Request[T]) -> Request[T]:
            return request if counts else guarding(request)

        def batch(part: Sequence[Item]) -> Request[Outcomes]:
            return with_preference(self._requests.renew_batch([deliveries[item.index] for item in part], self._length))

        try:
            if len(deliveries) == 1:
                return [
                    self._transport.call(with_preference(self._requests.renew(deliveries[0], self._length)), pace())
                ]
            items = [Item(i) for i in range(len(deliveries))]
            run(Batch(self._transport, batch, pace).steps(items))
        except BaseException as e:
            return [as_error(e)] * len(deliveries)
        return [item.result if isinstance(item.result, Error) else item.result["deadline"] for item in items]


class Receive:
    """One receive, whose leases are renewed if its response takes a third of their time to arrive."""

    def __init__(self, transport: Transport, requests: Requests, request: Request[list[Delivery]]) -> None:
        self.granted = False  # a response with leases has begun to arrive
        self.took = 0.0  # how long its body took
        self._transport = transport
        self._requests = requests
        self._request = request
        self._renewer: Renewer | None = None
        self._kept: dict[str, Delivery] = {}

    def steps(self, pace: Pace, history: History | None = None) -> Steps[list[Delivery]]:
        try:
            request = replace(self._request, on_progress=self._progress)
            deliveries = yield from self._transport.steps(request, pace, history)
        finally:
            if self._renewer:
                self._renewer.closed.set()
        for delivery in deliveries:
            if kept := self._kept.get(delivery.lease):
                delivery._state.deadline = max(delivery._state.deadline, kept._state.deadline)
        return deliveries

    def _progress(self, headers: Mapping[str, str], began: float) -> None:
        self.granted, self.took = True, time.monotonic() - began
        left = lease_remaining(headers) or math.inf
        if self.took > left / 3 and not self._renewer:
            self._renewer = renewer = Renewer(self._transport, self._requests, self._request.query["leaseSeconds"])
            with contextlib.suppress(RuntimeError):  # without a thread, the leases may expire
                start_thread("renew", lambda: self._keep(renewer, began + left))

    def _keep(self, renewer: Renewer, end: float) -> None:
        pace = Pace(self._transport, lambda: 0 if renewer.closed.is_set() else end, failover_within(end), end=end)
        with contextlib.suppress(BaseException):  # without the list, the leases may expire
            self._kept = {d.lease: d for d in self._transport.call(self._requests.leases_of(self._request), pace)}
        for delivery in self._kept.values():
            renewer.add(delivery, due=True)
        renewer.run()
