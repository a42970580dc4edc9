"""Defers a send until the application's transactions have committed."""

import functools
from collections.abc import Callable

from django.db import connections


def after_commit(action: Callable[[], None]) -> None:
    """Runs an action once every database of this thread has committed, and never if one rolls back.

    With manual transaction management, Django cannot report a commit, and raises TransactionManagementError.
    """
    uncommitted = {
        db.alias
        for db in connections.all(initialized_only=True)
        if db.in_atomic_block or (db.connection is not None and not db.get_autocommit())
    }

    def committed(alias: str) -> None:
        uncommitted.discard(alias)
        if not uncommitted:
            action()

    if not uncommitted:
        action()
        return
    for alias in list(uncommitted):
        connections[alias].on_commit(functools.partial(committed, alias))
