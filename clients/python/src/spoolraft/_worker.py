"""The worker: receives messages, runs a handler for each, and settles them."""

from __future__ import annotations

import asyncio
import functools
import inspect
import math
import operator
import random
import secrets
import signal
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from queue import LifoQueue

from ._async_client import AsyncClient
from ._batch import MAX_ITEMS
from ._client import Client
from ._errors import Error, Permanent
from ._lease import ERROR_PAUSE, FAILOVER_AFTER, SETTLE_GRACE, KeptLease, call, is_temporary
from ._log import describe, warn
from ._messages import Delivery, Settlement, check_seconds, whole_seconds
from ._requests import LONGEST_LEASE
from ._runner import NO_GENERATORS, Call, Runner
from ._settler import Settler
from ._signals import handling_stop_signals, resetting_in_children
from ._transport import TICK, History, Pace, sleep_until

POLL_WAIT = 2.0  # short, because a shutdown lets receives finish: a cancelled one may still lease a message
REPORT_AFTER = 10.0  # how long a receive is retried before the failure is logged
CANCEL_GRACE = 2.0  # how long a cancelled handler gets to return before it is abandoned
BACKOFF_TIMEOUT = 5.0  # how long the backoff function gets to return
SAME_STOP_WITHIN = 0.5  # timeout(1) signals the process and its group, and systemd can add SIGHUP to SIGTERM
ABORT_FOR = 3.0  # how long a second signal leaves for releasing messages
MAX_HELD = 250  # failed messages that wait out their backoff without occupying a slot; each has two threads
LONGEST_BACKOFF = 300
LONGEST_DELAY = 7 * 24 * 3600  # that the server accepts


class Worker:
    """Passes each message of a queue to a handler, up to `concurrency` at a time, and renews its lease meanwhile.

    A plain handler runs in reused threads, and an `async def` handler on one lasting event loop. A handler that returns
    acks its message, and one that raises Permanent fails it. Any other exception nacks it: the message is retried after
    a backoff while it has retries left. The exception's text is stored as the failure reason. Delivery is at least
    once, so the handler must be idempotent. All times are in seconds.
    """

    def __init__(
        self,
        client: Client | AsyncClient,
        queue: str,
        handler: Callable[[Delivery], object],
        *,
        concurrency: int = 1,
        timeout: float | None = None,
        drain_timeout: float = 30,
        lease: float | None = None,
        backoff: Callable[[Delivery, BaseException], float] | None = None,
    ) -> None:
        if not callable(handler):
            raise TypeError("the handler must be a function that takes a Delivery")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError(NO_GENERATORS)
        if backoff is not None and (not callable(backoff) or inspect.iscoroutinefunction(backoff)):
            raise TypeError("backoff must be a plain function from a Delivery and an exception to a number of seconds")
        if operator.index(concurrency) < 1:
            raise ValueError("concurrency must be at least 1")
        check_seconds("timeout", timeout, infinite=True)
        check_seconds("lease", lease, infinite=True)
        check_seconds("drain_timeout", float(drain_timeout), zero=True, infinite=True)
        self._client: Client = client.sync if isinstance(client, AsyncClient) else client
        self._settler = Settler(self._client)
        self._queue = queue
        self._handler = handler
        self._concurrency = concurrency
        self._timeout = float(timeout or math.inf)
        self._drain_timeout = float(drain_timeout)
        self._lease = lease and min(lease, LONGEST_LEASE)
        self._backoff = backoff
        self._idle: LifoQueue[Runner] = LifoQueue()  # the latest first, so that a light load uses few threads
        self._held = threading.Semaphore(MAX_HELD)
        self._threads: set[threading.Thread] = set()
        self._fatal: BaseException | None = None
        self._lease_warned = False
        # Signal handlers write these, so they are plain values rather than events with locks.
        self._stopped_at = math.inf
        self._aborted_at = math.inf
        self._signalled_at = math.inf
        self._second_signal = 0

    def stop(self) -> None:
        """Begins a graceful shutdown. Any thread, handler or signal handler may call it."""
        self._stopped_at = min(self._stopped_at, time.monotonic())

    def run(self) -> None:
        """Works until `stop` or, in the main thread, SIGINT or SIGTERM. A worker runs once.

        It then lets running handlers finish for `drain_timeout`, and releases the messages of those that do not. A
        second signal releases them at once and ends the process. If the cluster rejects receives permanently, because
        the queue is missing or the API key is invalid, it shuts down in the same way and raises that error.
        """
        with handling_stop_signals(self._on_signal):
            try:
                self._begin(None)
                while self._threads and time.monotonic() < self._aborted_at + ABORT_FOR:
                    time.sleep(TICK)
            finally:
                self.stop()  # another signal handler may have raised an exception
        if self._second_signal:
            signal.signal(self._second_signal, signal.SIG_DFL)
            signal.raise_signal(self._second_signal)
        if self._fatal is not None:
            raise self._fatal

    async def run_async(self) -> None:
        """Works like `run`, but runs coroutines on the current event loop and leaves signals to the application.

        Cancelling it begins a graceful shutdown, and cancelling it again releases the messages at once.
        """
        self._begin(asyncio.get_running_loop())
        try:
            await self._finished()
        except asyncio.CancelledError:
            self.stop()
            await self._finished()
            raise
        finally:
            self.stop()
            self._aborted_at = time.monotonic()  # any handler that remains is about to lose its loop
        if self._fatal is not None:
            raise self._fatal

    async def _finished(self) -> None:
        while self._threads:
            await asyncio.sleep(TICK)

    def _on_signal(self, number: int) -> None:
        now = time.monotonic()
        if self._signalled_at == math.inf:
            self._signalled_at = now
            self.stop()
        elif not self._second_signal and now > self._signalled_at + SAME_STOP_WITHIN:
            self._second_signal, self._aborted_at = number, now

    def _begin(self, loop: asyncio.AbstractEventLoop | None) -> None:
        if self._threads:
            raise RuntimeError("the worker is already running; raise its concurrency or create another")
        for _ in range(self._concurrency):
            self._idle.put(Runner(loop))
        self._start("receive", resetting_in_children(self)(self._receive))

    def _start(self, name: str, target: Callable[[], None]) -> None:
        """Starts a thread that `run` waits for."""

        def task() -> None:
            try:
                target()
            except BaseException as e:
                self._fail(e)
            finally:
                self._threads.discard(thread)

        thread = threading.Thread(target=task, name=f"spoolraft-{name}", daemon=True)
        self._threads.add(thread)
        try:
            thread.start()
        except RuntimeError:  # the system has no threads left
            self._threads.discard(thread)
            raise

    def _fail(self, error: BaseException) -> None:
        self._fatal = self._fatal or error
        self.stop()

    @property
    def _stopping(self) -> bool:
        return self._stopped_at < math.inf

    def _drain_deadline(self) -> float:
        return min(self._stopped_at + self._drain_timeout, self._aborted_at)

    def _pause(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        sleep_until(lambda: min(end, self._stopped_at))

    def _receive(self) -> None:
        """Receives for all idle slots in one request, so that their number does not affect the cost of waiting."""
        try:
            while not self._stopping:
                self._idle.put(self._idle.get())  # only this thread takes slots, so at least one stays idle
                for delivery in self._next(min(self._idle.qsize(), MAX_ITEMS)):
                    self._dispatch(delivery, self._idle.get())
        except BaseException as e:
            self._fail(e)
        threads = [self._idle.get().retire() for _ in range(self._concurrency)]
        end = time.monotonic() + CANCEL_GRACE
        for thread in filter(None, threads):  # they close their database connections
            thread.join(end - time.monotonic())

    def _next(self, count: int) -> list[Delivery]:
        """Polls with one receive key until it gets messages, the key is spent or the shutdown begins."""
        client, key, history = self._client, secrets.token_hex(16), History()
        # An older cluster rejects the lease length along with the key, so the fallback has neither.
        request = client._requests.receive(self._queue, key, count, POLL_WAIT)
        request = replace(request, query={**request.query, "leaseSeconds": whole_seconds(self._lease)})
        while not self._stopping:
            try:
                if deliveries := call(client, request, self._receive_pace(), history):
                    return deliveries
            except Error as e:
                if e.kind == "receive_key_spent":
                    return []
                if not is_temporary(e):
                    raise
                if e.kind == "rate_limited":
                    self._pause(min(e.retry_after or ERROR_PAUSE, POLL_WAIT))  # the limit may be lifted meanwhile
                elif not self._stopping:
                    warn("queue %s: receiving failed and will be retried: %s", self._queue, e)
                    self._pause(ERROR_PAUSE)
        if history.unknown:  # an attempt without a response may have leased messages
            try:
                client._abandon_receive(self._queue, key, time.monotonic() + SETTLE_GRACE, FAILOVER_AFTER)
            except BaseException as e:
                warn("queue %s: messages may stay leased until their leases expire: %s", self._queue, describe(e))
        return []

    def _receive_pace(self) -> Pace:
        end = time.monotonic() + REPORT_AFTER
        return Pace(self._client._transport, lambda: min(end, self._stopped_at), FAILOVER_AFTER)

    def _dispatch(self, delivery: Delivery, runner: Runner) -> None:
        process = functools.partial(self._process, delivery, runner)
        try:
            self._start("message", process)
        except RuntimeError as e:
            self._fail(e)
            process()  # which now only releases the message

    def _process(self, delivery: Delivery, runner: Runner) -> None:
        lease = KeptLease(self._client, self._settler, delivery, self._lease)
        release = Settlement(delivery, "release")
        try:
            if self._stopping:
                return lease.settle(release, self._drain_deadline)
            lease.start()
            if self._lease and delivery._state.legacy and not self._lease_warned:
                self._lease_warned = True
                warn("queue %s: the queue's lease timeout applies until the cluster is upgraded", self._queue)
            error = self._handle(delivery, lease, runner)
            self._settle(delivery, lease, runner, error)
            if error is not None:  # afterwards, so that a log that blocks cannot hold the message
                warn("message %s: processing failed: %s", delivery.id, describe(error), error=error)
        except BaseException as e:  # the system has no threads or memory left, which is not the message's fault
            self._fail(e)
            lease.settle(release, self._drain_deadline)
        finally:
            self._idle.put(runner)

    def _settle(self, delivery: Delivery, lease: KeptLease, runner: Runner, error: BaseException | None) -> None:
        if delivery._state.settled:
            lease.close()
        elif error is None:  # worth trying even if the lease seems lost: only the cluster knows
            lease.settle(Settlement(delivery, "ack"), self._drain_deadline)
        elif delivery._state.lost:
            lease.close()
            warn("message %s: the lease was lost, so it may be delivered again", delivery.id)
        elif isinstance(error, Permanent):
            lease.settle(Settlement(delivery, "fail", reason=describe(error)), self._drain_deadline)
        elif time.monotonic() >= self._drain_deadline() or (
            self._stopping and isinstance(error, asyncio.CancelledError)  # asyncio.run cancels all tasks at its end
        ):
            lease.settle(Settlement(delivery, "release"), self._drain_deadline)
        else:
            self._retry(delivery, lease, runner, error)

    def _handle(self, delivery: Delivery, lease: KeptLease, runner: Runner) -> BaseException | None:
        """Runs the handler, cancels it if necessary, and abandons it if it ignores that."""
        timeout_at, cancelled = time.monotonic() + self._timeout, delivery._state.cancelled
        handling = runner.start(lambda: self._handler(delivery))
        while not handling.done.wait(TICK):
            lease.check()
            now, end = time.monotonic(), min(timeout_at, self._drain_deadline())
            if now >= end:
                cancelled.set()
            if cancelled.is_set():
                handling.cancel()
            if now >= min(end + CANCEL_GRACE, self._aborted_at):
                break
        error = _outcome(handling, runner, "the handler ignored its cancellation and is still running")
        if error is not None and not isinstance(error, Permanent) and time.monotonic() >= timeout_at:
            timeout = TimeoutError(f"the handler timed out after {self._timeout:g}s: {describe(error)}")
            timeout.__cause__ = error
            return timeout
        return error

    def _retry(self, delivery: Delivery, lease: KeptLease, runner: Runner, error: BaseException) -> None:
        """Nacks a message so that it is delivered again after a backoff."""
        nack, delay = Settlement(delivery, "nack", reason=describe(error)), self._own_delay(delivery, runner, error)
        default = min(1 << min(delivery.retries, 16), LONGEST_BACKOFF) * random.uniform(0.5, 1)
        if not delivery._state.legacy:
            if delay is None and not delivery._state.queue_backoff:
                delay = default
            return lease.settle(replace(nack, delay=delay), self._drain_deadline)

        def hold() -> None:  # an older cluster cannot delay a nack, so the message waits here under its lease
            self._pause(default if delay is None else delay)
            lease.settle(nack, self._drain_deadline)
            self._held.release()

        self._held.acquire()
        self._start("backoff", hold)

    def _own_delay(self, delivery: Delivery, runner: Runner, error: BaseException) -> float | None:
        """Returns the result of the backoff function, or None if there is none or it fails."""
        backoff = self._backoff
        if backoff is None:
            return None

        def seconds() -> float:
            delay = min(max(backoff(delivery, error), 0), LONGEST_DELAY)
            check_seconds("its result", delay, zero=True)
            return float(delay)

        asking = runner.start(seconds)
        asking.done.wait(BACKOFF_TIMEOUT)
        if (failure := _outcome(asking, runner, "the function is still running")) is not None:
            warn("message %s: the backoff function failed, so the default applies", delivery.id, error=failure)
        return asking.result if isinstance(asking.result, float) else None


def _outcome(running: Call, runner: Runner, if_unfinished: str) -> BaseException | None:
    """Returns the error of a call. It abandons an unfinished call along with its thread."""
    if running.done.is_set():
        return running.error
    runner.retire()
    return RuntimeError(if_unfinished)
