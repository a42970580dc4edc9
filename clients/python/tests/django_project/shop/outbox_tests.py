"""The outbox against a real server. These tests need outbox_settings."""

import asyncio
import contextlib
import io
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any
from unittest import mock, skipIf

from asgiref.sync import async_to_sync
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import DatabaseError, connection, connections, transaction
from django.db.models.signals import post_delete, post_save
from django.test import TestCase, override_settings
from opentelemetry import trace

import spoolraft
from spoolraft import _django
from spoolraft.django._backend import GROUP_BYTES
from spoolraft.django._outbox import courier, places, sql, store
from spoolraft.django._outbox.models import rows
from spoolraft.django._outbox.relay import Relay
from spoolraft.testing import Spool

from .tasks import chain, echo
from .tests import SpoolTest, backend, configured, refreshed, until

DATABASES = ("default", "other")


def crash_after_commit() -> Any:
    return mock.patch.object(type(connections["default"]), "on_commit", lambda *_, **__: None)


def unsent() -> int:
    return sum(rows(database).count() for database in DATABASES)


def relay() -> None:
    for database in DATABASES:
        rows(database).update(due_at=0)
        Relay(backend._outbox, database).send_due()


def relay_in_thread(*_: object) -> int:
    try:
        return sum(iter(Relay(backend._outbox, "default").send_due, 0))
    finally:
        connections.close_all()


def command(*arguments: str) -> str:
    call_command(*arguments, stdout=(output := io.StringIO()))
    return output.getvalue()


class OnlyOther:
    def allow_migrate(self, database: str, app_label: str, **hints: Any) -> bool:
        return database == "other"


class Tenancy(spoolraft.Middleware):
    request = threading.local()

    @contextlib.contextmanager
    def send(self, sending: spoolraft.Sending) -> Iterator[None]:
        sending.messages = [replace(message, tenant=self.request.tenant) for message in sending.messages]
        yield


class SenderTest(SpoolTest):
    def setUp(self) -> None:
        super().setUp()
        store._rests.clear()

    def outage(self, status: int, *, processed: bool = False) -> Callable[[], object]:
        """Works like `fault`, but the first attempts soon give up."""
        self.enterContext(mock.patch.object(store, "COURIER_TRIES_FOR", 1))
        if _django.OUTBOX_ATTEMPT_FOR:
            self.enterContext(mock.patch.object(_django, "OUTBOX_ATTEMPT_FOR", 1))
        return self.fault(status, processed=processed)

    def batches(self) -> list[int]:
        """Returns a list that gets the size of each batch from now on."""
        sizes, send_batch = [], spoolraft.Client.send_batch

        def count(client: spoolraft.Client, queue: str, messages: Any, **options: Any) -> Any:
            sizes.append(len(messages))
            return send_batch(client, queue, messages, **options)

        self.enterContext(mock.patch.object(spoolraft.Client, "send_batch", count))
        return sizes


@mock.patch.object(store, "HEAD_START", 0)
class OutboxTest(SenderTest):
    """With the fixture, the thread that commits makes the first attempt."""

    def test_a_batch_ends_at_a_callback_or_a_savepoint(self) -> None:
        backend.create_queues()
        batches, seen_by_callback = self.batches(), []
        with transaction.atomic():
            for number in range(3):
                echo.enqueue(number)
            transaction.on_commit(lambda: seen_by_callback.extend(self.waiting()))
            echo.enqueue(3)
            with transaction.atomic():
                echo.enqueue("rolled back")
                transaction.set_rollback(True)
            echo.enqueue(4)
        assert (batches, seen_by_callback, self.waiting()) == ([3, 2], [0, 1, 2], [0, 1, 2, 3, 4])

    def test_the_migration_matches_the_model(self) -> None:
        assert "[X] 0001_initial" in command("showmigrations", "spoolraft")
        command("makemigrations", "--check", "--dry-run")

    def test_a_database_without_the_table_is_named_and_commits_nothing(self) -> None:
        assert checks.run_checks() == []
        command("migrate", "spoolraft", "zero", "--database", "other")
        self.addCleanup(command, "migrate", "spoolraft", "--database", "other")
        advice = "migrate spoolraft --database other"
        [warning] = checks.run_checks()
        assert advice in warning.hint
        assert checks.run_checks(databases=["default"]) == []
        with self.assertRaisesRegex(ImproperlyConfigured, advice), transaction.atomic(), transaction.atomic("other"):
            echo.enqueue()
        assert not rows("default").exists()
        command("migrate", "spoolraft", "--fake", "--database", "other")  # as if a router had skipped it
        self.addCleanup(command, "migrate", "spoolraft", "zero", "--fake", "--database", "other")
        assert "--fake spoolraft zero" in checks.run_checks()[0].hint

    def test_async_code_may_call_the_blocking_methods(self) -> None:
        async def view() -> Any:
            return refreshed(echo.enqueue("from a loop"))

        self.outage(503)
        assert (asyncio.run(view()).status, unsent()) == ("READY", 1)

    def test_a_task_keeps_its_trace(self) -> None:
        with trace.use_span(trace.NonRecordingSpan(trace.SpanContext(1, 2, is_remote=False))):
            echo.enqueue("untraced")
            with configured(TRACING=True), crash_after_commit(), transaction.atomic():
                echo.enqueue("relayed")
            with configured(TRACING=True, OUTBOX=False):
                echo.enqueue("direct")
        relay()
        untraced, *traced = self.spool.sent("default")
        assert "traceparent" not in untraced.data
        assert [message.traceparent for message in traced] == [f"00-{1:032x}-{2:016x}-00"] * 2

    def test_a_task_is_sent_at_its_commit(self) -> None:
        echo.enqueue("ü\0\ud800😀")  # no worker has created the queues
        with transaction.atomic():
            async_to_sync(echo.aenqueue)("committed")
            assert (unsent(), len(self.waiting())) == (1, 1)
        assert (unsent(), self.waiting()) == (0, ["ü\0\ud800😀", "committed"])

    def test_a_task_is_stored_only_if_all_its_transactions_commit(self) -> None:
        blocks, committed = list(itertools.product(DATABASES, [False, True])), []
        nestings = [nesting for depth in range(3) for nesting in itertools.product(blocks, repeat=depth)]
        for crash, nesting in itertools.product([False, True], nestings):
            with contextlib.ExitStack() as stack:
                if crash:
                    stack.enter_context(crash_after_commit())
                for database, rollback in nesting:
                    stack.enter_context(transaction.atomic(database))
                    stack.callback(transaction.set_rollback, rollback, database)
                echo.enqueue(name := repr((crash, nesting)))
            if not any(rollback for _, rollback in nesting):
                committed.append(name)
        relay()
        assert unsent() == 6  # of the eight that only one database committed, two were removed by their process
        for created_at, left in (time.time() - 3600, 6), (0, 0):
            for database in DATABASES:
                rows(database).update(created_at=created_at, error="")
            with self.logged() as lines:
                relay()
                assert not lines  # another relay might have been about to delete them
                relay()
                relay()
            assert (unsent(), len(lines), sorted(self.waiting())) == (left, 6, sorted(committed))
        backend.enqueue_again(lines[0].partition("enqueue_again: ")[2])
        assert len(self.waiting()) == len(committed) + 1

    def test_the_row_decides_if_django_misses_a_rollback(self) -> None:
        with transaction.atomic():
            echo.enqueue("kept")
            savepoint = connection.savepoint()
            echo.enqueue("rolled back")
            transaction.savepoint_rollback(savepoint)
        if connection.vendor == "postgresql":  # after an error, its COMMIT silently rolls back
            with transaction.atomic(), contextlib.suppress(DatabaseError), connection.cursor() as cursor:
                echo.enqueue("aborted")
                cursor.execute("SELECT 1 / 0")
        assert (unsent(), self.waiting()) == (0, ["kept"])

    @mock.patch("spoolraft.django._outbox.relay.BATCH", 2)
    def test_a_relay_does_not_pause_between_batches_of_refused_rows(self) -> None:
        with crash_after_commit(), transaction.atomic():
            for _ in range(4):
                echo.enqueue()
            rows("default").update(payload="damaged", due_at=0)
            echo.enqueue("good")
        stopped = threading.Event()
        with mock.patch.object(stopped, "wait", lambda _: stopped.set()):
            Relay(backend._outbox, "default").run(stopped)
        assert self.waiting() == ["good"]

    @mock.patch("spoolraft.django._outbox.relay.SEND_FOR", 0.1)
    def test_an_outage_costs_one_attempt_and_loses_nothing(self) -> None:
        self.outage(503)
        store._rests[backend.client].length = 3600
        with self.logged("WARNING") as lines:
            results = [echo.enqueue(number) for number in range(3)]
        relay()
        assert (len(lines), unsent(), refreshed(results[0]).status) == (1, 3, "READY")
        rows("default").filter(id=results[1].id).update(created_at=time.time() - 3600)
        with self.logged() as lines:
            Relay(backend._outbox, "default").report_oldest()
        assert f"unsent tasks: 3; the oldest is task {results[1].id} (shop.tasks.echo)" in lines[0]

    def test_an_unconfirmed_task_is_stored_once(self) -> None:
        backend.create_queues()
        end_outage = self.outage(500, processed=True)
        echo.enqueue("once")
        end_outage()
        assert (unsent(), self.waiting()) == (1, ["once"])
        relay()
        assert (unsent(), self.waiting()) == (0, ["once"])

    def test_relays_share_a_backlog(self) -> None:
        backend.create_queues()
        with crash_after_commit(), transaction.atomic():
            for number in range(250):
                echo.enqueue(number)
        with ThreadPoolExecutor(3) as threads:
            assert sum(threads.map(relay_in_thread, range(3))) == 250
        assert (unsent(), self.spool.client.get_queue("default")["stats"]["addedTotal"]) == (0, 250)

    def test_an_open_transaction_does_not_hold_up_a_relay(self) -> None:
        if connection.vendor == "sqlite":
            self.skipTest("SQLite has one writer at a time")
        with crash_after_commit(), transaction.atomic():
            for number in range(5):
                echo.enqueue(number)
        with transaction.atomic(), ThreadPoolExecutor() as threads:
            echo.enqueue("open")
            assert threads.submit(relay_in_thread).result() == 5

    def test_oversized_arguments_are_refused_before_the_commit(self) -> None:
        with transaction.atomic():
            empty = rows("default").get(id=echo.enqueue("").id)
            largest = "x" * ((1 << 20) - len(empty.payload) - GROUP_BYTES)
            echo.enqueue(largest)
            with self.assertRaisesRegex(spoolraft.Refused, "MAX_PAYLOAD"):
                echo.enqueue(largest + "x")
        assert (unsent(), len(self.waiting())) == (0, 2)

    @configured(MAX_PAYLOAD=2 << 20)
    def test_rows_that_cannot_be_sent_hold_up_no_other(self) -> None:
        backend.create_queues()
        self.spool.client.update_queue("mail", dedupWindowSeconds=0, force=True)
        with crash_after_commit(), transaction.atomic():
            bad = [echo.enqueue("x" * (1 << 20)), echo.enqueue(), echo.using(queue_name="mail").enqueue()]
            echo.enqueue("good")
        rows("default").filter(id=bad[1].id).update(payload="damaged")
        with self.logged() as lines:
            relay()
        assert (len(lines), self.waiting()) == (3, ["good"])
        assert all(result.id in "".join(lines) and result.id in command("spoolraft_outbox") for result in bad)

        assert command("spoolraft_outbox", "--discard", bad[1].id) == "damaged\n"
        with self.assertRaisesRegex(CommandError, "not found"):
            command("spoolraft_outbox", "--discard", bad[1].id)
        self.spool.client.update_queue("mail", dedupWindowSeconds=60)
        assert Relay(backend._outbox, "default").send_due() == 0
        command("spoolraft_outbox", "--retry")
        assert Relay(backend._outbox, "default").send_due() == 1

    @override_settings(DATABASE_ROUTERS=[OnlyOther()])
    def test_a_transaction_needs_the_table(self) -> None:
        with self.assertNumQueries(0):
            echo.enqueue("without a transaction")
        with transaction.atomic(), self.assertRaisesRegex(ImproperlyConfigured, "has no outbox"):
            echo.enqueue()

    def test_the_worker_sends_the_rows_of_every_database(self) -> None:
        results = []
        for database in DATABASES:
            with crash_after_commit(), transaction.atomic(database):
                results.append(echo.enqueue(database))
        self.work("--batch")
        assert tuple(refreshed(result).return_value for result in results) == DATABASES

    def test_a_relay_sends_the_rows_of_its_own_spool_and_those_without_a_spool(self) -> None:
        own = self.spool.name
        with crash_after_commit(), transaction.atomic():
            for spool in own, own.upper(), f"{own}2", f"2{own}":
                with mock.patch.object(backend.client._requests, "quoted_spool", spool):
                    echo.enqueue(spool)
            rows("default").filter(id=echo.enqueue("old").id).update(task=echo.module_path)
        rows("default").update(due_at=0)
        with self.logged() as lines:
            assert f"for spool {own}2" in command("spoolraft_outbox", "--send")
        assert (unsent(), self.waiting()) == (3, [own, "old"])
        assert "no worker sends the tasks of backend default for spool" in lines[0]

    def test_send_fails_if_a_row_remains(self) -> None:
        with crash_after_commit(), transaction.atomic():
            rows("default").filter(id=echo.enqueue().id).update(payload="damaged")
            echo.enqueue("good")
        with self.assertRaisesRegex(CommandError, "stay in the database default: 1"):
            command("spoolraft_outbox", "--send")
        assert self.waiting() == ["good"]

    def test_the_worker_sends_the_rows_of_another_alias_for_its_queues(self) -> None:
        with override_settings(TASKS={**settings.TASKS, "second": settings.TASKS["default"]}):
            with crash_after_commit(), transaction.atomic():
                result = echo.using(backend="second").enqueue("ran")
            self.work("--batch")
            assert refreshed(result).return_value == "ran"

    def test_rows_send_no_signals(self) -> None:
        def audit(**_: object) -> None:
            echo.enqueue("audit")

        for signal in post_save, post_delete:
            signal.connect(audit)
            self.addCleanup(signal.disconnect, audit)
        echo.enqueue("alone")
        assert (unsent(), self.waiting()) == (0, ["alone"])

    def test_two_transactions_in_one_database_are_refused(self) -> None:
        same = {"NAME": connections.settings["default"]["NAME"], "ATOMIC_REQUESTS": True}
        with contextlib.ExitStack() as stack:
            for database in DATABASES:
                stack.enter_context(transaction.atomic(database))
                stack.enter_context(mock.patch.dict(connections.settings[database], same))
            assert "one outbox table" in backend.check()[0].msg
            assert not backend.check()[0].is_serious()
            with self.assertRaisesRegex(ImproperlyConfigured, "one outbox table"):
                echo.enqueue()

    def test_a_table_outside_the_default_search_path_is_refused(self) -> None:
        if connection.vendor != "postgresql":
            self.skipTest("only PostgreSQL has a search path")
        cursor = connection.cursor()
        cursor.execute("CREATE SCHEMA a; ALTER TABLE spoolraft_outbox SET SCHEMA a; SET search_path = a, public")
        self.addCleanup(cursor.execute, "ALTER TABLE spoolraft_outbox SET SCHEMA public; RESET search_path")
        places._tables.clear()
        with self.assertRaisesRegex(ImproperlyConfigured, "default search path"):
            echo.enqueue()


class WithoutFixtureTest(SenderTest):
    """The first attempt works as in production, although the fixture provides the spool."""

    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch.object(_django, "OUTBOX_ATTEMPT_FOR", None))
        self.enterContext(mock.patch.multiple(store, HEAD_START=3600, COURIER_TRIES_FOR=60, REQUEST_TRIES_FOR=60))
        self.enterContext(mock.patch.object(courier, "STALLED_AFTER", 120))
        self.addCleanup(courier.await_couriers)


class ProductionTest(WithoutFixtureTest):
    def test_a_loop_over_an_open_query_can_enqueue(self) -> None:
        """On SQLite, a courier's deletion and this thread would lock each other out."""
        fields = {"backend": "another", "created_at": 0, "due_at": 0}
        rows("default").bulk_create(rows("default").model(id=str(number), **fields) for number in range(4))
        for row in rows("default").filter(backend="another").order_by("id").iterator(chunk_size=1):
            echo.enqueue(row.id)
            courier.await_couriers()
        assert (unsent(), self.waiting()) == (4, ["0", "1", "2", "3"])

    def test_send_middleware_runs_in_the_thread_of_its_request(self) -> None:
        Tenancy.request.tenant = "acme"
        with configured(CLIENT={"middleware": [Tenancy()]}):
            echo.enqueue()
        assert [message.tenant for message in self.spool.sent("default")] == ["acme"]

    def test_a_refused_task_holds_up_no_other_of_its_batch(self) -> None:
        with configured(MAX_PAYLOAD=2 << 20), self.logged("WARNING") as lines:
            with transaction.atomic():
                echo.enqueue("before")
                refused = echo.enqueue("x" * (1 << 20))
                echo.enqueue("after")
            courier.await_couriers()
        assert (self.waiting(), rows("default").get().id) == (["before", "after"], refused.id)
        assert len(lines) == 1 and refused.id in lines[0]


@skipIf(connection.vendor == "sqlite", "SQLite has no courier")
class CourierTest(WithoutFixtureTest):
    @contextlib.contextmanager
    def courier_held(self) -> Iterator[None]:
        """Holds the courier before it sends the task "first"."""
        arrived, released, send = threading.Event(), threading.Event(), store.Outbox.send

        def hold(*arguments: Any) -> Any:
            if not arrived.is_set():
                arrived.set()
                assert released.wait(120)
            return send(*arguments)

        with mock.patch.object(store.Outbox, "send", hold):
            echo.enqueue("first")
            assert arrived.wait(120)
            try:
                yield
            finally:
                released.set()
        courier.await_couriers()

    def test_a_request_pays_only_for_its_insert(self) -> None:
        backend.create_queues()
        batches = self.batches()
        with self.courier_held():
            with self.assertNumQueries(20):
                results = [echo.enqueue(number) for number in range(20)]
            assert (batches, refreshed(results[0]).status) == ([], "READY")
        assert (batches, unsent(), self.waiting()) == ([1, 20], 0, ["first", *range(20)])
        assert refreshed(results[0]).status == "READY"

    def test_a_batch_has_only_committed_tasks_and_creates_their_queues(self) -> None:
        with self.courier_held():
            with transaction.atomic():
                savepoint = connection.savepoint()
                echo.enqueue("rolled back")
                transaction.savepoint_rollback(savepoint)
                echo.using(queue_name="mail").enqueue("mail")
            with transaction.atomic("other"):
                echo.enqueue("other")
            with transaction.atomic(), transaction.atomic("other"):
                echo.enqueue("both")
        assert (unsent(), self.waiting(), len(self.spool.sent("mail"))) == (0, ["first", "other", "both"], 1)

    def test_each_task_of_a_batch_keeps_its_trace(self) -> None:
        with configured(TRACING=True), self.courier_held():
            for trace_id in 1, 2:
                with trace.use_span(trace.NonRecordingSpan(trace.SpanContext(trace_id, 2, is_remote=False))):
                    echo.enqueue()
        traces = [message.traceparent for message in self.spool.sent("default")]
        assert traces == [None, f"00-{1:032x}-{2:016x}-00", f"00-{2:032x}-{2:016x}-00"]

    def test_an_outage_keeps_no_task_in_memory(self) -> None:
        end_outage = self.outage(503)
        store._rests[backend.client].length = 3600
        batches = self.batches()
        with self.courier_held():
            echo.enqueue("second")
        echo.enqueue("third")
        courier.await_couriers()
        end_outage()
        assert (batches, unsent()) == ([1], 3)
        relay()
        assert self.waiting() == ["first", "second", "third"]

    @mock.patch.object(courier, "MAX_WEIGHT", 1)
    def test_a_full_courier_keeps_the_order(self) -> None:
        for number in range(20):
            echo.enqueue(number)
            assert unsent() <= 1
        courier.await_couriers()
        assert self.waiting() == list(range(20))

    @mock.patch.object(courier, "MAX_WEIGHT", 1)
    def test_a_request_does_not_wait_for_a_stalled_courier(self) -> None:
        with self.courier_held(), mock.patch.object(courier, "STALLED_AFTER", 0):
            echo.enqueue("second")
            assert self.waiting() == ["second"]

    def test_an_open_transaction_does_not_hold_up_the_courier(self) -> None:
        with contextlib.ExitStack() as later, self.courier_held():
            for number in range(5):
                echo.enqueue(number)
            later.enter_context(transaction.atomic())
            echo.enqueue("open")
        courier.await_couriers()
        assert (unsent(), self.waiting()) == (0, ["first", *range(5), "open"])

    def test_a_courier_and_relays_share_rows(self) -> None:
        backend.create_queues()
        ended = threading.Event()

        def compete() -> None:
            while not ended.is_set():
                relay_in_thread()

        with mock.patch.object(store, "HEAD_START", 0), ThreadPoolExecutor(2) as threads:
            relays = [threads.submit(compete) for _ in range(2)]
            try:
                for _ in range(10):
                    with transaction.atomic():
                        for number in range(50):
                            echo.enqueue(number)
                courier.await_couriers()
            finally:
                ended.set()
        assert [future.result() for future in relays] == [None, None]
        assert (unsent(), self.spool.client.get_queue("default")["stats"]["addedTotal"]) == (0, 500)

    def test_the_courier_replaces_a_broken_connection_and_closes_an_idle_one(self) -> None:
        used, existing = [], sql.existing

        def break_first(database: str, ids: Any) -> set[str]:
            connections[database].ensure_connection()
            used.append(connections[database])
            if len(used) == 1:
                connections[database].connection.close()
            return existing(database, ids)

        with mock.patch.object(sql, "existing", break_first):
            for name in "left to a relay", "sent":
                echo.enqueue(name)
                courier.await_couriers()
        assert (unsent(), self.waiting()) == (1, ["sent"])
        until(lambda: used[-1].connection is None)

    def test_a_worker_in_batch_mode_runs_the_tasks_of_its_tasks(self) -> None:
        send = store.Outbox.send

        def delay_child(outbox: store.Outbox, queue: str, *arguments: Any) -> Any:
            if queue == "mail":
                time.sleep(4)  # a worker that did not wait would retire meanwhile
            return send(outbox, queue, *arguments)

        parent = chain.enqueue()
        courier.await_couriers()
        with mock.patch.object(store.Outbox, "send", delay_child), mock.patch.object(Relay, "out_of_work", True):
            self.work("--batch")
        assert backend.get_result(refreshed(parent).return_value).status == "SUCCESSFUL"


class OneDatabaseTest(TestCase):
    def test_captured_callbacks_send_their_own_tasks_without_the_fixture(self) -> None:
        store._rests.clear()
        with Spool() as spool, mock.patch.object(_django, "OUTBOX_ATTEMPT_FOR", None):
            backend.create_queues()
            echo.enqueue("not captured")
            with mock.patch.object(store, "REQUEST_TRIES_FOR", 60), self.captureOnCommitCallbacks(execute=True):
                echo.enqueue("captured")
            assert [message.data["args"] for message in spool.sent("default")] == [["captured"]]

    def test_a_test_needs_only_the_database_that_it_uses(self) -> None:
        store._rests.clear()
        with Spool() as spool:
            with self.captureOnCommitCallbacks(execute=True):
                result = echo.enqueue("captured")
            spool.drain("default", backend.handle)
            assert refreshed(result).return_value == "captured"
