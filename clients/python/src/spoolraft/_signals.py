"""The signals that stop a worker, and their handling in forked children."""

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any, Protocol

from ._shutdown import Shutdown


class Stoppable(Protocol):
    """What a signal needs of a worker."""

    _shutdown: Shutdown

    def stop(self) -> None: ...


_STOP_SIGNALS = [signal.Signals[name] for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)]

# The workers that run in any thread. A child that is forked meanwhile does not inherit the handlers of a web server.
running: set[Stoppable] = set()
_replaced: dict[int, Any] = {}  # the previous handlers of the signals that a worker now handles
_forking = threading.local()  # gevent's patches do not matter, because no greenlet runs between the hooks of a fork


@contextlib.contextmanager
def handling_stop_signals(on_signal: Callable[[int], None]) -> Iterator[None]:
    """Calls `on_signal` for each stop signal. Outside the main thread, it does nothing."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    numbers: list[int] = [signal.SIGINT, signal.SIGTERM]
    hangup = getattr(signal, "SIGHUP", None)  # Windows has none
    if hangup and signal.getsignal(hangup) == signal.SIG_DFL:  # nohup ignores it, and some programs reload on it
        numbers.append(hangup)
    try:
        for number in numbers:
            _replaced[number] = signal.getsignal(number)
            signal.signal(number, lambda number, _frame: on_signal(number))
        yield
    finally:
        for number, handler in _replaced.items():
            signal.signal(number, handler or signal.SIG_DFL)
        _replaced.clear()


def _before_fork() -> None:
    """Blocks the signals, because a child would lose one that arrives before it has the default handlers."""
    _forking.numbers = numbers = set(_STOP_SIGNALS if running or _replaced else ())
    _forking.blocked = numbers - signal.pthread_sigmask(signal.SIG_BLOCK, numbers)


def _unblock() -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _forking.blocked)


def _in_child() -> None:
    """Restores the defaults. With its parent's handler, a child would ignore multiprocessing's `terminate`."""
    for number in _forking.numbers:
        if number != signal.SIGTERM and _replaced.get(number, signal.getsignal(number)) == signal.SIG_IGN:
            signal.signal(number, signal.SIG_IGN)  # as nohup or a shell's background job asks
        else:
            signal.signal(number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL)
    running.clear()
    _replaced.clear()
    _unblock()


if hasattr(os, "register_at_fork"):  # Windows cannot fork
    os.register_at_fork(before=_before_fork, after_in_parent=_unblock, after_in_child=_in_child)
