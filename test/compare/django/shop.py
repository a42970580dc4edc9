"""Usage: shop.py SYSTEM TASKS SECONDS

Runs transactions that each insert an order and enqueue so many tasks, with the backend's default settings. It prints
the tasks per second, and the median milliseconds of a transaction with its callbacks.
"""

import statistics
import sys
import time
from typing import Any

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction

import spoolraft

SYSTEMS = {  # the app, the backend and its table
    "spoolraft": ("spoolraft.django", "spoolraft.django.Backend", "spoolraft_outbox"),
    "django-tasks-db": ("django_tasks_db", "django_tasks_db.DatabaseBackend", "django_tasks_database_dbtaskresult"),
}
WARMUP = 0.5
PATIENCE = 30


def sql(statement: str) -> Any:
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None


def place_orders(task: Any, each: int, seconds: float) -> list[float]:
    """Returns the duration of each transaction."""
    durations, end = [], time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        with transaction.atomic():
            sql("INSERT INTO orders (note) VALUES ('a lamp')")
            for number in range(each):
                task.enqueue(number, "a note of ordinary length " * 4)
        durations.append(time.monotonic() - began)
    return durations


def await_empty_outbox() -> None:
    end = time.monotonic() + PATIENCE
    while sql("SELECT EXISTS (SELECT FROM spoolraft_outbox)"):
        if time.monotonic() > end:
            sys.exit("Tasks stay in the outbox.")
        time.sleep(0.002)


def main(system: str, each: int, seconds: float) -> None:
    app, backend, table = SYSTEMS[system]
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}
    settings.configure(INSTALLED_APPS=[app], DATABASES={"default": database}, TASKS={"default": {"BACKEND": backend}})
    django.setup()
    from django.tasks import default_task_backend
    from tasks import bill

    call_command("migrate", verbosity=0)
    sql("CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, note text)")
    sql(f"TRUNCATE orders, {table}")
    if is_ours := system == "spoolraft":
        spoolraft.Client().delete_queue("default", missing_ok=True)
        default_task_backend.create_queues()

    warmup = place_orders(bill, each, WARMUP)
    began = time.monotonic()
    durations = place_orders(bill, each, seconds)
    if is_ours:
        await_empty_outbox()
    rate = each * len(durations) / (time.monotonic() - began)

    stored = (
        spoolraft.Client().get_queue("default")["stats"]["total"] if is_ours else sql(f"SELECT count(*) FROM {table}")
    )
    if stored != each * len(warmup + durations):
        sys.exit("A task was lost or stored twice.")
    print(rate, 1000 * statistics.median(durations))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), float(sys.argv[3]))
