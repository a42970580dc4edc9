"""Keeps forks and the work of the couriers' threads apart.

A fork copies what another thread holds, such as a library's lock or a half-imported module, but not the thread that
would finish with it. The application cannot see a courier's thread, so it cannot choose a safe moment itself.
"""

import contextlib
import os
import threading
import time
from collections.abc import Iterator

from ..._process import per_process

AWAITED_FOR = 3.0  # from the start of the work; what takes longer is probably waiting for the network


class _Gate:
    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.forking_threads: set[int] = set()
        self.working_threads = 0
        self.awaited_until = 0.0


_gate = per_process(_Gate)


@contextlib.contextmanager
def between_forks() -> Iterator[None]:
    """Waits for the forks in progress, and makes new ones wait, though only for `AWAITED_FOR` seconds."""
    gate = _gate()
    with gate.changed:
        gate.changed.wait_for(lambda: not gate.forking_threads)
        gate.working_threads += 1
        gate.awaited_until = time.monotonic() + AWAITED_FOR
    try:
        yield
    finally:
        with gate.changed:
            gate.working_threads -= 1
            gate.changed.notify_all()


def _before_fork() -> None:
    gate = _gate()
    with gate.changed:
        gate.forking_threads.add(threading.get_ident())
        gate.changed.wait_for(lambda: not gate.working_threads, gate.awaited_until - time.monotonic())


def _after_fork() -> None:
    gate = _gate()
    with gate.changed:
        gate.forking_threads.discard(threading.get_ident())
        gate.changed.notify_all()


if hasattr(os, "register_at_fork"):  # Windows cannot fork
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork)  # a child has a new gate
