"""Gives a handler's database and cache connections the life that they have in a Django request.

Django keeps one connection per thread, and applies CONN_MAX_AGE or replaces a broken connection only around requests.
These functions do nothing unless the application has loaded Django.
"""

import contextlib
import importlib
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from ._log import warn

# The test fixture sets this, because it has no relay and a test expects its tasks right after their commit. The thread
# that commits then sends them itself, and tries for so many seconds.
OUTBOX_ATTEMPT_FOR: float | None = None

_NOTHING = contextlib.nullcontext()


def _loaded(name: str) -> Any:
    if not (module := sys.modules.get(name)):
        return None
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    return module if settings is not None and settings.configured else None


def close_connections() -> None:
    """Closes the database connections of this thread."""
    _with_db(lambda db: db.connections.close_all())


def end_request() -> None:
    """Empties this thread's query log, and closes its database connections that are broken or too old."""
    _with_db(lambda db: (db.reset_queries(), db.close_old_connections()))


def _with_db(action: Callable[[Any], object]) -> None:
    try:
        if db := _loaded("django.db"):
            action(db)
    except BaseException as e:
        warn("Django's database connections could not be closed", error=e)


class Caches:
    """Passes cache clients from one message to the next. Django keeps them in the context, which is new each time."""

    def __init__(self) -> None:
        self._idle: list[dict[str, object]] = []

    def lend(self) -> contextlib.AbstractContextManager[None]:
        """Gives the current context clients that no other handler is using."""
        return self._lend() if "django" in sys.modules else _NOTHING

    @contextlib.contextmanager
    def _lend(self) -> Iterator[None]:
        if self._idle:
            with contextlib.suppress(IndexError):  # another thread was faster
                for alias, client in self._idle.pop().items():
                    _caches()[alias] = client
        try:
            yield
        finally:
            caches = _caches()
            if (opened := getattr(caches, "_connections", None)) is not None:  # no public method names the open aliases
                clients = {alias: caches[alias] for alias in caches if hasattr(opened, alias)}
                for alias in clients:
                    del caches[alias]
                self._idle.append(clients)


def _caches() -> Any:
    return getattr(_loaded("django.core.cache"), "caches", None)


def async_request() -> contextlib.AbstractAsyncContextManager[None]:
    """Gives a coroutine's queries their own thread and connection, as an ASGI request has."""
    return _asgi_request() if _loaded("django.db") else _NOTHING


@contextlib.asynccontextmanager
async def _asgi_request() -> AsyncIterator[None]:
    asgiref = importlib.import_module("asgiref.sync")
    async with asgiref.ThreadSensitiveContext():
        try:
            yield
        finally:
            await asgiref.sync_to_async(close_connections)()


def with_this_connection(function: Callable[..., object]) -> Any:
    """Returns a blocking form of a coroutine function whose queries use this thread's connection, or None."""
    return importlib.import_module("asgiref.sync").async_to_sync(function) if _loaded("django.db") else None
