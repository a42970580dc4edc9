"""Defers a send until the application's transactions have committed."""

import functools
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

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


@dataclass
class _Together[T]:
    action: Callable[[list[T]], None]
    items: list[T]

    def __call__(self) -> None:
        self.action(self.items)


def after_commit_together[T](action: Callable[[list[T]], None], item: T) -> None:
    """Works like `after_commit`, but consecutive items of one block share a call.

    So each item still follows the application's earlier callbacks, and is dropped with its savepoint.
    """
    match [connections[alias] for alias in open_transactions()]:
        case [db] if not _is_in_testcase(db):
            savepoints, last, _ = db.run_on_commit[-1] if db.run_on_commit else (None, None, None)
            if isinstance(last, _Together) and last.action is action and savepoints == set(db.savepoint_ids):
                last.items.append(item)
            else:
                db.on_commit(_Together(action, [item]))
        case _:
            after_commit(_Together(action, [item]))


def _is_in_testcase(db: Any) -> bool:
    """A TestCase never commits, and captures callbacks by their positions."""
    return any(getattr(block, "_from_testcase", False) for block in db.atomic_blocks)


def first_after_commit(action: Callable[[], None]) -> None:
    """Works like `after_commit`, but precedes the other callbacks, because Django skips those that follow a failure.

    It does nothing in a TestCase.
    """
    databases = [connections[alias] for alias in open_transactions()]
    if any(map(_is_in_testcase, databases)):
        return
    before = [len(db.run_on_commit) for db in databases]
    after_commit(action)
    for db, count in zip(databases, before, strict=True):
        if len(db.run_on_commit) > count:  # a test may have replaced on_commit
            db.run_on_commit.insert(0, db.run_on_commit.pop())
