"""State that neither a forked child nor a process that gevent has patched may go on using.

A fork copies locks without the threads that hold them. A lock from before gevent's patches blocks every greenlet.
Gunicorn's --preload imports the application, forks and only then patches. So no module may create a lock or a
thread-local object when it is imported, or import a name that gevent replaces.
"""

import os
import threading
from collections.abc import Callable, Hashable


def process_key() -> Hashable:
    """Returns a value that changes after a fork, and when gevent replaces threads with greenlets."""
    return os.getpid(), threading.Lock


def per_process[T](create: Callable[[], T]) -> Callable[[], T]:
    """Returns a function that gives this process's own value, which it creates on first use."""
    values: dict[Hashable, T] = {}

    def get() -> T:
        key = process_key()
        if key not in values:
            values.setdefault(key, create())
        return values[key]

    return get
