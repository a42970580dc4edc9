"""Django workers and the manual's outbox relay, against a real PostgreSQL server."""

import contextlib
import multiprocessing
import os
import signal
import sys
from types import FrameType

import psycopg
import pytest
from conftest import Spool, recipe, until

from spoolraft import Message

DJANGO = """
import sys
import django, spoolraft
from django.conf import settings

database = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "CONN_MAX_AGE": int(sys.argv[2])}
settings.configure(DATABASES={"default": {**database, "OPTIONS": {"application_name": "worker"}}})
django.setup()
from django.db import models

class Job(models.Model):
    id = models.TextField(primary_key=True)

    class Meta:
        app_label, db_table = "shop", "job"

def plain(delivery):
    Job.objects.create(id=delivery.id)

async def coroutine(delivery):
    await Job.objects.acreate(id=delivery.id)

spoolraft.Worker(spoolraft.Client(), "q", globals()[sys.argv[1]], concurrency=4, backoff=lambda *_: 0).run()
"""
CREATE_JOBS = "CREATE TABLE job (id text PRIMARY KEY, backend int DEFAULT pg_backend_pid())"
WORKER_BACKENDS = "FROM pg_stat_activity WHERE application_name = 'worker'"


def process(spool: Spool, count: int) -> None:
    spool.client.send_batch("q", [Message("job")] * count)
    until(lambda: (stats := spool.stats())["total"] == stats["failed"])
    assert spool.messages() == []


def test_django_workers_hold_one_connection_per_slot(spool: Spool, db: psycopg.Connection) -> None:
    db.execute(CREATE_JOBS)
    with contextlib.ExitStack() as workers:
        for _ in range(3):
            workers.enter_context(spool.program(DJANGO, "plain", 600))
        until(lambda: spool.stats().get("waitingReceives") == 3)
        process(spool, 200)
        [(jobs, connections)] = db.execute("SELECT count(*), count(DISTINCT backend) FROM job")
        assert jobs == 200 and connections <= 12

        db.execute(f"SELECT pg_terminate_backend(pid) {WORKER_BACKENDS}")  # as a restart of the database would
        process(spool, 50)
        assert spool.stats()["nackedTotal"] <= connections


@pytest.mark.parametrize("handler", ["plain", "coroutine"])
def test_django_closes_a_connection_that_may_not_be_reused(spool: Spool, db: psycopg.Connection, handler: str) -> None:
    db.execute(CREATE_JOBS)
    with spool.program(DJANGO, handler, 0):
        process(spool, 10)
        until(lambda: not db.execute(f"SELECT pid {WORKER_BACKENDS}").fetchall())


TABLES, RELAY = recipe("outbox.md", "outbox.sql"), recipe("outbox.md", "relay.py")


def run_relay(lines: int) -> None:
    """Runs the relay, and kills it after that many lines of its main program."""
    reached: list[int] = []

    def trace(frame: FrameType, event: str, _: object) -> object:
        if (frame.f_code.co_filename, frame.f_code.co_name) != ("relay.py", "<module>"):
            return None
        if event == "line" and reached[-1:] != [frame.f_lineno]:  # a comprehension repeats its line
            reached.append(frame.f_lineno)
        if len(reached) > lines:
            os.kill(os.getpid(), signal.SIGKILL)
        return trace

    sys.settrace(trace)
    exec(compile(RELAY, "relay.py", "exec"), {})


def test_the_outbox_relay_survives_a_kill_at_any_line(
    spool: Spool, db: psycopg.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    def insert(count: int) -> None:
        payloads = [f"order {len(inserted) + n} für Jörg" for n in range(count)]
        db.execute("INSERT INTO outbox (payload) SELECT unnest(%s::text[])", [payloads])
        inserted.extend(payloads)

    def waiting() -> int:
        return len(db.execute("SELECT id FROM outbox").fetchall())

    for name, value in spool.variables.items():
        monkeypatch.setenv(name, value)
    db.execute(TABLES)
    spool.client.create_queue("orders", dedupWindowSeconds=3600)
    inserted: list[str] = []
    sent_but_not_deleted = False
    for lines in range(20):  # enough for two rounds of the loop
        insert(3)
        relay = multiprocessing.get_context("fork").Process(target=run_relay, args=(lines,))
        relay.start()
        relay.join()
        assert relay.exitcode == -signal.SIGKILL
        sent_but_not_deleted |= spool.stats("orders")["total"] + waiting() > len(inserted)
    assert sent_but_not_deleted

    insert(300)
    spool.fault("delay", "send_batch", when="after", delayMs=60_000, count=1)
    with spool.program(RELAY):  # this one is killed while it waits for a response
        until(spool.injected)
    with spool.program(RELAY), spool.program(RELAY):
        until(lambda: waiting() == 0)
    assert sorted(d.text for d in spool.client.receive_batch("orders", 1000)) == sorted(inserted)


def test_the_outbox_relay_sets_only_bad_rows_aside(spool: Spool, db: psycopg.Connection) -> None:
    db.execute(TABLES)
    tenants = ["acme", "Acme Corp", None, "Jörg", "", "globex"]
    db.execute("INSERT INTO outbox (payload, tenant) SELECT 'order', unnest(%s::text[])", [tenants])
    with spool.program(RELAY) as relay:  # a missing queue is not the fault of a row
        assert relay.wait(120) == 1
    assert db.execute("SELECT count(*) FROM outbox").fetchone() == (len(tenants),)

    spool.client.create_queue("orders", dedupWindowSeconds=3600)
    with spool.program(RELAY):
        until(lambda: not db.execute("SELECT id FROM outbox").fetchall())
    assert {d.tenant for d in spool.client.receive_batch("orders", 10)} == {"acme", None, "globex"}
    rejected = db.execute("SELECT tenant FROM outbox_rejected WHERE reason ILIKE '%tenant%'").fetchall()
    assert sorted(rejected) == [("",), ("Acme Corp",), ("Jörg",)]
