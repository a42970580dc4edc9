"""Sends that share a request, which is one batch call with all of its retries."""

import asyncio
import math
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from ._batch import ITEM_WEIGHT, Batch, Item, Outcomes
from ._calls import FORGOTTEN, SendCall
from ._errors import Error, OutcomeUnknown, Unavailable
from ._instrumented import is_instrumented
from ._lease import as_error
from ._messages import Message, Sent, encode_message
from ._requests import Destination, Requests, fits_headers, size_of
from ._sharer import Member, wake_all
from ._steps import Steps, Wait
from ._transport import Failure, Pace, Request, Transport, is_retryable

MAX_SHARED_MESSAGE = 16 << 10  # a larger one costs more in base64 than a request of its own does
MAX_SHARED_REQUEST = 256 << 10
NOT_SENT = "The call ran out of time before its request was sent."


def fits_shared_request(to: Destination, message: Message) -> bool:
    """A batch does not report the copies of a publish."""
    is_small = size_of(message) <= MAX_SHARED_MESSAGE and fits_headers(message)
    return to.operation == "send" and is_small and not _is_sampled(message)


def _lane_of(to: Destination, message: Message) -> str:
    """Only a request whose messages all have keys may leave a silent node early."""
    return f"{to.path} with keys" if message.dedup_key else to.path


def send_or_share(
    transport: Transport, requests: Requests, to: Destination, message: Message, end: float
) -> Steps[Sent]:
    """Sends a message that fits a shared request. It goes at once in the caller's thread, unless its queue is busy."""
    sharer = transport.sharer()
    lane = _lane_of(to, message)
    if sharer.is_busy(lane) and not is_instrumented(transport.pool):
        send = SharedSend(transport, requests, to, message, end)
        yield send
        return send.outcome() or (yield from send.alone())
    with sharer.turn(lane) as end_turn:
        return (yield from transport.steps(requests.send(to, message), Pace(transport, end=end, on_answer=end_turn)))


def _is_sampled(message: Message) -> bool:
    """The nodes add spans only to the trace of a request. The lowest bit of the last hex digit marks a sampled one."""
    return message.traceparent is not None and message.traceparent[-1] in "13579bdf"


class SharedSend(Member, Item):
    """Wait for it once. Then call `outcome`, and `alone` if that returns None."""

    has_caller = True

    def __init__(self, transport: Transport, requests: Requests, to: Destination, message: Message, end: float) -> None:
        super().__init__(0, size_of(message), bool(message.dedup_key))
        self.weight = self.size + ITEM_WEIGHT
        self._transport = transport
        self._requests = requests
        self._to = to
        self._message = replace(message, attributes=dict(message.attributes)) if message.attributes else message
        self._encoded = encode_message(message)
        self._end = end
        self._sharer = transport.sharer()
        self._lock = threading.Lock()  # orders the start of an attempt and the caller's leaving
        self._has_left = False  # the caller has stopped waiting
        self._is_in_flight = False
        self._lent_name: str | None = None  # is set if it has to go on alone

    def block(self) -> None:
        """Joins a request, and waits for its result or the timeout."""
        ended = threading.Lock()
        ended.acquire()
        self.wake = ended.release
        try:
            self._join()
            has_ended = ended.acquire(timeout=min(self._time_left, threading.TIMEOUT_MAX))
        finally:
            self._leave()
        if not has_ended and self._has_own_request:
            ended.acquire()

    async def wait(self) -> None:
        """Is like `block`."""
        self.loop = asyncio.get_running_loop()
        ended: asyncio.Future[None] = self.loop.create_future()
        self.wake = lambda: None if ended.done() else ended.set_result(None)
        try:
            self._join()
            await (ended if self._end == math.inf else asyncio.wait([ended], timeout=self._time_left))
        finally:
            self._leave()
        if self._has_own_request:
            await ended

    def outcome(self) -> Sent | None:
        """Returns the result or raises the error, unless the send has to go on alone."""
        if self._is_in_flight:
            raise OutcomeUnknown("The call ran out of time before the response arrived.")
        if not self.attempted:
            raise Unavailable(NOT_SENT)
        if not isinstance(self.result, Error):
            return Sent(self.result["id"], self.idempotent and self.result["status"] == 200)
        if self._lent_name is None:
            raise self.result
        return None

    def alone(self) -> Steps[Sent]:
        """Keeps the name and the position, because an earlier attempt may have stored the message."""
        transport = self._transport
        request = self._requests.send(self._to, self._message)
        pace = Pace(transport, end=self._end)
        with transport.send_call(stores=True, keyed=self.idempotent) as call:
            if call:
                call.continue_under(self._lent_name or "", in_doubt=self.history.unknown)
            return (yield from transport.persist(request, pace, self.history, call, [self.index]))

    def join_attempt(self) -> bool:
        with self._lock:
            self._is_in_flight = not self._has_left and time.monotonic() < self._end
            return self._is_in_flight

    def _join(self) -> None:
        max_weight = min(MAX_SHARED_REQUEST, self._transport.proxy_limit)
        self._sharer.join(_lane_of(self._to, self._message), [self], _carry, max_weight)

    def _leave(self) -> None:
        if self.is_woken:  # no attempt follows, so the usual case needs no lock
            self._sharer.resume(self)
            return
        with self._lock:
            self._has_left = True
        self._sharer.withdraw(self)

    @property
    def _time_left(self) -> float:
        return max(self._end - time.monotonic(), 0)

    @property
    def _has_own_request(self) -> bool:
        """An attempt for this send alone ends at its timeout too, and can tell whether it has reached a node."""
        return self._is_in_flight and self.group is not None and len(self.group.members) == 1

    @property
    def _may_have_failed_by_sharing(self) -> bool:
        """Whether another member or the form of a batch may have caused a final refusal."""
        error = self.result
        if not isinstance(error, Error) or is_retryable(error):
            return False
        if error.kind == FORGOTTEN:  # a call keeps a refused name while any of its messages is in doubt
            return not self.history.unknown
        return error.kind in ("", "predecessor_failed")


def _carry(sends: Sequence[SharedSend], end_turn: Callable[[], None]) -> Iterator[Wait]:
    """Makes one named call for all sends. The sharer wakes those that last until its end."""
    first = sends[0]
    transport = first._transport
    pace = Pace(transport, end=max(send._end for send in sends), on_answer=end_turn)
    unfinished = list(sends)
    for position, send in enumerate(sends):
        send.index = position

    def request(part: Sequence[Item]) -> Request[Outcomes]:
        if len(part) == 1:
            return first._requests.send_item(first._to, sends[part[0].index]._message)
        return first._requests.send_encoded(first._to, [sends[item.index]._encoded for item in part])

    def on_progress(pending: Sequence[Item]) -> None:
        retried = set(pending)
        finished = [send for send in unfinished if send not in retried]
        unfinished[:] = [send for send in unfinished if send in retried]
        _finish(finished, call, was_shared=len(sends) > 1)
        for send in unfinished:
            send._is_in_flight = False
        wake_all(finished)

    with transport.send_call(stores=True, keyed=first.idempotent) as call:
        try:
            yield from Batch(transport, request, lambda: pace).one_call(sends, call, on_progress)
        except BaseException as e:
            if first.group is None:  # the system has no threads left, so this is the caller's
                raise
            for send in unfinished:
                send.attempted = True
                send.result = send.history.record(Failure(as_error(e)), pace)
        _finish(unfinished, call, was_shared=len(sends) > 1)


def _finish(sends: Sequence[SharedSend], call: SendCall | None, *, was_shared: bool) -> None:
    for send in sends:
        if was_shared and send._may_have_failed_by_sharing:
            send._lent_name = call.lend_name() if call else ""
        send._is_in_flight = False
