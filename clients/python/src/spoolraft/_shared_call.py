"""Writes that share a request, which is one batch call with all of its retries."""

import asyncio
import math
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, cast

from ._batch import ITEM_WEIGHT, Batch, Item, Outcomes
from ._calls import FORGOTTEN, SendCall
from ._errors import Error, OutcomeUnknown, Unavailable
from ._instrumented import is_instrumented
from ._lease import as_error
from ._requests import as_item
from ._sharer import Member, wake_all
from ._steps import Steps, Wait
from ._transport import Failure, Pace, Request, Transport, is_retryable
from ._writes import Write

MAX_SHARED_REQUEST = 256 << 10
NOT_SENT = "The call ran out of time before its request was sent."


def make_or_share[T](transport: Transport, write: Write[T], end: float) -> Steps[T]:
    """Makes a write at once in the caller's thread, unless its lane is busy."""
    if not write.may_share:
        return (yield from transport.steps(write.request(), Pace(transport, end=end)))
    sharer = transport.sharer(of_leases=write.ends_lease)
    if sharer.is_busy(write.lane) and not is_instrumented(transport.pool):
        shared = SharedCall(transport, write, end)
        yield shared
        return (yield from shared.alone()) if shared.must_go_alone else shared.outcome()
    with sharer.turn(write.lane) as end_turn:
        return (yield from transport.steps(write.request(), Pace(transport, end=end, on_answer=end_turn)))


class SharedCall[T](Member, Item):
    """Wait for it once. Then call `alone` if it `must_go_alone`, and `outcome` otherwise."""

    has_caller = True

    def __init__(self, transport: Transport, write: Write[T], end: float) -> None:
        super().__init__(0, write.size, write.idempotent)
        self.weight = self.size + ITEM_WEIGHT
        self._transport = transport
        self._write = write
        self._end = end
        self._sharer = transport.sharer(of_leases=write.ends_lease)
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

    @property
    def must_go_alone(self) -> bool:
        return self._lent_name is not None

    def outcome(self) -> T:
        """Returns the result, or raises the error."""
        if self._is_in_flight:
            raise OutcomeUnknown("The call ran out of time before the response arrived.")
        if not self.attempted:
            raise Unavailable(NOT_SENT)
        if isinstance(self.result, Error):
            raise self.result
        return cast(T, self.result)

    def alone(self) -> Steps[T]:
        """Keeps the name and the position, because an earlier attempt may have stored the message."""
        transport = self._transport
        pace = Pace(transport, end=self._end)
        with transport.send_call(stores=not self._write.ends_lease, keyed=self.idempotent) as call:
            if call:
                call.continue_under(self._lent_name or "", in_doubt=self.history.unknown)
            return (yield from transport.persist(self._write.request(), pace, self.history, call, [self.index]))

    def join_attempt(self) -> bool:
        with self._lock:
            self._is_in_flight = not self._has_left and time.monotonic() < self._end
            return self._is_in_flight

    def _join(self) -> None:
        max_weight = min(MAX_SHARED_REQUEST, self._transport.proxy_limit)
        self._sharer.join(self._write.lane, [self], _carry, max_weight)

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
        """An attempt for this call alone ends at its timeout too, and can tell whether it has reached a node."""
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


def _carry(members: Sequence[SharedCall[Any]], end_turn: Callable[[], None]) -> Iterator[Wait]:
    """Makes one call for all members. The sharer wakes those that last until its end."""
    first = members[0]
    transport = first._transport
    pace = Pace(transport, end=max(member._end for member in members), on_answer=end_turn)
    unfinished = list(members)
    for position, member in enumerate(members):
        member.index = position

    def request(part: Sequence[Item]) -> Request[Outcomes]:
        writes = [members[item.index]._write for item in part]
        return as_item(writes[0].request()) if len(writes) == 1 else first._write.batch(writes)

    def on_progress(pending: Sequence[Item]) -> None:
        retried = set(pending)
        finished = [member for member in unfinished if member not in retried]
        unfinished[:] = [member for member in unfinished if member in retried]
        _finish(finished, call, was_shared=len(members) > 1)
        for member in unfinished:
            member._is_in_flight = False
        wake_all(finished)

    with transport.send_call(stores=not first._write.ends_lease, keyed=first.idempotent) as call:
        try:
            yield from Batch(transport, request, lambda: pace).one_call(members, call, on_progress)
        except BaseException as e:
            if first.group is None:  # the system has no threads left, so this is the caller's
                raise
            for member in unfinished:
                member.attempted = True
                member.result = member.history.record(Failure(as_error(e)), pace)
        _finish(unfinished, call, was_shared=len(members) > 1)


def _finish(members: Sequence[SharedCall[Any]], call: SendCall | None, *, was_shared: bool) -> None:
    for member in members:
        if was_shared and member._may_have_failed_by_sharing:
            member._lent_name = call.lend_name() if call else ""
        member._is_in_flight = False
