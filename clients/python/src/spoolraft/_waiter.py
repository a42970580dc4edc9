"""Waits for messages to end, in long polls that concurrent callers share. DESIGN.md has the rules."""

import asyncio
import contextlib
import copy
import functools
import itertools
import math
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

from ._errors import Error
from ._lease import ERROR_PAUSE, as_error
from ._messages import Json
from ._poll import Poll
from ._requests import Requests
from ._sharer import IDLE_FOR, MAX_ITEMS, Member, wake_all
from ._status import Ref, Status, encode_ref
from ._threads import Pool, Task
from ._transport import Failure, Pace, Transport
from ._untraced import untraced

FIRST_POLL_WAIT = 2  # so that a node that hangs and the reference with which to resume are soon known
POLL_WAIT = 20
EAGER_REQUESTS = 16  # so many may be open before new waits are collected
COLLECT_PER_REQUEST = 0.002  # for how long they are collected, for each further one

type Until = Literal["any", "all"]


@dataclass
class _Awaited:
    """One message of a wait."""

    ref: Ref
    item: Json  # names it in the next request
    status: Status | None = None  # once it has ended


class Waiting(Member):
    """One caller's wait, for one message or, with `until="all"`, for any number."""

    def __init__(self, waiter: Waiter, refs: Sequence[Ref], until: Until, end: float) -> None:
        self.awaited = [_Awaited(ref, encode_ref(ref)) for ref in refs]
        self.until = until
        self.error: Exception | None = None
        self.has_left = False  # the caller has stopped waiting
        self.round: _Round | None = None
        self._waiter = waiter
        self._end = end

    def block(self) -> None:
        ended = threading.Event()
        self.wake = ended.set
        with self._waiter.serving(self):
            ended.wait(min(self._end - time.monotonic(), threading.TIMEOUT_MAX))

    async def wait(self) -> None:
        ended = asyncio.Event()
        self.loop = asyncio.get_running_loop()
        self.wake = ended.set
        with self._waiter.serving(self), contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._end - time.monotonic() if self._end < math.inf else None):
                await ended.wait()

    @property
    def is_over(self) -> bool:
        return self.error is not None or all(awaited.status for awaited in self.awaited)

    def refs(self) -> list[Ref]:
        """Returns what resumes the wait."""
        return [awaited.ref for awaited in self.awaited]

    def statuses(self) -> list[Status]:
        """Returns those of the messages that have ended, or raises the error."""
        if self.error:
            raise self.error
        return [awaited.status for awaited in self.awaited if awaited.status]


@dataclass
class _Round:
    """One look at the messages of some waits. It takes one request, unless a wait has too many messages for that."""

    seconds: int  # how long its request waits
    waits: set[Waiting] = field(default_factory=set)  # those whose callers have not left
    poll: Poll = field(default_factory=lambda: Poll(waits_on_loop=False))
    must_pause: bool = False  # an item has failed temporarily


class Waiter:
    """Makes the requests of one client's waits. Each open request has a thread, and any thread may call the methods."""

    def __init__(self, transport: Transport, requests: Requests) -> None:
        self._transport = transport
        self._requests = requests
        self._pool = Pool("wait", idle_for=IDLE_FOR)
        self._lock = threading.Lock()
        self._gathering: _Round | None = None
        self._open = 0

    def close(self) -> None:
        """Ends each thread after its request. Waits go on in new ones."""
        with self._lock:
            closing = self._pool
            self._pool = Pool("wait", idle_for=IDLE_FOR)
        closing.close()

    @contextlib.contextmanager
    def serving(self, waiting: Waiting) -> Iterator[None]:
        """Asks for the messages during the block. `wait_all` begins with a read, so that it finds mistakes at once."""
        try:
            self._join([waiting], FIRST_POLL_WAIT if waiting.until == "any" else 0)
            yield
        finally:
            self._leave(waiting)

    def _leave(self, waiting: Waiting) -> None:
        with self._lock:
            waiting.has_left = True
            if not (round := waiting.round):
                return
            round.waits.discard(waiting)
            if not round.waits and round is not self._gathering:
                round.poll.cancel()

    def _join(self, waits: Sequence[Waiting], seconds: int = POLL_WAIT) -> None:
        with self._lock:
            for waiting in waits:
                if waiting.has_left:
                    continue
                try:
                    waiting.round = self._round_for(waiting.until, seconds)
                    waiting.round.waits.add(waiting)
                except RuntimeError as e:  # the system has no threads left
                    waiting.error = e
                    wake_all([waiting])

    def _round_for(self, until: Until, seconds: int) -> _Round:
        is_shared = until == "any"
        if is_shared and self._gathering and len(self._gathering.waits) < MAX_ITEMS:
            self._gathering.seconds = min(self._gathering.seconds, seconds)
            return self._gathering
        round = _Round(seconds)
        collect_for = max(self._open - EAGER_REQUESTS, 0) * COLLECT_PER_REQUEST if is_shared else 0
        self._pool.submit(Task(functools.partial(self._run, round, until, collect_for)))
        self._open += 1
        if is_shared:
            self._gathering = round
        return round

    @untraced()
    def _run(self, round: _Round, until: Until, collect_for: float) -> None:
        if collect_for:
            time.sleep(collect_for)
        with self._lock:
            waits = list(round.waits)
            if self._gathering is round:
                self._gathering = None
        try:
            self._look(round, waits, until)
        except BaseException as e:
            for waiting in round.waits.copy():  # the others must not see the error of an abort
                waiting.error = _own_copy(as_error(e))
        with self._lock:
            self._open -= 1
            for waiting in waits:
                waiting.round = None
        unfinished = [waiting for waiting in waits if not waiting.is_over]
        wake_all([waiting for waiting in waits if waiting.is_over])
        if round.must_pause:
            time.sleep(ERROR_PAUSE)
        self._join(unfinished)

    def _look(self, round: _Round, waits: Sequence[Waiting], until: Until) -> None:
        def last_start() -> float:
            return math.inf if round.waits else 0

        unfinished = [(waiting, awaited) for waiting in waits for awaited in waiting.awaited if not awaited.status]
        takes_turns = len(unfinished) > MAX_ITEMS  # a result must not expire while another part waits
        seconds = min(round.seconds, FIRST_POLL_WAIT) if takes_turns else round.seconds
        for part in itertools.batched(unfinished, MAX_ITEMS, strict=False):
            if not round.waits:
                return
            request = self._requests.wait([awaited.item for _, awaited in part], seconds, until)
            outcomes = self._transport.call(replace(request, poll=round.poll), Pace(self._transport, last_start))
            for (waiting, awaited), outcome in zip(part, outcomes, strict=True):
                match outcome:
                    case Failure(retryable=True):
                        round.must_pause = True
                    case Failure():
                        waiting.error = waiting.error or outcome.error
                    case Status(ended=True):
                        awaited.status = outcome
                    case Status(result_token=str(token)):
                        awaited.ref = token
                        awaited.item = encode_ref(token)


def _own_copy(error: Error) -> Error:
    """Each caller adds its traceback to the error that it raises."""
    own = copy.copy(error)
    own.__cause__ = error.__cause__
    return own
