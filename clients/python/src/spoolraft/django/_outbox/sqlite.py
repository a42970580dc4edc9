"""Lets concurrent transactions on SQLite add rows to the outbox."""

from django.db import connections


def begin_transactions_as_writers() -> None:
    """Makes IMMEDIATE the default mode of transactions.

    An enqueue is a write. SQLite does not let a transaction that has read wait for another writer, and fails it at
    once. Only the first alias of each file changes, because a thread with a transaction in two would wait for itself.
    """
    files = set()
    for database in connections.settings.values():
        file = str(database["NAME"])
        if database["ENGINE"].endswith(("sqlite3", "spatialite")) and file not in files:
            files.add(file)
            database["OPTIONS"].setdefault("transaction_mode", "IMMEDIATE")
