"""The statements that every task needs. The ORM takes longer to compile them than a database does to run them."""

import functools
from collections.abc import Collection

from django.db import connections, transaction

from .places import table_in


def _table(database: str) -> str:
    return str(connections[database].ops.quote_name(table_in(database)))


def _placeholders(values: Collection[object]) -> str:
    return ", ".join(["%s"] * len(values))


@functools.cache
def _insertion(database: str, table: str, columns: tuple[str, ...]) -> str:
    quote = connections[database].ops.quote_name
    return f"INSERT INTO {quote(table)} ({', '.join(map(quote, columns))}) VALUES ({_placeholders(columns)})"


def insert(database: str, **fields: object) -> None:
    with transaction.mark_for_rollback_on_error(database), connections[database].cursor() as cursor:
        cursor.execute(_insertion(database, table_in(database), tuple(fields)), [*fields.values()])


def existing(database: str, ids: Collection[str]) -> set[str]:
    """Returns those ids that have a row. There must be at least one to look for."""
    with connections[database].cursor() as cursor:
        cursor.execute(f"SELECT id FROM {_table(database)} WHERE id IN ({_placeholders(ids)})", [*ids])
        return {task_id for (task_id,) in cursor.fetchall()}


def delete(database: str, ids: Collection[str]) -> None:
    """Deletes rows without waiting for an application's transaction, and without a deadlock with another sender.

    It locks the rows in the order of their keys, in which relays also claim them. Only PostgreSQL promises that within
    one statement. On MySQL, a statement with several keys may even scan the table, and wait for uncommitted rows.
    """
    if not ids:
        return
    connection, table = connections[database], _table(database)
    with connection.cursor() as cursor:
        if connection.vendor == "postgresql":
            in_order = f'SELECT id FROM {table} WHERE id IN ({_placeholders(ids)}) ORDER BY id COLLATE "C" FOR UPDATE'
            cursor.execute(f"DELETE FROM {table} WHERE id = ANY(ARRAY({in_order}))", [*ids])
        else:
            with transaction.atomic(database):
                cursor.executemany(f"DELETE FROM {table} WHERE id = %s", [(task_id,) for task_id in sorted(ids)])
