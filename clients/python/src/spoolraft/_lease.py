"""Renewals of leases: while their messages arrive, and while a worker processes them."""

import contextlib
import math
import queue
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from ._batch import Batch, Item, Outcomes
from ._errors import Error, OutcomeUnknown
from ._log import describe
from ._messages import Delivery
from ._requests import Requests, lease_remaining
from ._state import LEASE_GONE
from ._steps import TICK, Steps, run
from ._threads import start_thread
from ._transport import History, Pace, Request, Transport
from ._untraced import untraced

FAILOVER_AFTER = 2.0  # how long a silent node gets before the next one is tried
MIN_FAILOVER_AFTER = 0.5  # however short the lease
ERROR_PAUSE = 1.0  # follows a request that failed in spite of the client's retries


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
class _Times:
    earliest: float = 0
    due: float = 0

    def wait(self, pause: float) -> None:
        now = time.monotonic()
        self.earliest, self.due = now + pause / 2, now + pause


class Renewer:
    """Renews leases of one queue in shared requests, and cancels a delivery whose lease is gone.

    A lease is due when a third of its remaining time has passed. Leases that are halfway there are renewed with it, so
    the number of requests depends on the length of the leases and not on their number.
    """

    def __init__(self, transport: Transport, requests: Requests, length: float | None) -> None:
        self.closed = threading.Event()
        self._transport = transport
        self._requests = requests
        self._length = length
        self._leases: dict[Delivery, _Times] = {}

    def add(self, delivery: Delivery, *, due: bool = False) -> None:
        times = _Times()
        if not due:
            times.wait(delivery._state.surely_left / 3)
        self._leases[delivery] = times

    def remove(self, delivery: Delivery) -> None:
        self._leases.pop(delivery, None)

    @untraced()
    def run(self, on_error: Callable[[Delivery, Error], object] = lambda *_: None) -> None:
        """Renews until `closed` is set."""
        while not self.closed.wait(TICK):
            now = time.monotonic()
            ready = {
                d: times
                for d, times in self._leases.copy().items()
                if times.earliest <= now and not d._state.lost and not d._state.settled
            }
            if not any(times.due <= now for times in ready.values()):
                continue
            stopwatch = Stopwatch()
            for (delivery, times), result in zip(ready.items(), self._renew(list(ready)), strict=True):
                state = delivery._state
                if not isinstance(result, Error):
                    state.deadline, state.age = result, stopwatch.elapsed
                    times.wait((result - time.monotonic()) / 3)
                elif delivery in self._leases:
                    state.note(result)
                    state.check()
                    times.wait(min(max((state.deadline - time.monotonic()) / 6, 0.1), ERROR_PAUSE))
                    if result.kind not in LEASE_GONE:
                        on_error(delivery, result)

    def _renew(self, deliveries: Sequence[Delivery]) -> list[float | Error]:
        """Returns the new deadlines.

        The response to a batch does not say how much time remains, so one lease is renewed alone at the same time,
        and its remaining time stands for all.
        """
        patience = failover_within(min(d._state.deadline for d in deliveries))

        def last_start() -> float:
            kept = (d._state.deadline for d in deliveries if d in self._leases)
            return 0 if self.closed.is_set() else max(kept, default=0)

        def pace() -> Pace:
            return Pace(self._transport, last_start, patience)

        def request(part: Sequence[Item]) -> Request[Outcomes]:
            return self._requests.renew_batch([deliveries[item.index] for item in part], self._length)

        items = [Item(i) for i in range(len(deliveries))]
        batch_ended: queue.SimpleQueue[float] = queue.SimpleQueue()

        @untraced()
        def renew_batch() -> None:
            try:
                run(Batch(self._transport, request, pace).steps(items))
            except BaseException as e:
                for item in items:
                    item.result = as_error(e)
            batch_ended.put(time.monotonic())

        def remaining(delivery: Delivery) -> float | Error:
            try:
                return self._transport.call(self._requests.renew(delivery, self._length), pace()) - time.monotonic()
            except BaseException as e:
                return as_error(e)

        if len(items) > 1:
            try:
                start_thread("renew", renew_batch)
            except RuntimeError:  # the system has no threads left
                renew_batch()
        left = remaining(deliveries[0])
        results = [left if isinstance(left, Error) else time.monotonic() + left]
        renewed_at = batch_ended.get() if len(items) > 1 else 0
        for delivery, item in zip(deliveries[1:], items[1:], strict=True):
            if isinstance(item.result, Error):
                results.append(item.result)
                continue
            if isinstance(left, Error) and left.kind in LEASE_GONE:
                left = remaining(delivery)
            results.append(left if isinstance(left, Error) else renewed_at + left)
        return results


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
