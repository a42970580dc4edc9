"""Runs the steps of calls for asyncio: each step in a thread, and each wait on the event loop."""

import asyncio
import contextlib
import contextvars
import functools
import math
import threading
import time
from collections.abc import Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from ._steps import Steps, Wait, caller_gone
from ._threads import start_thread

MAX_THREADS = 64  # of one kind of call; further attempts wait for their turn


@dataclass
class _Returned[T]:
    """Replaces StopIteration, which a future cannot carry."""

    result: T


def _advance[T](steps: Steps[T]) -> Wait | _Returned[T]:
    try:
        return next(steps)
    except StopIteration as end:
        return _Returned(end.value)


async def run_on_loop[T](steps: Steps[T]) -> T:
    """Makes a call that only waits, and so needs no thread."""
    while not isinstance(state := _advance(steps), _Returned):
        await state.wait()
    return state.result


class ThreadForEachStep(Executor):
    """Has no limit, and does not delay the exit of the process."""

    def submit[**P, T](self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()

        def run() -> None:
            try:
                future.set_result(function(*args, **kwargs))
            except BaseException as e:
                future.set_exception(e)

        start_thread("receive", run)
        return future


class Threads:
    """The threads of one kind of call, which end once this object is unreferenced and their calls are over.

    An outage would fill the loop's default executor, on which the application's DNS lookups depend.
    """

    def __init__(self, name: str, executor: Executor | None = None) -> None:
        self._attempts = executor or ThreadPoolExecutor(MAX_THREADS, f"spoolraft-{name}")
        # These threads end the calls that were cancelled or have no time left, which must not wait behind attempts.
        self._endings = ThreadPoolExecutor(MAX_THREADS, f"spoolraft-end-{name}")

    async def run[T](
        self,
        steps: Steps[T],
        end: float,
        on_cancel: Callable[[], None] = lambda: None,
        on_unclaimed: Callable[[T], None] = lambda _: None,
    ) -> T:
        """Makes a call whose steps stop making attempts at `end`.

        A cancelled call ends in the background. If it succeeds nevertheless, `on_unclaimed` gets its result there.
        """
        gone = threading.Event()
        context = contextvars.copy_context()
        context.run(caller_gone.set, gone)
        advance = functools.partial(context.run, _advance, steps)
        try:
            while True:
                step = self._attempts.submit(advance)
                if not await _is_done_by(step, end) and step.cancel():
                    step = self._endings.submit(advance)
                await _is_done_by(step, math.inf)
                state = step.result()
                if isinstance(state, _Returned):
                    return state.result
                await state.wait()
        except asyncio.CancelledError:
            gone.set()
            on_cancel()
            step.cancel()
            step.add_done_callback(lambda last: self._in_background(lambda: _end_call(last, advance, on_unclaimed)))
            raise

    def _in_background(self, function: Callable[[], None]) -> None:
        try:
            self._endings.submit(function)
        except RuntimeError:  # the system has no threads left, or the interpreter is exiting
            function()


def _end_call[T](
    last: Future[Wait | _Returned[T]], advance: Callable[[], Wait | _Returned[T]], on_unclaimed: Callable[[T], None]
) -> None:
    """Runs the remaining steps of a cancelled call without their waits, so that it cleans up as after a timeout."""
    with contextlib.suppress(Exception):  # nobody is left to get the call's error
        state = advance() if last.cancelled() else last.result()
        while not isinstance(state, _Returned):
            state = advance()
        on_unclaimed(state.result)


async def _is_done_by(step: Future[Any], end: float) -> bool:
    """Waits for a step. Unlike with `asyncio.wrap_future`, a cancellation leaves its outcome to the caller."""
    if step.done():
        return True
    loop = asyncio.get_running_loop()
    done = asyncio.Event()

    def notify(_: object) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(done.set)

    step.add_done_callback(notify)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(end - time.monotonic() if end < math.inf else None):
            await done.wait()
    return step.done()
