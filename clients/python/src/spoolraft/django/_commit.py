"""Defers a send until the application's transactions have committed."""

import functools
from collections.abc import Callable

from django.db import connections


def open_transactions() -> set[str]:
    """Returns the aliases of the databases in which this thread has a transaction."""
    return {
        db.alias
        for db in connections.all(initialized_only=True)
        if db.in_atomic_block or (db.connection is not None and not db.get_autocommit())
    }


def after_commit(action: Callable[[], None]) -> None:
    """Runs an action once every database of this thread has committed, and never if one rolls back.

    With manual transaction management, Django cannot report a commit, and raises TransactionManagementError.
    """
    uncommitted = open_transactions()

    def committed(alias: str) -> None:
        uncommitted.discard(alias)
        if not uncommitted:
            action()

    if not uncommitted:
        action()
        return
    for alias in list(uncommitted):
        connections[alias].on_commit(functools.partial(committed, alias))


def first_after_commit(action: Callable[[], None]) -> None:
    """Works like `after_commit`, but precedes the other callbacks, because Django skips those that follow a failure.

    It does nothing in a TestCase, which never commits, and which captures callbacks by their positions.
    """
    databases = [connections[alias] for alias in open_transactions()]
    if any(getattr(block, "_from_testcase", False) for db in databases for block in db.atomic_blocks):
        return
    before = [len(db.run_on_commit) for db in databases]
    after_commit(action)
    for db, count in zip(databases, before, strict=True):
        if len(db.run_on_commit) > count:  # a test may have replaced on_commit
            db.run_on_commit.insert(0, db.run_on_commit.pop())
