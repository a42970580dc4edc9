"""A send whose first attempt may share a request. It is retried alone, under the name of that request."""

import asyncio
import math
import threading
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from ._batch import ITEM_WEIGHT, Outcomes, note_too_large
from ._calls import SendCall
from ._errors import Error, OutcomeUnknown, Refused, Unavailable
from ._instrumented import is_instrumented
from ._lease import as_error
from ._messages import Json, Message, Sent, encode_message
from ._requests import Destination, Requests, fits_headers, size_of
from ._sharer import Member
from ._transport import Failure, History, Pace, Transport, may_retry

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


def send_or_share(transport: Transport, requests: Requests, to: Destination, message: Message, end: float) -> Sent:
    """Sends a message that fits a shared request. It goes at once in the caller's thread, unless its queue is busy."""
    sharer, lane = transport.sharer(), _lane_of(to, message)
    if sharer.is_busy(lane) and not is_instrumented(transport.pool):
        send = SharedSend(transport, requests, to, message, end)
        return send.attempt() or send.retry()
    request, pace = requests.send(to, message), Pace(transport, end=end)
    with transport.send_call(stores=True, keyed=request.idempotent) as call:
        try:
            return sharer.alone(lane, lambda: transport.attempt(request, pace, call))
        except Failure as failure:
            failed = failure
        return transport.persist(request, pace, call, failed=failed)


def _is_sampled(message: Message) -> bool:
    """The nodes add spans only to the trace of a request. The lowest bit of the last hex digit marks a sampled one."""
    return (message.traceparent or "").endswith(tuple("13579bdf"))


class _Failed(NamedTuple):
    """What a retry needs to know about the first attempt."""

    failure: Failure
    pace: Pace
    call: SendCall | None
    position: int
    was_shared: bool

    @property
    def may_be_others_fault(self) -> bool:
        """Whether another member or the form of a batch may have caused the refusal."""
        error = self.failure.error
        is_final_refusal = isinstance(error, Refused) and not self.failure.retryable
        return self.was_shared and is_final_refusal and error.kind in ("", "predecessor_failed")


class SharedSend(Member):
    """Call `attempt` or `attempt_async` once, and `retry` if that returns None."""

    has_caller = True

    def __init__(self, transport: Transport, requests: Requests, to: Destination, message: Message, end: float) -> None:
        self.weight = size_of(message) + ITEM_WEIGHT
        self._transport = transport
        self._requests = requests
        self._to = to
        self._message = replace(message, attributes=dict(message.attributes)) if message.attributes else message
        self._item = encode_message(message)
        self._keyed = bool(message.dedup_key)
        self._end = end
        self._sharer = transport.sharer()
        self._outcome: Json | _Failed | None = None

    def attempt(self) -> Sent | None:
        ended = threading.Lock()
        ended.acquire()
        self.wake = ended.release
        try:
            self._sharer.join(_lane_of(self._to, self._message), [self], _carry, self._max_weight)
            ended.acquire(timeout=min(self._time_left, threading.TIMEOUT_MAX))
        except BaseException:
            self._sharer.withdraw(self)
            raise
        if self._awaits_own_request():
            ended.acquire()
        return self._result()

    async def attempt_async(self) -> Sent | None:
        self.loop = asyncio.get_running_loop()
        ended: asyncio.Future[None] = self.loop.create_future()
        self.wake = lambda: None if ended.done() else ended.set_result(None)
        try:
            self._sharer.join(_lane_of(self._to, self._message), [self], _carry, self._max_weight)
            await (ended if self._end == math.inf else asyncio.wait([ended], timeout=self._time_left))
        except BaseException:
            self._sharer.withdraw(self)
            raise
        if self._awaits_own_request():
            await ended
        return self._result()

    def retry(self) -> Sent:
        """Makes the remaining attempts in the caller's thread."""
        assert isinstance(self._outcome, _Failed)
        failure, pace, call, position, _ = self._outcome
        request = self._requests.send(self._to, self._message)
        try:
            if self._outcome.may_be_others_fault:
                return self._transport.persist(request, Pace(self._transport, end=self._end), call, [position])
            return self._transport.persist(request, pace, call, [position], failed=failure)
        finally:
            self._transport.end_call(call)

    @property
    def error(self) -> Error:
        """What to raise if there is no time for `retry`."""
        assert isinstance(self._outcome, _Failed)
        if self._outcome.may_be_others_fault:
            return Unavailable(NOT_SENT)
        return History().record(self._outcome.failure, self._outcome.pace)

    @property
    def _max_weight(self) -> float:
        return min(MAX_SHARED_REQUEST, self._transport.proxy_limit)

    @property
    def _time_left(self) -> float:
        return max(self._end - time.monotonic(), 0)

    def _awaits_own_request(self) -> bool:
        """Handles a timeout. A request for this send alone ends with it, and can tell whether it reached a node."""
        if self._outcome is not None:
            return False
        if self._sharer.withdraw(self):
            raise Unavailable(NOT_SENT)
        return self.group is not None and len(self.group.members) == 1

    def _result(self) -> Sent | None:
        self._sharer.resume(self)
        outcome = self._outcome
        if outcome is None:
            raise OutcomeUnknown("The call ran out of time before the response arrived.")
        if not isinstance(outcome, _Failed):
            return Sent(outcome["id"], self._keyed and outcome["status"] == 200)
        if outcome.may_be_others_fault or may_retry(outcome.failure, idempotent=self._keyed, send=outcome.call):
            return None
        self._transport.end_call(outcome.call)
        raise self.error


def _carry(sends: Sequence[SharedSend]) -> None:
    """Makes one named call for all sends. Its session is used again only if no retry needs its record."""
    transport, was_shared = sends[0]._transport, len(sends) > 1
    pace = Pace(transport, end=max(send._end for send in sends))
    call = transport.begin_call(keyed=all(send._keyed for send in sends))
    outcomes = _attempt(sends, pace, call)
    for position, (send, outcome) in enumerate(zip(sends, outcomes, strict=True)):
        if not isinstance(outcome, Failure):
            send._outcome = outcome
        elif was_shared:
            own_call = transport.begin_call(keyed=send._keyed)
            if call and own_call:
                own_call.take_over(call, outcome.error)
            send._outcome = _Failed(outcome, pace.until(send._end), own_call, position, was_shared)
        else:
            send._outcome = _Failed(outcome, pace, call, position, was_shared)
    if not any(isinstance(outcome, Failure) for outcome in outcomes):
        transport.end_call(call)


def _attempt(sends: Sequence[SharedSend], pace: Pace, call: SendCall | None) -> Outcomes:
    first = sends[0]
    try:
        if len(sends) == 1:
            request = first._requests.send_item(first._to, first._message)
        else:
            request = first._requests.send_encoded(first._to, [send._item for send in sends])
        return first._transport.attempt(request, pace, call)
    except Failure as failure:
        if failure.too_large_for_proxy and len(sends) > 1:
            note_too_large(first._transport, sum(send.weight for send in sends))
        return [failure] * len(sends)
    except BaseException as e:
        if first.group is None:  # the system has no threads left, so this is the caller's
            raise
        return [Failure(as_error(e), final=True)] * len(sends)
