"""The life of a worker's messages, from their arrival to their settlement.

Each message is a generator that yields whenever it must wait, so it needs no thread. One thread resumes a generator
when it is woken, and all of them once per TICK. That thread makes no request and runs none of the application's code.
"""

import asyncio
import functools
import logging
import math
import queue
import random
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace

from ._client import Client
from ._errors import LONGEST_DELAY, Cancelled, Error, NotNow, Permanent
from ._gate import process_gate
from ._lease import Renewer
from ._log import describe, warn
from ._messages import Delivery, Settlement, check_seconds
from ._respite import Respite
from ._results import ack_of, as_result, instead_of
from ._runner import Call, Runner, is_async
from ._settler import Settler
from ._shutdown import Shutdown
from ._slots import Slots
from ._steps import TICK
from ._threads import Pool, Task, start_thread

CANCEL_GRACE = 2.0  # how long a cancelled handler gets to return before it is abandoned
BACKOFF_TIMEOUT = 5.0  # how long the backoff function gets to return
QUICK = 0.005  # after a slower handler, an idle slot would cost more than the request that waiting saves
LINGER = 0.001  # how long a settlement waits for the next handler of its batch to return
GATHER = 0.005  # how long results accumulate while the handlers have more to do, which saves requests
FULL_PAUSE = 0.2  # how long a message whose successor found no room keeps its slot, which slows futile calls
FULL_DELAY = 2  # how long it then waits in its queue
LONGEST_BACKOFF = 300
LONG_JOB = 300.0  # how long a handler whose lease never expires runs before it is logged

Steps = Iterator[None]


@dataclass(frozen=True)
class Options:
    queue: str
    handler: Callable[[Delivery], object]
    timeout: float
    lease: float | None
    backoff: Callable[[Delivery, BaseException], float] | None


def _may_outlast_brief_lease(delivery: Delivery) -> bool:
    """A handler that holds the interpreter lock blocks its renewals, which may be why the previous lease expired."""
    state = delivery._state
    return delivery.retries > 0 and state.follows_expiry and state.brief


class Jobs:
    """The messages that one worker holds. `fail` ends the worker, and may block. `around` enters the middleware."""

    def __init__(
        self,
        client: Client,
        options: Options,
        slots: Slots[Delivery],
        shutdown: Shutdown,
        loop: asyncio.AbstractEventLoop | None,
        fail: Callable[[BaseException], None],
        around: Callable[[Delivery], ExitStack],
        refill: Callable[[Jobs, Sequence[Settlement]], bool],
    ) -> None:
        self.receiving = True
        self.respite = Respite()
        self._gate = process_gate()
        self._options = options
        self._report_progress = client._report
        self._slots = slots
        self._is_async = is_async(options.handler)
        self._shutdown = shutdown
        self._fail = fail
        self._around = around
        self._runner = Runner(loop)
        self._renewer = Renewer(client._transport, client._requests, options.lease, self._report_renewal)
        self._settler = Settler(client, shutdown.drain_deadline, functools.partial(refill, self), self._report)
        self._log = Pool("log", limit=1)
        self._woken: queue.SimpleQueue[tuple[Delivery, Steps | None]] = queue.SimpleQueue()
        self._steps: dict[Delivery, Steps] = {}
        self._newest: set[Delivery] = set()  # those of the latest receive whose handlers have not returned

    def start(self, deliveries: Sequence[Delivery], at_once: int) -> None:
        """Starts the idle handlers. That can take long on a busy machine, so all leases are kept first."""
        for delivery in deliveries:
            self._renewer.add(delivery)
        for delivery in deliveries:
            self._await_confirmation(delivery)
        self._newest = set(deliveries)
        for delivery in self._slots.add(deliveries, at_once):
            self._start_handler(delivery)

    @property
    def takes_work(self) -> bool:
        return not self._shutdown.begun and not self.respite.lasts

    def _may_start(self, delivery: Delivery) -> bool:
        return self.takes_work and not delivery._state.lost

    def _start_handler(self, delivery: Delivery) -> None:
        if delivery._state.alone_for:
            steps = self._start_alone(delivery)
        elif _may_outlast_brief_lease(delivery):
            steps = self._start_with_full_lease(delivery)
        elif self._may_start(delivery) and self._gate.try_enter(delivery):
            steps = self._call_handler(delivery)
        else:
            steps = self._start_when_open(delivery)
        self._woken.put((delivery, steps))

    def _start_when_open(self, delivery: Delivery) -> Steps:
        if (yield from self._await_start(delivery, lambda: self._gate.try_enter(delivery))):
            yield from self._call_handler(delivery)
        else:
            yield from self._give_back(delivery)

    def _start_with_full_lease(self, delivery: Delivery) -> Steps:
        yield from self._renewer.renew_as(delivery, counts=False)
        yield from self._start_when_open(delivery)

    def _start_alone(self, delivery: Delivery) -> Steps:
        """A last attempt counts only while it is alone. If it misses its turn, it runs beside the others."""
        alone_for = delivery._state.alone_for
        self._report(
            f"other jobs wait up to {alone_for:g}s while message {delivery.id} has its last attempt", logging.INFO
        )
        end = time.monotonic() + alone_for
        self._gate.line_up(delivery)
        is_alone = yield from self._await_start(delivery, lambda: self._gate.is_alone(delivery), end)
        if not is_alone:
            self._gate.end_turn(delivery)
            yield from self._start_when_open(delivery)
            return
        yield from self._renewer.renew_as(delivery, counts=True)
        if not self._may_start(delivery):
            yield from self._give_back(delivery)
            return
        self._gate.enter(delivery)
        limit = self._limit_turn(delivery, end)
        for _ in self._call_handler(delivery):
            next(limit, None)
            yield

    def _limit_turn(self, delivery: Delivery, end: float) -> Steps:
        while time.monotonic() < end:
            yield
        yield from self._renewer.renew_as(delivery, counts=False)
        self._gate.end_turn(delivery)

    def _await_start(
        self, delivery: Delivery, is_ready: Callable[[], bool], end: float = math.inf
    ) -> Generator[None, None, bool]:
        """Reports whether a message became ready before `end`, while it could still be started."""
        while self._may_start(delivery) and time.monotonic() < end:
            if is_ready():
                return True
            yield
            delivery._state.check()
        return False

    def _call_handler(self, delivery: Delivery) -> Steps:
        """Calls the handler now for a message that has entered the gate, and returns the steps that follow."""
        started_at = time.monotonic()
        handle = functools.partial(self._handle, delivery)
        on_done = functools.partial(self._on_return, delivery)
        around = functools.partial(self._around, delivery)
        try:
            handling = self._runner.start(handle, on_done, around, on_loop=self._is_async)
        except Exception as e:  # the system has no threads or memory left, which is not the message's fault
            self._gate.leave(delivery)
            self._fail(e)
            return self._give_back(delivery)
        return self._process(delivery, handling, started_at)

    def _on_return(self, delivery: Delivery, handling: Call) -> None:
        """Runs where the handler did, so that a thread or an event loop goes on to the next job without a switch."""
        if handling.succeeded:
            self._pass_on_handler(delivery, time.monotonic() - handling.started_at)
        elif isinstance(handling.error, NotNow):
            self._pause(handling.error)
        self._woken.put((delivery, None))

    def _pause(self, cause: NotNow) -> None:
        if self.respite.extend(cause.delay):
            self._report(f"the worker pauses for {cause.delay}s: {describe(cause)}", logging.INFO)

    def _pass_on_handler(self, delivery: Delivery, took: float | None) -> None:
        was_running = self._slots.finish(delivery, took)
        if was_running and self.takes_work and (successor := self._slots.start()):
            self._start_handler(successor)

    def _await_confirmation(self, delivery: Delivery) -> None:
        """Returns once the lease is known to hold or to be lost, or when the shutdown begins."""
        state = delivery._state
        state.check()
        while state.surely_left <= 0 and not state.lost and not self._shutdown.begun:
            time.sleep(QUICK)
            state.check()

    def _handle(self, delivery: Delivery) -> object:
        state = delivery._state
        state.check()  # the call may have waited for its thread or its event loop
        if state.lost:
            raise Cancelled
        state.report = self._report_progress
        return as_result(delivery, self._options.handler(delivery))

    def run(self, receive: Callable[[], None]) -> None:
        """Runs `receive` in a thread. Returns when that has cleared `receiving` and every message is settled."""
        try:
            start_thread("renew", self._renewer.run)
            start_thread("receive", receive)
            next_tick = 0.0
            while self.receiving or self._slots.held:
                if self._slots.has_buffered:
                    time.sleep(GATHER)
                patience = LINGER if self._lingers() else TICK
                try:
                    self._resume(*self._woken.get(timeout=patience))
                except queue.Empty:
                    self._newest = set()  # these handlers are too slow to wait for
                for _ in range(self._woken.qsize()):
                    self._resume(*self._woken.get())
                if time.monotonic() >= next_tick:
                    self._return_buffer()
                    self._resume_all()
                    next_tick = time.monotonic() + TICK
                if not self._lingers():
                    self._settler.flush()
        finally:
            for delivery in self._steps:  # an error of this worker must not hold up the others
                self._gate.leave(delivery)
                self._gate.end_turn(delivery)
            self._renewer.closed.set()
            self._settler.close()
            self._log.close()
            self._runner.close(CANCEL_GRACE)

    def _lingers(self) -> bool:
        """Whether settlements should wait for handlers that are about to return.

        A request costs more than a quick handler. Messages that are settled together also free their slots together,
        so the next receive is a full one too.
        """
        return bool(self._newest) and self._settler.can_wait()

    def _return_buffer(self) -> None:
        for delivery in self._slots.give_up(now=not self.takes_work):
            self._resume(delivery, self._give_back(delivery))

    def _resume_all(self) -> None:
        for delivery in list(self._steps):
            self._resume(delivery, None)

    def _resume(self, delivery: Delivery, new: Steps | None) -> None:
        if new:
            self._steps[delivery] = new
        if (steps := self._steps.get(delivery)) and next(steps, "ended"):
            del self._steps[delivery]

    def _waker(self, delivery: Delivery) -> Callable[[], None]:
        return functools.partial(self._woken.put, (delivery, None))

    def _process(self, delivery: Delivery, handling: Call, started_at: float) -> Steps:
        error, reason = yield from self._await_handler(delivery, handling)
        self._gate.leave(delivery)
        if time.monotonic() < started_at + QUICK:
            self._newest.discard(delivery)
        else:
            self._newest = set()
        yield from self._conclude(delivery, handling.result, error, reason)
        self._let_go(delivery)
        has_failed = error is not None and not isinstance(error, NotNow)
        if has_failed:  # afterwards, so that a log that blocks cannot hold the message
            yield from self._warn(delivery, f"processing failed: {reason}", error)
        self._pass_on_handler(delivery, time.monotonic() - started_at)
        self._slots.remove()

    def _give_back(self, delivery: Delivery) -> Steps:
        """Ends a message that has not been started."""
        if delivery._state.lost:
            self._let_go(delivery)
            advice = "unless it was cancelled or the process was frozen, use a longer lease"
            yield from self._warn(delivery, f"its lease ended before it could be started; {advice}")
        else:
            yield from self._settle(Settlement(delivery, "release"))
        self._pass_on_handler(delivery, None)
        self._slots.remove()

    def _await_handler(
        self, delivery: Delivery, handling: Call
    ) -> Generator[None, None, tuple[BaseException | None, str]]:
        """Cancels the handler if necessary, and abandons it if it ignores that. Returns its error and the reason."""
        timeout_at, state = handling.started_at + self._options.timeout, delivery._state
        logged_after = 0.0
        while not handling.done:
            state.check()
            now, end = time.monotonic(), min(timeout_at, self._shutdown.drain_deadline())
            running_for = now - handling.started_at
            if running_for > max(self._usual_limit(delivery), 2 * logged_after):
                logged_after = running_for
                self._report(f"the handler of message {delivery.id} has been running for {running_for:.0f}s")
            if now >= end:
                state.cancel("timeout" if end == timeout_at else "shutdown")
            if state.cancel_reason:
                handling.cancel()
            if now >= min(end + CANCEL_GRACE, self._shutdown.aborted_at):
                state.abandoned = True
                break
            yield
        error, reason = handling.outcome("the handler ignored its cancellation and is still running")
        if error is None or error is state.duplicate:
            return None, ""
        if not isinstance(error, Permanent) and time.monotonic() >= timeout_at:
            timeout = TimeoutError(f"the handler timed out after {self._options.timeout:g}s: {reason}")
            timeout.__cause__ = error
            return timeout, describe(timeout)
        return error, reason

    def _usual_limit(self, delivery: Delivery) -> float:
        """Returns how long a handler runs before it is logged."""
        full_lease = self._options.lease or delivery._state.full_length
        return full_lease if full_lease < math.inf else LONG_JOB

    def _conclude(self, delivery: Delivery, result: object, error: BaseException | None, reason: str) -> Steps:
        if delivery._state.settled:
            return
        if error is None:  # worth trying even if the lease seems lost: only the cluster knows
            yield from self._settle(ack_of(delivery, result))
        elif delivery._state.lost:
            yield from self._warn(delivery, "the lease was lost, so it may be delivered again")
        elif isinstance(error, Permanent):
            yield from self._settle(Settlement(delivery, "fail", reason=reason))
        elif isinstance(error, NotNow):
            yield from self._settle(Settlement(delivery, "postpone", error.delay, reason))
        elif time.monotonic() >= self._shutdown.drain_deadline() or (
            self._shutdown.begun and isinstance(error, asyncio.CancelledError)  # asyncio.run ends by cancelling tasks
        ):
            yield from self._settle(Settlement(delivery, "release"))
        elif delivery._state.found_no_room:
            yield from self._postpone(delivery, reason)
        else:
            yield from self._retry(Settlement(delivery, "nack", reason=reason), error)

    def _settle(self, settlement: Settlement) -> Steps:
        delivery, failure = settlement.delivery, None
        try:
            yield from self._settler.settle(settlement, self._waker(delivery))
        except Error as e:
            failure = e
        if failure and (substitute := instead_of(settlement, failure)):
            yield from self._settle(substitute)
            yield from self._warn(delivery, f"its result was refused: {failure}")
            return
        self._let_go(delivery)
        if failure:
            yield from self._warn(delivery, f"the {settlement.op} failed, so it may be delivered again: {failure}")

    def _let_go(self, delivery: Delivery) -> None:
        """Follows a settlement that is stored or given up."""
        self._renewer.remove(delivery)
        self._gate.end_turn(delivery)

    def _postpone(self, delivery: Delivery, reason: str) -> Steps:
        """Returns a message without counting a retry, because its successor found no room."""
        end = time.monotonic() + FULL_PAUSE
        while time.monotonic() < min(end, self._shutdown.stopped_at):
            yield
        yield from self._settle(Settlement(delivery, "postpone", FULL_DELAY, reason))

    def _retry(self, nack: Settlement, error: BaseException) -> Steps:
        """Nacks a message so that it is delivered again after a backoff."""
        delivery = nack.delivery
        delay, failure = yield from self._own_delay(delivery, error)
        if delay is None and not delivery._state.queue_backoff:
            delay = min(1 << min(delivery.retries, 16), LONGEST_BACKOFF) * random.uniform(0.5, 1)
        yield from self._settle(replace(nack, delay=delay))
        if failure is not None:
            yield from self._warn(delivery, "the backoff function failed, so the default applies", failure)

    def _own_delay(
        self, delivery: Delivery, error: BaseException
    ) -> Generator[None, None, tuple[float | None, BaseException | None]]:
        """Returns the result or the error of the backoff function, if there is one."""
        backoff = self._options.backoff
        if backoff is None:
            return None, None

        def seconds() -> float:
            delay = min(max(backoff(delivery, error), 0), LONGEST_DELAY)
            check_seconds("its result", delay, zero=True)
            return float(delay)

        try:
            asking = self._runner.start(seconds, lambda _: self._woken.put((delivery, None)))
        except RuntimeError as e:  # the system has no threads left
            return None, e
        while not asking.done and time.monotonic() < asking.started_at + BACKOFF_TIMEOUT:
            yield
        failure, _ = asking.outcome("the function is still running")
        return asking.result if isinstance(asking.result, float) else None, failure

    def _warn(self, delivery: Delivery, text: str, error: BaseException | None = None) -> Steps:
        """The message keeps its slot meanwhile, so a log that blocks does not collect errors without limit."""
        writing = Task(lambda: warn("message %s: %s", delivery.id, text, error=error), self._waker(delivery))
        self._log.submit_or_run(writing)
        while not writing.done:
            yield

    def _report(self, text: str, level: int = logging.WARNING) -> None:
        self._log.submit_or_run(Task(lambda: warn("queue %s: %s", self._options.queue, text, level=level)))

    def _report_renewal(self, delivery: Delivery, e: Error) -> None:
        self._log.submit_or_run(Task(lambda: warn("message %s: the lease could not be renewed: %s", delivery.id, e)))
