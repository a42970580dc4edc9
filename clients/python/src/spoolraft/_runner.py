"""Runs the application's functions where the worker can cancel or abandon them."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import os
import queue
import threading
from collections.abc import Awaitable, Callable

from . import _django
from ._errors import Cancelled
from ._log import warn

NO_GENERATORS = "a handler must not be a generator, because its work would never be done"

# Both are keyed by process id, because a forked child has none of its parent's threads.
_loops: dict[int, asyncio.AbstractEventLoop] = {}
_loop_locks: dict[int, threading.Lock] = {}


def start_thread(name: str, target: Callable[[], None]) -> threading.Thread:
    """Starts a daemon thread, so that an abandoned handler or request cannot keep the process alive."""
    thread = threading.Thread(target=target, name=f"spoolraft-{name}", daemon=True)
    thread.start()
    return thread


def _shared_loop() -> asyncio.AbstractEventLoop:
    """Returns an event loop that lasts as long as the process, so that all workers can share asynchronous clients."""

    def run() -> None:
        asyncio.set_event_loop(loop)
        while not loop.is_closed():
            try:
                loop.run_forever()
            except BaseException as e:  # asyncio passes on the SystemExit or KeyboardInterrupt of any task
                warn("a task interrupted the event loop, which continues", error=e)

    pid = os.getpid()
    with _loop_locks.setdefault(pid, threading.Lock()):
        if pid not in _loops:
            loop = asyncio.new_event_loop()
            start_thread("loop", run)
            _loops[pid] = loop
        return _loops[pid]


class Call:
    """One call of a function and, if that returns an awaitable, of the awaitable."""

    def __init__(self, function: Callable[[], object], loop: asyncio.AbstractEventLoop | None) -> None:
        self.done = threading.Event()
        self.result: object = None
        self.error: BaseException | None = None
        self._function = function
        self._loop = loop
        self._task: asyncio.Task[object] | None = None
        self._cancelled = False

    def run(self) -> None:
        pid = os.getpid()
        _django.close_connections(keep_usable=True)
        try:
            self.result = self._function()
        except BaseException as e:  # sys.exit is a failure too
            self.error = e
        if os.getpid() != pid:
            raise SystemExit  # the function forked, and this is the only thread of the child
        _django.close_connections(keep_usable=True)
        if not inspect.isawaitable(self.result):
            return self._finish()
        try:
            asyncio.run_coroutine_threadsafe(self._await(self.result), self._loop or _shared_loop())
        except Exception as e:  # the loop is closed or could not be created
            self.error = e
            self._finish()

    async def _await(self, awaitable: Awaitable[object]) -> None:
        self._task = asyncio.current_task()
        try:
            if self._cancelled:
                raise Cancelled
            async with _django.async_request():
                self.result = await awaitable
                while inspect.isawaitable(self.result):
                    self.result = await self.result
        except BaseException as e:
            self.error = e
        self._finish()

    def _finish(self) -> None:
        if inspect.isgenerator(self.result) or inspect.isasyncgen(self.result):
            self.error = TypeError(NO_GENERATORS)
        self.done.set()

    def cancel(self) -> None:
        """Cancels the awaitable, once. A plain function cannot be interrupted."""
        first, self._cancelled = not self._cancelled, True
        if first and self._task and not self._task.get_loop().is_closed():
            self._task.get_loop().call_soon_threadsafe(self._task.cancel)


class Runner:
    """Makes one call at a time in a lasting thread, so that thread-local resources such as connections are reused."""

    def __init__(self, loop: asyncio.AbstractEventLoop | None) -> None:
        self._loop = loop
        self._calls: queue.SimpleQueue[Call | None] = queue.SimpleQueue()
        self._thread: threading.Thread | None = None

    def start(self, function: Callable[[], object]) -> Call:
        calls, call = self._calls, Call(function, self._loop)
        self._thread = self._thread or start_thread("handler", lambda: _serve(calls))
        calls.put(call)
        return call

    def retire(self) -> threading.Thread | None:
        """Returns the thread, which ends after its current call. The next call gets a new one."""
        self._calls.put(None)
        thread, self._thread, self._calls = self._thread, None, queue.SimpleQueue()
        return thread


def _serve(calls: queue.SimpleQueue[Call | None]) -> None:
    while call := calls.get():
        contextvars.Context().run(call.run)  # one message's context variables must not reach the next
        del call  # an idle thread must not keep a payload in memory
    _django.close_connections()
