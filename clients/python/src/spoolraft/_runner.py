"""Runs the application's functions where the worker can cancel or abandon them."""

import asyncio
import contextlib
import contextvars
import inspect
import os
import threading
import time
from collections.abc import Awaitable, Callable
from types import AsyncGeneratorType, GeneratorType
from typing import TypeGuard

from . import _django
from ._errors import Cancelled
from ._log import describe, warn
from ._process import per_process
from ._threads import Pool, Task, start_thread

Around = Callable[[], contextlib.ExitStack]  # enters the middleware of a call

NO_GENERATORS = "a handler must not be a generator, because its work would never be done"

_loop_lock = per_process(lambda: threading.Lock())


def is_async(function: Callable[..., object]) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(type(function).__call__)


def _is_awaitable(result: object) -> TypeGuard[Awaitable[object]]:
    """`inspect` takes longest for the usual result."""
    return result is not None and inspect.isawaitable(result)


def shared_loop() -> asyncio.AbstractEventLoop:
    """Returns an event loop that lasts as long as the process, so that all workers can share asynchronous clients."""
    with _loop_lock():
        return _running_loop()


@per_process
def _running_loop() -> asyncio.AbstractEventLoop:
    def run() -> None:
        asyncio.set_event_loop(loop)
        while not loop.is_closed():
            try:
                loop.run_forever()
            except BaseException as e:  # asyncio passes on the SystemExit or KeyboardInterrupt of any task
                warn("a task interrupted the event loop, which continues", error=e)

    loop = asyncio.new_event_loop()
    start_thread("loop", run)
    return loop


class Call(Task):
    """One call of a function and, if that returns an awaitable, of the awaitable."""

    def __init__(
        self, function: Callable[[], object], on_done: Callable[[Call], None], around: Around, runner: Runner
    ) -> None:
        super().__init__(function)
        self._report = on_done
        self.started_at = time.monotonic()
        self.result: object = None
        self.error: BaseException | None = None
        self._reason = ""
        self._runner = runner
        self._around = around
        self._context = contextvars.Context()  # one message's context variables must not reach the next
        self._task: asyncio.Task[object] | None = None
        self._cancelled = False

    def run(self) -> None:
        self.started_at = time.monotonic()
        pid = os.getpid()
        self._context.run(_django.end_request)
        self._context.run(self._call)
        if os.getpid() != pid:
            raise SystemExit  # the function forked, and this is the only thread of the child
        self._context.run(_django.end_request)

    def _call(self) -> None:
        try:
            with self._runner.caches.lend(), self._around() as entered:
                self.result = self._function()
                if _is_awaitable(self.result):
                    self._exit_after_awaiting(entered.pop_all())
        except BaseException as e:  # sys.exit is a failure too
            self._failed(e)

    def _exit_after_awaiting(self, entered: contextlib.ExitStack) -> None:
        """The task gets a copy of the context, but middleware can reset its variables only in the original."""
        rest = contextlib.ExitStack()
        rest.push(lambda *exc_info: self._context.run(entered.__exit__, *exc_info))
        self._around = lambda: rest

    def _failed(self, error: BaseException) -> None:
        self.result, self.error, self._reason = None, error, describe(error)

    def finish(self) -> None:
        result = self.result
        if _is_awaitable(result):
            try:
                return self.run_on_loop(lambda: result)
            except Exception as e:  # the loop is closed or could not be created
                self._failed(e)
        if isinstance(result, (GeneratorType, AsyncGeneratorType)):
            self._failed(TypeError(NO_GENERATORS))
        self.done = True
        self._report(self)

    @property
    def succeeded(self) -> bool:
        return self.done and self.error is None

    def run_on_loop(self, function: Callable[[], object]) -> None:
        loop = self._runner.loop
        call_soon = loop.call_soon if asyncio._get_running_loop() is loop else loop.call_soon_threadsafe
        call_soon(lambda: loop.create_task(self._await(function)), context=self._context)

    async def _await(self, function: Callable[[], object]) -> None:
        self._task = asyncio.current_task()
        try:
            async with _django.async_request():
                with self._runner.caches.lend(), self._around():
                    if self._cancelled:
                        raise Cancelled
                    self.result = function()
                    while _is_awaitable(self.result):
                        self.result = await self.result
        except BaseException as e:
            self._failed(e)
        self.finish()

    def outcome(self, if_unfinished: str) -> tuple[BaseException | None, str]:
        """Returns the error and its failure reason. It abandons an unfinished call along with its thread."""
        if self.done:
            return self.error, self._reason
        self.abandoned, error = True, RuntimeError(if_unfinished)
        return error, describe(error)

    def cancel(self) -> None:
        """Cancels the awaitable, once. A plain function cannot be interrupted."""
        first, self._cancelled = not self._cancelled, True
        if first and self._task:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._task.get_loop().call_soon_threadsafe(self._task.cancel)


class Runner:
    """Runs one worker's plain functions in threads, and its coroutines on an event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop | None) -> None:
        self._loop = loop
        self.caches = _django.Caches()
        self._threads = Pool("handler", on_exit=_django.close_connections)

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        self._loop = self._loop or shared_loop()
        return self._loop

    def start(
        self,
        function: Callable[[], object],
        on_done: Callable[[Call], None],
        around: Around = contextlib.ExitStack,
        *,
        on_loop: bool = False,
    ) -> Call:
        call = Call(function, on_done, around, self)
        if on_loop:
            call.run_on_loop(function)
        else:
            self._threads.submit(call)
        return call

    def close(self, timeout: float) -> None:
        """Waits for the threads to close their database connections."""
        self._threads.close(timeout)
