"""Lets concurrent calls share requests. DESIGN.md has the rules and their reasons."""

import asyncio
import contextlib
import functools
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from ._steps import Pause, Wait
from ._threads import Pool, Task, Timer

MAX_ITEMS = 1000  # that the server accepts in a batch
MAX_REQUESTS = 2  # how many requests of a lane may be in flight before its members wait for one to end
MAX_WAIT = 0.02  # limits that wait, so that slow requests do not hold up later calls
MAX_RESUME = 0.01  # limits the wait for the callers of an ended request, whose next calls are likely to follow
IDLE_FOR = 10.0  # how long a thread outlasts its last request, because a client need not be closed


class Member:
    """A part of a shared request. `wake` is called once when it has its outcome, on `loop` if it has one."""

    weight = 0  # the bytes that it adds to a request
    has_caller = False  # a thread or a task waits for it, and then calls `Sharer.resume`
    loop: asyncio.AbstractEventLoop | None = None
    wake: Callable[[], object]
    is_woken = False
    group: Group | None = None


# Makes the request of some members, and stores an outcome in each. It yields the pauses between its attempts, and may
# call its second argument to give up its lane's turn before it ends.
type Carry[M: Member] = Callable[[Sequence[M], Callable[[], None]], Iterable[Wait]]


class Group:
    """The members of one request. They can join and withdraw until it has left."""

    def __init__(self, max_weight: float) -> None:
        self.members: list[Any] = []
        self.room = max_weight
        self.leaves_by = time.monotonic() + MAX_WAIT
        self.may_leave = threading.Event()
        self.has_left = False
        self.waiting: set[Member] = set()  # those whose callers have not resumed
        self.has_resumed = threading.Event()

    def fits(self, member: Member) -> bool:
        return member.weight <= self.room and len(self.members) < MAX_ITEMS


class _Lane:
    def __init__(self) -> None:
        self.gathering: Group | None = None
        self.in_flight: set[object] = set()
        self.resuming: set[object] = set()  # those requests in flight whose response has arrived

    @property
    def has_room(self) -> bool:
        return len(self.in_flight) < MAX_REQUESTS and not self.resuming


class Sharer:
    """Gathers the members of each lane into groups, and carries each group in a thread. Any thread may call it.

    A lane has the calls that one request can carry. A caller's own thread carries no other call, so an interrupt or a
    timeout of one caller cannot affect another. A group has no thread while it pauses.
    """

    def __init__(self, name: str, max_threads: int) -> None:
        self._new_pool = functools.partial(Pool, name, max_threads, idle_for=IDLE_FOR)
        self._pool = self._new_pool()
        self._timer = Timer()
        self._lock = threading.Lock()
        self._lanes: defaultdict[str, _Lane] = defaultdict(_Lane)

    def join[M: Member](self, key: str, members: Iterable[M], carry: Carry[M], max_weight: float) -> None:
        """Adds members to the next request of a lane. It blocks only if the system has no threads left."""
        stranded = []
        with self._lock:
            for member in members:
                try:
                    self._add(key, member, carry, max_weight)
                except RuntimeError:
                    stranded.append(member)
                    self._forget_if_idle(key)
        for member in stranded:
            for pause in carry([member], lambda: None):
                pause.block()
            wake_all([member])

    def is_busy(self, key: str) -> bool:
        """Reports whether a call would have to wait. It takes no lock, because a race costs only a request."""
        lane = self._lanes.get(key) or _Lane()
        return lane.gathering is not None or not lane.has_room

    @contextlib.contextmanager
    def turn(self, key: str) -> Iterator[Callable[[], None]]:
        """Counts a caller's own request as in flight. It yields a function that ends that early."""
        request = object()
        try:
            with self._lock:
                self._lanes[key].in_flight.add(request)
            yield lambda: self._end(key, request)
        finally:
            self._end(key, request)

    def withdraw(self, member: Member) -> bool:
        """Removes a member unless its request has left, and reports whether it did."""
        self.resume(member)
        with self._lock:
            group = member.group
            if group is None or group.has_left:
                return False
            group.members.remove(member)
            group.room += member.weight
            member.group = None
            return True

    def resume(self, member: Member) -> None:
        """Notes that a caller no longer waits."""
        if group := member.group:
            group.waiting.discard(member)
            if group.has_left and not group.waiting:
                group.has_resumed.set()

    def close(self) -> None:
        """Ends each thread after its work. A later call starts new ones."""
        with self._lock:
            closing = self._pool
            self._pool = self._new_pool()
        closing.close()

    def _add[M: Member](self, key: str, member: M, carry: Carry[M], max_weight: float) -> None:
        group = self._lanes[key].gathering
        if group is None or not group.fits(member):
            group = self._begin_group(key, carry, max_weight)
        member.group = group
        group.members.append(member)
        group.room -= member.weight
        if member.has_caller:
            group.waiting.add(member)

    def _begin_group[M: Member](self, key: str, carry: Carry[M], max_weight: float) -> Group:
        """The group gets its thread before anyone can join it, so an interrupt here strands nobody."""
        lane, group = self._lanes[key], Group(max_weight)
        if lane.gathering:  # it is full
            lane.gathering.may_leave.set()
        if lane.has_room:
            group.may_leave.set()
        self._pool.submit(self._next_step(self._carry(key, group, carry)))
        lane.gathering = group
        return group

    def _next_step(self, pauses: Iterator[Wait]) -> Task:
        """Returns a task that carries a group until its next pause, and leaves the rest to another such task."""

        def resume() -> None:
            self._pool.submit_or_run(self._next_step(pauses))

        def advance() -> None:
            for pause in pauses:
                assert isinstance(pause, Pause), "only a receive waits for anything else"
                try:
                    return self._timer.call_at(pause.until, resume)
                except RuntimeError:  # the system has no threads left
                    pause.block()

        return Task(advance)

    def _carry[M: Member](self, key: str, group: Group, carry: Carry[M]) -> Iterator[Wait]:
        group.may_leave.wait(group.leaves_by - time.monotonic())
        with self._lock:
            group.has_left = True
            lane = self._lanes[key]
            lane.in_flight.add(group)
            if lane.gathering is group:
                lane.gathering = None
        if group.members:
            yield from carry(group.members, lambda: self._end(key, group))
        if len(group.waiting) > 1:  # otherwise the first caller to return would take a request for itself
            lane.resuming.add(group)
            wake_all(group.members)
            group.has_resumed.wait(MAX_RESUME)
            self._end(key, group)
        else:
            self._end(key, group)
            wake_all(group.members)
        group.members.clear()  # they refer to the group, and such a cycle would keep their payloads in memory

    def _end(self, key: str, request: object) -> None:
        with self._lock:
            lane = self._lanes[key]
            lane.in_flight.discard(request)
            lane.resuming.discard(request)
            if lane.gathering and lane.has_room:
                lane.gathering.may_leave.set()
            self._forget_if_idle(key)

    def _forget_if_idle(self, key: str) -> None:
        lane = self._lanes[key]
        if not lane.gathering and not lane.in_flight:
            del self._lanes[key]


def wake_all(members: Sequence[Member]) -> None:
    """Wakes those that still sleep. It wakes each event loop once, which costs more than a member does."""
    by_loop = defaultdict(list)
    for member in members:
        if not member.is_woken:
            member.is_woken = True
            by_loop[member.loop].append(member.wake)
    for loop, wakes in by_loop.items():
        if loop is None:
            _call_all(wakes)
        else:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(_call_all, wakes)


def _call_all(functions: Iterable[Callable[[], object]]) -> None:
    for function in functions:
        function()
