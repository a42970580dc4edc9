"""The worker: receives messages, runs a handler for each, and settles them."""

import asyncio
import functools
import inspect
import logging
import math
import operator
import signal
import time
from collections.abc import Callable

from ._async_client import AsyncClient
from ._client import Client
from ._jobs import Jobs, Options
from ._log import describe, warn
from ._messages import Delivery, check_seconds
from ._middleware import around_handler
from ._receiver import Receiver
from ._runner import NO_GENERATORS
from ._shutdown import Shutdown
from ._signals import Stoppable, handling_stop_signals, running
from ._slots import Slots
from ._steps import TICK
from ._threads import start_thread
from ._untraced import untraced

LONGEST_LEASE = 365 * 24 * 3600
SAME_STOP_WITHIN = 0.5  # timeout(1) signals the process and its group, and systemd can add SIGHUP to SIGTERM
ABORT_FOR = 3.0  # how long a second signal leaves for releasing messages


class Worker:
    """Passes each message of a queue to a handler, up to `concurrency` at a time, and renews its lease meanwhile.

    A plain handler runs in reused threads, and an `async def` handler on one lasting event loop. A handler that returns
    acks its message, one that raises Permanent fails it, and one that raises NotNow postpones it and pauses the worker.
    Any other exception nacks it: the message is retried after a backoff while it has retries left. The exception's text
    is stored as the reason. Delivery is at least once, so the handler must be idempotent. All times are in seconds.

    If the queue keeps results, the ack stores what the handler returns. That must be None or a payload, or else the
    message fails without a retry.

    `timeout` limits one call of the handler, and a call that exceeds it uses a retry. `drain_timeout` is how long
    handlers may continue at shutdown. `lease` replaces the queue's lease timeout, and the brief leases with which a
    fast worker's messages return soon after a crash. `backoff` returns the delay before a retry, given the delivery and
    the exception.

    Unless `prefetch` is false, a worker with a quick handler also leases the messages that it will start in a moment.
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
        prefetch: bool = True,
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
        self._queue = queue
        self._slots: Slots[Delivery] = Slots(operator.index(concurrency), prefetch=prefetch)
        lease = lease and min(lease, LONGEST_LEASE)
        self._options = Options(queue, handler, float(timeout or math.inf), lease, backoff)
        self._shutdown = Shutdown(float(drain_timeout))
        self._receiver = Receiver(self._client, self._options, self._slots, self._shutdown)

    def stop(self) -> None:
        """Begins a graceful shutdown. Any thread, handler or signal handler may call it."""
        self._shutdown.begin()

    def alive(self) -> bool:
        """Reports whether the worker is running, even during an outage or a shutdown. It makes no request."""
        return self in running

    def ready(self) -> bool:
        """Reports whether it is alive, is not shutting down, and reaches a ready node. Each node gets a second."""
        with untraced():
            return self.alive() and not self._shutdown.begun and self._client._transport.reaches_ready_node()

    def run(self) -> None:
        """Works until `stop` or, in the main thread, SIGINT or SIGTERM. A worker runs once.

        It then lets running handlers finish for `drain_timeout`, and releases the messages of those that do not. A
        second signal releases them at once and ends the process. If the cluster rejects receives permanently, because
        the queue is missing or the API key is invalid, it logs that error, shuts down in the same way and raises it.
        """
        run_workers(self)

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
            self._shutdown.aborted_at = time.monotonic()  # any handler that remains is about to lose its loop
        if self._shutdown.fatal is not None:
            raise self._shutdown.fatal

    async def _finished(self) -> None:
        while self in running:
            await asyncio.sleep(TICK)

    def _begin(self, loop: asyncio.AbstractEventLoop | None) -> None:
        if self in running:
            raise RuntimeError("the worker is already running; raise its concurrency or create another")
        around = functools.partial(around_handler, self._client._middleware, self._queue)
        jobs = Jobs(
            self._client, self._options, self._slots, self._shutdown, loop, self._fail, around, self._receiver.refill
        )

        @untraced()
        def receive() -> None:
            try:
                self._receiver.run(jobs)
            except BaseException as e:
                self._fail(e)
            finally:
                jobs.receiving = False

        def work() -> None:
            try:
                jobs.run(receive)
                with untraced():
                    self._receiver.abandon()  # a refill may have outlasted the polls
            except BaseException as e:
                self._fail(e)
            finally:
                running.discard(self)

        running.add(self)
        try:
            start_thread("jobs", work)
        except RuntimeError as e:  # the system has no threads left
            running.discard(self)
            self._fail(e)

    def _fail(self, error: BaseException) -> None:
        """Logs the error now, because the application may not look at the result of a task or thread for long."""
        self.stop()
        if self._shutdown.fatal is None:
            self._shutdown.fatal = error
            warn(
                "queue %s: the worker cannot continue and stops: %s", self._queue, describe(error), level=logging.ERROR
            )


def run_workers(*workers: Worker) -> None:
    """Runs several workers as `Worker.run` runs one. If one cannot continue, all shut down and its error is raised.

    A signal also shuts down the workers that run elsewhere in the process, and the call waits for them too.
    """
    awaited: set[Stoppable] = set()
    signalled_at, aborted_at, second_signal = math.inf, math.inf, 0

    def on_signal(number: int) -> None:
        nonlocal awaited, signalled_at, aborted_at, second_signal
        now = time.monotonic()
        if now > signalled_at + SAME_STOP_WITHIN and not second_signal:
            second_signal, aborted_at = number, now
        signalled_at = min(signalled_at, now)
        awaited = awaited | running
        for worker in (*workers, *awaited):
            worker.stop()
            worker._shutdown.aborted_at = min(worker._shutdown.aborted_at, aborted_at)

    def stop() -> None:
        for worker in workers:
            worker.stop()

    with handling_stop_signals(on_signal):
        try:
            for worker in workers:
                worker._begin(None)
            while not running.isdisjoint((*workers, *awaited)) and time.monotonic() < aborted_at + ABORT_FOR:
                if any(worker._shutdown.fatal is not None for worker in workers):
                    stop()
                time.sleep(TICK)
        finally:
            stop()  # another signal handler may have raised an exception
    if second_signal:
        signal.signal(second_signal, signal.SIG_DFL)
        signal.raise_signal(second_signal)
    for worker in workers:
        if worker._shutdown.fatal is not None:
            raise worker._shutdown.fatal
