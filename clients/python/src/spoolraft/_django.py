"""Gives a handler's database connections the life that they have in a Django request.

Django keeps one connection per thread, and applies CONN_MAX_AGE or replaces a broken connection only around requests.
These functions do nothing unless the application has loaded Django.
"""

from __future__ import annotations

import contextlib
import importlib
import sys
from collections.abc import AsyncIterator
from typing import Any

from ._log import warn


def _db() -> Any:
    db = sys.modules.get("django.db")
    return db if db and sys.modules["django.conf"].settings.configured else None


def close_connections(*, keep_usable: bool = False) -> None:
    """Closes the connections of this thread, or only those that are broken or too old."""
    try:
        if db := _db():
            db.close_old_connections() if keep_usable else db.connections.close_all()
    except BaseException as e:
        warn("Django's database connections could not be closed", error=e)


@contextlib.asynccontextmanager
async def async_request() -> AsyncIterator[None]:
    """Gives a coroutine's queries their own thread and connection, as an ASGI request has."""
    if not _db():
        yield
        return
    asgiref = importlib.import_module("asgiref.sync")
    async with asgiref.ThreadSensitiveContext():
        try:
            yield
        finally:
            await asgiref.sync_to_async(close_connections)()
