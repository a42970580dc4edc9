"""Finds the databases and schemas that relays read.

Routers and search paths can depend on the current request or tenant. A relay has neither, so these functions ask in a
new thread, as a relay would.
"""

import contextlib
import contextvars
import functools
import itertools
from collections.abc import Callable, Collection, Iterable
from concurrent.futures import Future
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured, SynchronousOnlyOperation
from django.db import DatabaseError, connections, router
from django.db.migrations.recorder import MigrationRecorder

from ..._threads import start_thread

TABLE = "spoolraft_outbox"
FIND_TABLES = """
    SELECT nspname, pg_table_is_visible(c.oid) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relname = %s
"""

_tables: dict[tuple[str, str], str] = {}  # by the database's alias and name, which Django's test runner changes


class MissingOutbox(ImproperlyConfigured):
    """The project has not installed the app, or has not created its table."""


def _outside_request[T](function: Callable[[], T]) -> T:
    return _in_thread(function, contextvars.Context())


def even_in_async_code[T](function: Callable[[], T]) -> T:
    """Calls a function that begins with a query. Django allows none in the thread of an event loop."""
    try:
        return function()
    except SynchronousOnlyOperation:
        return _in_thread(function, contextvars.copy_context())


def _in_thread[T](function: Callable[[], T], context: contextvars.Context) -> T:
    result: Future[T] = Future()

    def run() -> None:
        try:
            try:
                value = function()
            finally:
                connections.close_all()
            result.set_result(value)
        except BaseException as e:
            result.set_exception(e)

    start_thread("outbox", functools.partial(context.run, run))
    return result.result()


def real_databases() -> tuple[str, ...]:
    return tuple(alias for alias, db in connections.settings.items() if db["ENGINE"] != "django.db.backends.dummy")


def outbox_databases() -> list[str]:
    """Returns the aliases of the databases in which `migrate` creates the table."""
    return _migrated_among(real_databases(), tuple(map(id, router.routers)))


@functools.lru_cache(1)
def _migrated_among(aliases: tuple[str, ...], router_ids: tuple[int, ...]) -> list[str]:
    if not router_ids:
        return list(aliases)
    model = apps.get_model("spoolraft", "UnsentTask")

    def ask() -> list[str]:
        return [alias for alias in aliases if router.allow_migrate_model(alias, model)]

    try:
        return _outside_request(ask)
    except Exception:  # the router may need state that only the application's own threads have
        return ask()


def table_in(database: str) -> str:
    """Returns a name for the relays' table that does not depend on the search path."""
    connection = connections[database]
    if connection.vendor != "postgresql":
        return TABLE
    if (key := (database, connection.settings_dict["NAME"])) not in _tables:
        schemas, schema = _find_tables(connection)
        is_usual = schemas == [schema] == ["public"]  # this needs no second connection, which a pooler may lack
        if schemas and not is_usual:
            visible_here, schema = schema, _outside_request(lambda: _default_schema(database))
            if visible_here and not schema:
                raise ImproperlyConfigured(
                    f"Workers cannot find the outbox in the schema {visible_here}, so no task is enqueued. "
                    f"It must be in the default search path. {how_to_create_table(database)}"
                )
        if not schema:
            return TABLE  # the database will report that it is missing
        _tables[key] = _qualified(schema)
    return _tables[key]


def _qualified(schema: str) -> str:
    return '"{}"."{}"'.format(schema.replace('"', '""'), TABLE)


def _find_tables(connection: Any) -> tuple[list[str], str | None]:
    """Returns the schemas that have the table, and the one in which the connection finds it."""
    with connection.cursor() as logged, connection.wrap_database_errors:
        cursor = logged.cursor  # this query runs only once, which would upset an application's assertNumQueries
        cursor.execute(FIND_TABLES, [TABLE])
        found = dict(cursor.fetchall())
    return list(found), next((schema for schema, visible in found.items() if visible), None)


def _default_schema(database: str) -> str | None:
    return _find_tables(use_own_connection(database))[1]


def use_own_connection(database: str) -> Any:
    """Returns this thread's connection, and keeps it out of Django's pool, all of which the requests may hold."""
    connection = connections[database]
    options = {name: value for name, value in connection.settings_dict["OPTIONS"].items() if name != "pool"}
    connection.settings_dict = {**connection.settings_dict, "OPTIONS": options, "AUTOCOMMIT": True}
    return connection


def _has_tenants(database: str) -> bool:
    """Reports whether a database uses the engine of django-tenants."""
    return any(base.__module__.startswith("django_tenants.") for base in type(connections[database]).__mro__)


def gather_tenants_rows(database: str) -> None:
    """Moves to the relays' table the rows that are stored in the schemas of django-tenants."""
    if not _has_tenants(database):
        return
    tenants = apps.get_model(settings.TENANT_MODEL)._base_manager.using(database)
    connection, shared = connections[database], table_in(database)
    schemas = set(_find_tables(connection)[0]).intersection(tenants.values_list("schema_name", flat=True))
    with connection.cursor() as cursor:
        for table in set(map(_qualified, schemas)) - {shared}:
            cursor.execute(
                f"WITH moved AS (DELETE FROM {table} RETURNING *) "
                f"INSERT INTO {shared} TABLE moved ON CONFLICT DO NOTHING"
            )


def missing_tables(among: Collection[str] | None) -> dict[str, str]:
    """Returns the remedy for each database that lacks the table. It skips any that is down, or closed to a test."""
    remedies = {}
    for alias in outbox_databases():
        if among is not None and alias not in among:
            continue
        with contextlib.suppress(Exception):
            if TABLE not in connections[alias].introspection.table_names(include_views=True):
                applied = MigrationRecorder(connections[alias]).applied_migrations()
                was_skipped = ("spoolraft", "0001_initial") in applied
                remedies[alias] = how_to_create_table(alias) if was_skipped else how_to_migrate(alias)
    return remedies


def how_to_migrate(database: str) -> str:
    if _has_tenants(database):
        return 'Run "python manage.py migrate_schemas --shared".'
    if len(real_databases()) == 1:
        return 'Run "python manage.py migrate".'
    return (
        f'Run "python manage.py migrate spoolraft --database {database}", '
        "or exclude the app 'spoolraft' from that database in a router's allow_migrate."
    )


def how_to_create_table(database: str) -> str:
    """Django records a migration as applied even where a router has skipped it, so a plain migrate would do nothing."""
    if _has_tenants(database):
        change, migrate = "List 'spoolraft.django' in SHARED_APPS", "migrate_schemas --shared"
    else:
        change, migrate = (
            "Let your routers' allow_migrate accept the app 'spoolraft' there",
            f"migrate --database {database}",
        )
    return f'{change}. Then run "{migrate} --fake spoolraft zero" and "{migrate} --fake-initial spoolraft".'


def _see_one_table(a: str, b: str) -> bool:
    table = table_in(a)
    schema_is_unknown = connections[a].vendor == "postgresql" and table == TABLE  # until migrate creates the table
    return not schema_is_unknown and table == table_in(b)


def conflict_among(aliases: Iterable[str]) -> str | None:
    """Explains why one task cannot have a row in each of these databases, if so. One insert would await the other."""
    for a, b in itertools.combinations(aliases, 2):
        first, second = connections.settings[a], connections.settings[b]
        same_database = all(str(first[name]) == str(second[name]) for name in ("HOST", "PORT", "NAME", "USER"))
        if same_database and first["NAME"] not in ("", ":memory:") and _see_one_table(a, b):
            return (
                f"The aliases {a} and {b} reach one outbox table, and both have a transaction. "
                "Enqueue in a transaction of only one of them, and set ATOMIC_REQUESTS for at most one."
            )
    return None


def mistakes() -> list[str]:
    """Returns what Django's system check reports."""
    real, with_table = real_databases(), outbox_databases()
    if real and not with_table:
        return [f"Workers would find no outbox, not even in the database {real[0]}. {how_to_create_table(real[0])}"]
    return []


def conflict_in_requests() -> str | None:
    """Explains why a web request could not enqueue, if so. Other code still can, so the system check only warns."""
    with contextlib.suppress(DatabaseError, ImproperlyConfigured):  # a check may run before the table is usable
        return conflict_among(alias for alias in outbox_databases() if connections.settings[alias]["ATOMIC_REQUESTS"])
    return None
