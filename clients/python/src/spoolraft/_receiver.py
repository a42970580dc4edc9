"""The receives of one worker: long polls for its idle slots, and refills that go with its acks."""

import contextlib
import secrets
import threading
import time
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field

from ._client import Client
from ._errors import Error
from ._jobs import Jobs, Options
from ._lease import ERROR_PAUSE, FAILOVER_AFTER, Receive, Stopwatch, as_error
from ._link import BatchLimit
from ._log import describe, warn
from ._messages import Delivery, Settlement
from ._requests import carrying
from ._settler import GATEWAY_ERRORS, SETTLE_GRACE, may_be_from_gateway
from ._sharer import MAX_ITEMS
from ._shutdown import Shutdown
from ._slots import Slots
from ._steps import run
from ._threads import start_thread
from ._transport import History, Pace, Request, is_temporary
from ._untraced import untraced

POLL_WAIT = 2.0  # short, because a shutdown lets receives finish: a cancelled one may still lease a message
REPORT_AFTER = 10.0  # how long a receive is retried before the failure is logged
DOWNLOAD_TARGET = 1.0  # how long the download of a batch should take at most, because its handlers wait for all of it


@dataclass
class _Key:
    """A receive key, for which the cluster returns the same leases again."""

    text: str = field(default_factory=lambda: secrets.token_hex(16))
    history: History = field(default_factory=History)
    is_used: bool = False  # it has brought messages, or is spent

    @property
    def in_doubt(self) -> bool:
        """An attempt without a response may lease messages under it."""
        return self.history.unknown and not self.is_used


class Receiver:
    """One thread calls `run`, and any may call `refill`."""

    def __init__(self, client: Client, options: Options, slots: Slots[Delivery], shutdown: Shutdown) -> None:
        self.out_of_work = False  # the latest poll found nothing, and no message was held during its second half
        self._client = client
        self._options = options
        self._slots = slots
        self._shutdown = shutdown
        self._batch = BatchLimit(1, 1, MAX_ITEMS, DOWNLOAD_TARGET)  # the first message shows what the link can carry
        self._has_received = False  # a receive has succeeded, even without a message
        self._in_doubt: deque[_Key] = deque()  # nobody polls with these, although a request may still arrive late

    def run(self, jobs: Jobs) -> None:
        """Receives for all idle slots in one request, so that their number does not affect the cost of waiting."""
        while not self._shutdown.begun:
            at_once, ahead = self._slots.await_room(self._batch.size)
            if deliveries := self._next(jobs, at_once, ahead):
                jobs.start(deliveries, at_once)
            del deliveries  # a waiting worker must not keep payloads in memory
            self._shutdown.pause(jobs.respite.left)

    def refill(self, jobs: Jobs, acks: Sequence[Settlement]) -> bool:
        """Makes one attempt to store acks and to receive for their slots. Reports whether the acks are stored."""
        at_once, ahead = self._slots.refill(len(acks), self._batch.size)
        if not at_once or not jobs.takes_work:
            return False
        key = _Key()
        stored = threading.Event()
        request = carrying(self._request(key, at_once, ahead, 0), acks, stored.set)
        pace = Pace(self._client._transport, lambda: 0, FAILOVER_AFTER, end=self._download_end)
        deliveries = []
        with contextlib.suppress(BaseException):  # the acks take their own route, and the next poll reports the cause
            deliveries = self._poll(request, key, pace)
        if deliveries:
            jobs.start(deliveries, at_once)
        if key.in_doubt:
            self._begin_recovery(jobs, key, at_once)
        return stored.is_set()

    def _begin_recovery(self, jobs: Jobs, key: _Key, count: int) -> None:
        """Keeps the slots of a refill without a response, so that its acks need not wait for its messages."""

        @untraced()
        def recover() -> None:
            if deliveries := self._repeat(jobs, key, count):
                jobs.start(deliveries, count)
            end()

        def end() -> None:
            self._set_aside(key)
            self._slots.remove(count)

        self._slots.reserve(count)
        try:
            start_thread("receive", recover)
        except RuntimeError:  # the system has no threads left
            end()

    def _repeat(self, jobs: Jobs, key: _Key, count: int) -> list[Delivery]:
        """Repeats a receive without a wait, until a node answers it or the worker takes no work."""
        failed = None
        while jobs.takes_work:
            pace = self._receive_pace(failed)
            try:
                return self._poll(self._request(key, count, 0, 0), key, pace)
            except BaseException as cause:
                e, failed = as_error(cause), pace
                if e.kind == "rate_limited" or not is_temporary(e):
                    break
                self._shutdown.pause(ERROR_PAUSE)
        return []

    def _set_aside(self, key: _Key) -> None:
        if key.in_doubt:
            self._in_doubt.append(key)

    def _next(self, jobs: Jobs, count: int, ahead: int) -> list[Delivery]:
        """Polls until it gets messages, a key is spent, or a pause or the shutdown begins."""
        shutdown = self._shutdown
        failed: Pace | None = None
        rejections = 0
        waits = not self._slots.has_surplus  # a receive without a wait goes to the leader
        key = _Key()
        while jobs.takes_work:
            if self._in_doubt and not key.in_doubt:
                key = self._in_doubt.popleft()
            pace = self._receive_pace(failed)
            began = time.monotonic()
            try:
                deliveries = self._poll(self._request(key, count, ahead, POLL_WAIT if waits else 0), key, pace)
                halfway = began + min(time.monotonic() - began, POLL_WAIT) / 2
                self.out_of_work = waits and not deliveries and self._slots.empty_since <= halfway
                if deliveries:
                    return deliveries
                failed, rejections = None, 0
            except BaseException as cause:
                self.out_of_work = False
                e, failed = as_error(cause), pace
                if e.kind == "receive_key_spent":
                    return []
                rejections = rejections + 1 if may_be_from_gateway(e) else 0
                awaits_gateway = self._has_received and 0 < rejections <= GATEWAY_ERRORS
                if rejections == 1:  # a mistake in the configuration ends a new worker after the second one
                    shutdown.pause(ERROR_PAUSE)
                elif not is_temporary(e) and not awaits_gateway:
                    raise
                elif e.kind == "rate_limited":
                    shutdown.pause(min(e.retry_after or ERROR_PAUSE, POLL_WAIT))  # the limit may be lifted meanwhile
                elif not shutdown.begun:
                    warn("queue %s: receiving failed and will be retried: %s", self._options.queue, e)
                    shutdown.pause(ERROR_PAUSE)
            waits = True
        self._set_aside(key)
        self.abandon()
        return []

    def _poll(self, request: Request[list[Delivery]], key: _Key, pace: Pace) -> list[Delivery]:
        """Makes a receive with its retries."""
        receive = Receive(self._client._transport, self._client._requests, request)
        stopwatch = Stopwatch()
        try:
            deliveries = run(receive.steps(pace, key.history))
        except BaseException as cause:
            key.history.unknown |= not isinstance(cause, Error)
            key.is_used = as_error(cause).kind == "receive_key_spent"
            raise
        self._has_received = True
        age = stopwatch.elapsed
        for delivery in deliveries:
            delivery._state.age = age
        if deliveries:
            key.is_used = True
            self._batch.fit(len(deliveries), receive.took)
        return deliveries

    def abandon(self) -> None:
        """Releases whatever the attempts without a response have leased."""
        queue = self._options.queue
        deadline = time.monotonic() + SETTLE_GRACE
        while self._in_doubt:
            try:
                self._client._abandon_receive(queue, self._in_doubt.popleft().text, deadline, FAILOVER_AFTER)
            except BaseException as e:
                warn("queue %s: messages may stay leased until their leases expire: %s", queue, describe(e))

    def _request(self, key: _Key, count: int, ahead: int, wait: float) -> Request[list[Delivery]]:
        queue, lease = self._options.queue, self._options.lease
        brief = lease is None and self._slots.is_fast
        return self._client._requests.receive(queue, key.text, count, wait, lease, ahead=ahead, brief=brief, guard=True)

    def _receive_pace(self, failed: Pace | None) -> Pace:
        """If no node has ever responded, the address may be wrong, so the first failure is logged early."""
        transport, shutdown = self._client._transport, self._shutdown
        report_at = time.monotonic() + (REPORT_AFTER if failed or transport.met else ERROR_PAUSE)
        timeout = 2 * failed.timeout if failed and failed.timed_out else FAILOVER_AFTER
        return Pace(transport, lambda: min(report_at, shutdown.stopped_at), timeout, end=self._download_end)

    def _download_end(self) -> float:
        """A shutdown cuts a download short, because its leases can be found again by their key."""
        return self._shutdown.stopped_at + POLL_WAIT + FAILOVER_AFTER
