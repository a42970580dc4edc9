"""The task backend against a real server. Django's runner runs these, because its settings apply to a whole process."""

import contextlib
import copy
import functools
import importlib
import io
import json
import logging
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from signal import SIGTERM
from typing import Any
from unittest import mock

import urllib3
from asgiref.sync import async_to_sync
from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import transaction
from django.db.migrations.loader import MigrationLoader
from django.test import TestCase, TransactionTestCase, override_settings

import spoolraft
from spoolraft._transport import Request, Response, Transport
from spoolraft.django._dead_letters import DeadLetterLog
from spoolraft.django._probes import serving_probes
from spoolraft.testing import Attempt, Spool

from . import tasks
from .tasks import api, echo

exceptions, signals = (importlib.import_module(f"{settings.TASK_API}.{name}") for name in ("exceptions", "signals"))
backend = api.default_task_backend


def configured(queues: tuple[str, ...] = ("default", "mail"), **options: Any) -> override_settings:
    changed = copy.deepcopy(settings.TASKS)
    changed["default"].update(QUEUES=queues, OPTIONS={**changed["default"]["OPTIONS"], **options})
    return override_settings(TASKS=changed)


def until(done: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not done():
        assert time.monotonic() < deadline, "the awaited state did not come"
        time.sleep(0.05)


def refreshed(result: Any) -> Any:
    result.refresh()
    return result


class SpoolTest(TransactionTestCase):
    databases = frozenset({"default", "other"})

    def setUp(self) -> None:
        self.spool = Spool().__enter__()
        self.addCleanup(self.spool.__exit__)
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.addCleanup(tasks.outage.clear)

    def drain(self, queue: str = "default") -> list[Attempt]:
        return self.spool.drain(queue, backend.handle, allow_failures=True)

    def waiting(self) -> list[Any]:
        return [message.data["args"][0] for message in self.spool.sent("default")]

    def fault(self, status: int, *, processed: bool = False) -> Callable[[], object]:
        """Replaces the responses to sends, and returns the function that ends that."""
        real = Transport._exchange

        def exchange(transport: Transport, node: str, request: Request[Any], *rest: Any) -> Response:
            if "/send" not in request.path:
                return real(transport, node, request, *rest)
            if processed:
                real(transport, node, request, *rest)
            return Response(status, {"Retry-After-Ms": "100"}, b'{"message":"No."}', 0)

        patch = mock.patch.object(Transport, "_exchange", exchange)
        patch.start()
        self.addCleanup(patch.stop)
        return patch.stop

    @contextlib.contextmanager
    def logged(self, level: str = "ERROR") -> Iterator[list[str]]:
        logging.disable(logging.NOTSET)
        with self.assertLogs("spoolraft", level) as logs:
            yield logs.output
        logging.disable()

    def work(self, *arguments: str) -> None:
        with mock.patch("spoolraft._receiver.POLL_WAIT", 1):
            call_command("spoolraft_work", *arguments, stdout=io.StringIO(), stderr=io.StringIO())

    def redrive(self) -> None:
        until(lambda: self.spool.sent("tasks-dead"))
        path = f"/v1/spools/{self.spool.name}/queues/tasks-dead/jobs/redrive"
        self.spool.client._transport.call(
            Request("PUT", path, Response.json, body=b'{"action":"move","toOrigin":true}')
        )
        until(lambda: self.spool.sent("default"))

    @contextlib.contextmanager
    def worker(self, *arguments: str, exit_status: int = 0) -> Iterator[subprocess.Popen[bytes]]:
        command = [sys.executable, "-B", "-m", "django", "spoolraft_work", *arguments]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                yield process
            finally:
                process.terminate()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(120)
                process.kill()
        assert process.returncode == exit_status


class BackendTest(SpoolTest):
    def test_a_task_goes_through_its_states(self) -> None:
        result = echo.enqueue(value=("ü\ud800", 1))  # no worker has created the queues
        assert isinstance(result, api.TaskResult)
        assert refreshed(result).status == "READY"
        delivery = self.spool.client.receive("default")
        assert refreshed(result).status == "RUNNING"
        backend.handle(delivery)
        result = echo.get_result(result.id)
        assert (result.status, result.return_value, result.attempts) == ("SUCCESSFUL", ["ü\ud800", 1], 1)
        assert result.enqueued_at <= result.started_at <= result.finished_at
        assert self.spool.sent("default") == []
        [kept] = self.spool.client.list_results("default")
        assert datetime.fromisoformat(kept["expiresAt"]) - datetime.fromisoformat(kept["finishedAt"]) == timedelta(
            days=30
        )
        for unknown in "0" * 32, "", "no id":
            with self.assertRaises(exceptions.TaskResultDoesNotExist):
                backend.get_result(unknown)

    def test_a_task_is_sent_only_when_every_database_has_committed(self) -> None:
        backend.create_queues()
        with transaction.atomic():
            echo.enqueue(changed := ["committed"])
            changed.clear()
            with transaction.atomic():
                echo.enqueue("in a savepoint that is rolled back")
                transaction.set_rollback(True)
            with transaction.atomic(using="other"):
                echo.enqueue("committed in both")
            with transaction.atomic(using="other"):
                echo.enqueue("rolled back in the other")
                transaction.set_rollback(True, using="other")
            assert self.waiting() == []
        with transaction.atomic():
            async_to_sync(echo.aenqueue)("rolled back")
            transaction.set_rollback(True)
        assert self.waiting() == [["committed"], "committed in both"]

    @configured(KEEP_RESULTS=timedelta(hours=1))
    def test_only_results_expire_and_they_need_no_queue(self) -> None:
        backend.create_queues()
        queue, dead = (self.spool.client.get_queue(name)["settings"] for name in ("default", "tasks-dead"))
        assert (queue["retentionSeconds"], dead["retentionSeconds"]) == (0, 0)
        assert queue["resultRetentionSeconds"] == 3600
        with self.assertRaisesRegex(spoolraft.Refused, "queue_not_found"):
            self.spool.sent("tasks-results")

    def test_dead_letters_stay_for_30_days_if_every_queue_gets_a_retention(self) -> None:
        create = functools.partialmethod(spoolraft.Client.create_queue, retentionSeconds=4 * 24 * 3600)
        with mock.patch.object(spoolraft.Client, "create_queue", create):
            backend.create_queues()
        assert self.spool.client.get_queue("tasks-dead")["settings"]["retentionSeconds"] == 30 * 24 * 3600

    def test_dead_letters_stay_as_long_as_the_spool_allows(self) -> None:
        self.set_quotas(maxRetentionSeconds=(limit := 60 * 24 * 3600))
        backend.create_queues()
        assert self.spool.client.get_queue("tasks-dead")["settings"]["effectiveRetentionSeconds"] == limit

    def test_results_stay_as_long_as_the_spool_allows(self) -> None:
        self.set_quotas(maxRetentionSeconds=600)
        self.spool.client.create_queue("mail")
        backend.create_queues()
        for queue in "default", "mail":
            assert self.spool.client.get_queue(queue)["settings"]["resultRetentionSeconds"] == 600
        with mock.patch.object(spoolraft.Client, "update_queue", side_effect=spoolraft.Refused("No.", 403)):
            result = echo.enqueue(7)
            self.work("--max-tasks", "1")
        assert refreshed(result).return_value == 7

    def test_a_manual_transaction_is_rejected(self) -> None:
        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        with self.assertRaises(transaction.TransactionManagementError):
            echo.enqueue()

    def test_an_argument_that_is_not_json_is_rejected_before_the_commit(self) -> None:
        with transaction.atomic(), self.assertRaises(TypeError):
            echo.enqueue(object())

    def test_priorities_keep_their_order_around_the_default(self) -> None:
        bands = [(-100, -50), (-49, -10), (-9, -1), (0, 0), (1, 1), (2, 4), (5, 9), (10, 49), (50, 99), (100, 100)]
        for band in bands:
            for priority in band:
                echo.using(priority=priority).enqueue(priority)
        assert [attempt.delivery.data["args"][0] for attempt in self.drain()] == [p for b in bands[::-1] for p in b]

    def test_run_after_may_be_past_or_distant(self) -> None:
        distant = datetime.now(UTC).replace(microsecond=0) + timedelta(days=400)
        past, later = (echo.using(run_after=time).enqueue() for time in (distant - timedelta(days=500), distant))
        self.drain()
        assert (refreshed(past).status, refreshed(later).status) == ("SUCCESSFUL", "READY")
        assert self.spool.sent("default")[0].visible_at == echo.get_result(later.id).task.run_after == distant

    @override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo")
    def test_a_time_without_a_zone_is_in_the_projects(self) -> None:
        result = echo.using(run_after=datetime(datetime.now().year + 2, 1, 1, 9)).enqueue()
        assert self.spool.sent("default")[0].visible_at.hour == 0
        assert refreshed(result).enqueued_at.tzinfo is None

    def test_a_failed_task_becomes_a_dead_letter_and_can_be_redriven(self) -> None:
        tasks.outage.append(OSError("down"))
        result = tasks.fragile.enqueue()
        assert len(self.drain()) == 1
        [letter] = self.spool.sent("tasks-dead")
        assert letter.moved_from["reason"] == "OSError: down"
        assert (refreshed(result).status, result.errors[0].exception_class) == ("FAILED", OSError)
        assert "in fragile" in result.errors[0].traceback

        self.redrive()
        assert (refreshed(result).status, result.finished_at) == ("READY", None)
        self.drain()
        assert (refreshed(result).return_value, len(result.errors)) == (2, 1)
        assert "in fragile" in result.errors[0].traceback

    @configured(RETRIES=2)
    def test_retries_end_at_their_limit_or_at_a_permanent_error(self) -> None:
        for errors, status, attempts in [
            ([OSError()] * 2, "SUCCESSFUL", 3),
            ([OSError()] * 3, "FAILED", 3),
            ([spoolraft.Permanent("no")], "FAILED", 1),
        ]:
            tasks.outage[:] = errors
            result = tasks.fragile.enqueue()
            assert len(self.drain()) == attempts
            assert (refreshed(result).status, result.attempts, len(result.errors)) == (status, attempts, len(errors))

    def test_a_result_that_cannot_be_stored_fails_its_task_at_once(self) -> None:
        for task, error in (tasks.large, ValueError), (tasks.not_json, TypeError):
            result = task.enqueue()
            assert len(self.drain()) == 1
            assert (refreshed(result).status, result.errors[0].exception_class) == ("FAILED", error)

    def set_quotas(self, **quotas: int) -> None:
        body = json.dumps(quotas).encode()
        self.spool.client._transport.call(Request("PATCH", self.spool._path, Response.json, body=body))

    def test_a_full_spool_drains_and_keeps_every_result(self) -> None:
        for quota, limit in ("maxMessages", 12), ("maxDataBytes", 8000), ("maxDedupKeys", 12):
            with self.subTest(quota), Spool() as self.spool:
                backend.create_queues()
                self.set_quotas(**{quota: limit})
                results = []
                with self.assertRaisesRegex(spoolraft.Refused, "spool_full"):
                    while True:
                        results.append(echo.enqueue("x" * 500))
                assert [attempt.error for attempt in self.drain()] == [None] * len(results)
                assert {refreshed(result).return_value for result in results} == {"x" * 500}

    def test_the_worker_repeats_an_ack_that_failed_in_the_task(self) -> None:
        result = tasks.fragile.enqueue()
        with mock.patch.object(spoolraft.Client, "ack", side_effect=spoolraft.Refused("Full.", 507, "node_full")):
            self.work("--max-tasks", "1")
        assert refreshed(result).return_value == 1

    def test_a_queue_without_the_setting_gets_it_or_stops_the_worker(self) -> None:
        client = self.spool.client
        client.create_queue("default", dedupWindowSeconds=3600)
        result = echo.enqueue(7)
        assert refreshed(result).status == "READY"
        forbidden = mock.patch.object(spoolraft.Client, "update_queue", side_effect=spoolraft.Refused("No.", 403))
        for seconds in 0, 60:
            client.update_queue("default", resultRetentionSeconds=seconds, force=True)
            with forbidden, self.assertRaisesRegex(CommandError, f"=2592000 on the queue default, which has {seconds}"):
                self.work()
        backend.create_queues()
        client.update_queue("default", dedupWindowSeconds=60, force=True)  # which forgets the task's key
        self.drain()
        with configured(KEEP_RESULTS=timedelta(seconds=1)):
            backend.create_queues()
        assert client.get_queue("default")["settings"]["resultRetentionSeconds"] == 30 * 24 * 3600
        assert refreshed(result).return_value == 7

    def test_a_purge_leaves_the_results(self) -> None:
        done = echo.enqueue(1)
        self.drain()
        echo.enqueue(2)
        assert self.spool.client.purge_queue("default") == 1
        assert refreshed(done).return_value == 1

    def test_a_task_that_fails_without_a_record_is_reported(self) -> None:
        result = echo.enqueue()
        self.spool.client.fail(self.spool.client.receive("default"), reason="out of stock")
        assert (refreshed(result).status, result.errors[0].exception_class) == ("FAILED", spoolraft.Permanent)
        assert "reason: out of stock" in result.errors[0].traceback

    def test_a_task_whose_last_lease_expired_says_so_after_its_earlier_errors(self) -> None:
        client = self.spool.client
        backend.create_queues()
        client.update_queue("default", maxRetries=0, deadLetterQueue=None)
        tasks.outage.append(OSError("the disk is full"))
        result = tasks.fragile.enqueue()
        with self.assertRaises(spoolraft.Permanent):
            backend.handle(client.receive("default", lease=1))  # the worker dies before it settles the message
        until(lambda: refreshed(result).status == "FAILED")
        in_its_queue = result.errors
        client.update_queue("default", deadLetterQueue="tasks-dead")
        until(lambda: self.spool.sent("tasks-dead"))
        for errors in in_its_queue, refreshed(result).errors:
            assert [error.exception_class for error in errors] == [OSError, spoolraft.Permanent]
            assert "the lease of its last attempt expired" in errors[-1].traceback

    def test_a_task_that_says_not_now_is_postponed(self) -> None:
        tasks.outage.append(spoolraft.NotNow(3600, "the service is busy"))
        result = tasks.fragile.enqueue()
        self.work("--max-tasks", "1")
        [message] = self.spool.sent("default")
        assert (message.state, message.retries, message.reason) == ("delayed", 0, "the service is busy")
        assert (refreshed(result).status, result.errors) == ("READY", [])
        self.spool.run_now("default")
        self.drain()
        assert refreshed(result).return_value == 1

    def test_a_redriven_task_reports_its_latest_failure(self) -> None:
        client, result = self.spool.client, echo.enqueue()
        client.fail(client.receive("default"), reason="out of stock")
        self.redrive()
        client.update_queue("default", deadLetterQueue=None)
        client.fail(client.receive("default"), reason="card declined")
        assert "reason: card declined" in refreshed(result).errors[0].traceback

    def test_an_attempt_that_lost_its_lease_does_not_replace_the_result(self) -> None:
        client, result = self.spool.client, tasks.fragile.enqueue()
        stale = client.receive("default")
        client.nack(spoolraft.Delivery(stale.id, b"", stale.lease), delay=0)  # as its expiry would
        self.drain()
        with self.assertRaisesRegex(spoolraft.Refused, "stale_token"):
            backend.handle(stale)
        assert refreshed(result).return_value == 2

    def test_a_result_is_found_whenever_its_task_finishes(self) -> None:
        real = spoolraft.Client._call
        for before_request in range(3):
            result, requests = echo.enqueue(7), []

            def call(*args: Any, requests: list[None] = requests, at: int = before_request) -> Any:
                requests.append(None)
                if len(requests) == at + 1:
                    self.drain()
                return real(*args)

            with mock.patch.object(spoolraft.Client, "_call", call):
                assert refreshed(result).return_value == 7

    def test_only_a_declared_task_runs_and_a_missing_one_is_retried(self) -> None:
        backend.create_queues()
        record = {"id": "0" * 32, "args": [], "kwargs": {}, "queue": "default"}
        for payload, attempts in [
            ("text", 1),
            ([], 1),
            ({**record, "task": "os.getpid"}, 1),
            ({**record, "task": "shop.tasks.of_the_next_release"}, 11),
        ]:
            self.spool.client.send("default", payload)
            assert [bool(attempt.error) for attempt in self.drain()] == [True] * attempts

    def test_signals_report_each_step(self) -> None:
        seen = []
        for signal in signals.task_enqueued, signals.task_started, signals.task_finished:
            signal.connect(note := lambda task_result, **_: seen.append(task_result.status), weak=False)
            self.addCleanup(signal.disconnect, note)
        tasks.outage.append(OSError())
        for _ in range(2):
            tasks.fragile.enqueue()
            self.drain()
        assert seen == ["READY", "RUNNING", "FAILED", "READY", "RUNNING", "SUCCESSFUL"]

    @configured(KEEP_RESULTS=None)
    def test_results_are_not_claimed_or_stored_without_the_option(self) -> None:
        result = echo.enqueue()
        assert [attempt.error for attempt in self.drain()] == [None]
        assert not backend.supports_get_result
        with self.assertRaisesRegex(NotImplementedError, "KEEP_RESULTS"):
            result.refresh()
        assert not self.spool.client.get_queue("default")["settings"].get("resultRetentionSeconds")

    def test_the_command_runs_tasks_removes_old_results_and_keeps_settings(self) -> None:
        client = self.spool.client
        client.create_queue("default", dedupWindowSeconds=60, maxRetries=3)
        client.create_queue("tasks-results")
        client.send("tasks-results", "due")
        plain, coroutine = echo.enqueue(), tasks.double.enqueue(21)
        with self.worker("--queue", "mail", "--concurrency", "2"):
            until(lambda: refreshed(coroutine).is_finished)
            assert (coroutine.return_value, refreshed(plain).status) == (42, "READY")
            until(lambda: not self.spool.sent("tasks-results"))
        assert client.get_queue("default")["settings"]["maxRetries"] == 3

    def test_a_shutdown_cancels_a_coroutine_and_returns_its_task(self) -> None:
        result = tasks.hang.enqueue()
        with self.worker("--queue", "default", "--drain-timeout", "0"):
            until(lambda: self.spool.sent("mail"))
        assert (refreshed(result).status, result.errors) == ("READY", [])

    def test_a_timeout_cancels_a_coroutine(self) -> None:
        tasks.hang.enqueue()
        with self.worker("--queue", "default", "--timeout", "1", "--drain-timeout", "0"):
            until(lambda: any(mail.text == "the task was cancelled" for mail in self.spool.sent("mail")))

    def test_a_second_signal_ends_the_worker_and_returns_its_task(self) -> None:
        result = tasks.hang.enqueue()
        with self.worker("--queue", "default", "--drain-timeout", "3600", exit_status=-SIGTERM) as process:
            until(lambda: self.spool.sent("mail"))
            until(lambda: process.terminate() or process.poll())  # signals in quick succession count as one
        assert (refreshed(result).status, result.errors) == ("READY", [])

    def test_a_coroutine_that_exits_fails_its_task(self) -> None:
        result = tasks.query_and_exit.enqueue()
        self.drain()
        assert (refreshed(result).status, result.errors[0].exception_class) == ("FAILED", SystemExit)

    def test_mistakes_are_named(self) -> None:
        assert backend.check() == []
        for mistake, text in [
            (configured(queues=("shop.mail",)), "'shop.mail' is invalid"),
            (configured(queues=()), "must name every queue"),
            (configured(queues=("tasks-dead",)), "Choose another name"),
            (configured(RETRY=1), "'RETRY' is unknown"),
            (override_settings(TASKS={"default": {**settings.TASKS["default"], "RETRIES": 3}}), "Move it into OPTIONS"),
            (configured(RETRIES="3"), "RETRIES must be an int"),
            (configured(OUTBOX="yes"), "OUTBOX must be True or False"),
            (configured(SHARED_LOOP=1), "SHARED_LOOP must be True or False"),
            (configured(TRACING=1), "TRACING must be True or False"),
            (configured(MAX_PAYLOAD="1MiB"), "MAX_PAYLOAD must be a positive number"),
            (configured(KEEP_RESULTS=3600), "must be a positive timedelta"),
        ]:
            with mistake, self.assertRaisesRegex(CommandError, text):
                call_command("check")
        with self.assertRaisesRegex(CommandError, "QUEUES lacks other"):
            call_command("spoolraft_work", "--queue", "other")
        with configured(CLIENT={"spool": "unused"}), mock.patch.dict(os.environ, SPOOLER_API=""):
            assert backend.check() == []
            with transaction.atomic(), self.assertRaisesRegex(ImproperlyConfigured, "SPOOLER_API"):
                echo.enqueue()


class UnsentTest(SpoolTest):
    def enqueue_again(self, lines: list[str]) -> None:
        for line in lines:
            backend.enqueue_again(line.partition("enqueue_again: ")[2])

    def test_a_failed_send_logs_its_task_and_the_later_ones(self) -> None:
        with self.logged() as lines, self.assertRaises(spoolraft.Refused), transaction.atomic():
            echo.enqueue("sent")
            transaction.on_commit(lambda: self.fault(507))
            echo.enqueue("refused")
            with transaction.atomic():
                echo.enqueue("rolled back")
                transaction.set_rollback(True)
            echo.enqueue("later")
        assert len(lines) == 2
        mock.patch.stopall()
        self.enqueue_again(2 * lines)
        assert self.waiting() == ["sent", "refused", "later"]

    @mock.patch("spoolraft.django._unsent.STALLED_AFTER", 0)
    def test_tasks_are_logged_while_their_send_is_retried(self) -> None:
        end_outage = self.fault(503)
        with self.logged("WARNING") as lines, ThreadPoolExecutor() as threads, transaction.atomic():
            echo.enqueue("first")
            threads.submit(lambda: (until(lambda: lines), end_outage()))
        assert lines[0].startswith("ERROR") and '["first"]' in lines[0]
        assert "sent after all" in lines[1]

    @mock.patch("spoolraft.django._unsent.STALLED_AFTER", 0)
    def test_a_task_that_django_skips_after_another_callback_is_logged(self) -> None:
        with self.logged() as lines:
            with self.assertRaises(ZeroDivisionError), transaction.atomic():
                transaction.on_commit(lambda: 1 / 0)
                echo.enqueue("skipped")
            until(lambda: lines)
        self.enqueue_again(lines)
        assert self.waiting() == ["skipped"]

    def test_a_project_without_the_outbox_has_no_model_or_migration(self) -> None:
        assert not list(apps.get_app_config("spoolraft").get_models())
        assert "spoolraft" in MigrationLoader(None).unmigrated_apps
        with self.assertRaisesRegex(CommandError, "no outbox"):
            call_command("spoolraft_outbox")


class WorkTest(SpoolTest):
    def test_no_return_value_repeats_a_task(self) -> None:
        for keep in None, timedelta(days=1):
            for task in tasks.not_json, tasks.large, tasks.circular:
                with configured(RETRIES=3, KEEP_RESULTS=keep):
                    backend.create_queues()
                    task.enqueue()
                    assert [bool(attempt.error) for attempt in self.drain()] == [bool(keep)]

    def test_coroutines_run_concurrently(self) -> None:
        for options, blocks_loop in ({}, True), ({}, False), ({"SHARED_LOOP": True}, False):
            with configured(**options):
                results = [tasks.meet.enqueue(blocks_loop) for _ in range(2)]
                self.work("--max-tasks", "2", "--concurrency", "2")
                assert {refreshed(result).return_value for result in results} == {0, 1}

    def test_a_client_of_an_earlier_loop_is_explained(self) -> None:
        self.addCleanup(tasks.loops.clear)
        for _ in range(2):
            tasks.use_earlier_loops.enqueue()
        with self.logged("WARNING") as lines, self.assertLogs(settings.TASK_API):
            self.drain()
        assert "SHARED_LOOP" in lines[0]

    @configured(SHARED_LOOP=True)
    def test_coroutines_share_a_loop_and_query_in_their_handlers_thread(self) -> None:
        self.addCleanup(tasks.loops.clear)
        results = [tasks.loop_and_thread.enqueue() for _ in range(2)]
        self.drain()
        assert [refreshed(result).return_value for result in results] == [[1, threading.get_ident()]] * 2

    def test_max_tasks_counts_all_queues_and_cancels_nothing(self) -> None:
        results = [tasks.pause.using(queue_name=queue).enqueue() for queue in ("default", "mail") * 4]
        self.work("--max-tasks", "3", "--concurrency", "4", "--drain-timeout", "0")
        assert sorted(refreshed(result).status for result in results) == ["READY"] * 5 + ["SUCCESSFUL"] * 3
        assert not any(message.retries for queue in ("default", "mail") for message in self.spool.sent(queue))

    def test_max_tasks_is_exact_with_and_without_prefetching(self) -> None:
        for _ in range(40):
            echo.enqueue()
        with mock.patch.multiple("spoolraft._slots", HORIZON=600, START_WITHIN=600):
            self.work("--max-tasks", "5", "--no-prefetch")
            assert self.spool.client.get_queue("default")["stats"]["releasedTotal"] == 0
            self.work("--max-tasks", "10")
        assert [message.retries for message in self.spool.sent("default")] == [0] * 25

    def test_a_batch_runs_what_is_due_and_logs_each_dead_letter(self) -> None:
        client = self.spool.client
        backend.create_queues()
        client.update_queue("default", maxRetries=0)
        crashed = echo.enqueue()
        client.receive("default", lease=1)
        until(lambda: self.spool.sent("tasks-dead"))
        tasks.outage.append(OSError("ü" * 300))
        failed = tasks.fragile.enqueue()
        client.send("default", {"id": "0" * 32, "task": "shop.tasks.old", "args": [], "kwargs": {}, "queue": "default"})
        client.send("default", "text")
        later = echo.using(run_after=datetime.now(UTC) + timedelta(days=1)).enqueue()
        chained = tasks.chain.enqueue()
        with self.logged() as lines, self.assertLogs(settings.TASK_API):
            self.work("--batch")
        for name in crashed.id, failed.id, "(shop.tasks.old)", "not JSON":
            assert sum(name in line for line in lines) == 1, (name, lines)
        assert (refreshed(later).status, backend.get_result(refreshed(chained).return_value).return_value) == (
            "READY",
            2,
        )
        [letter] = (letter for letter in self.spool.sent("tasks-dead") if failed.id in letter.text)
        assert letter.text.startswith('{"task":"shop.tasks.fragile"')
        line = tasks.fragile.func.__code__.co_firstlineno + 3
        self.assertRegex(letter.moved_from["reason"], rf"^OSError: ü+ \(at shop/tasks.py:{line}\)$")

    def test_only_a_batch_that_ends_by_itself_waits_for_the_dead_letters(self) -> None:
        with mock.patch("spoolraft.django._work.DeadLetterLog") as log:
            with mock.patch("spoolraft.django._work.run_workers"):  # returns at once, as after a signal
                self.work("--batch")
            log.return_value.report_new.assert_not_called()
            self.work("--batch")
            log.return_value.report_new.assert_called_once()

    def test_a_new_worker_skips_old_dead_letters(self) -> None:
        client = self.spool.client
        backend.create_queues()
        client.update_queue("default", maxRetries=0)
        client.send_batch("tasks-dead", [spoolraft.Message("old")] * 5000)
        failed = echo.enqueue()
        client.nack(client.receive("default"))
        until(lambda: client.get_queue("default")["stats"].get("deadLetteredTotal"))
        listed, list_messages = [], client.list_messages

        def count(*args: Any, **kwargs: Any) -> list[Any]:
            listed.extend(page := list_messages(*args, **kwargs))
            return page

        with (
            self.logged() as lines,
            mock.patch("spoolraft.django._dead_letters.POLL_EVERY", 0),
            mock.patch.object(client, "list_messages", count),
        ):
            DeadLetterLog(client, ["default", "mail"]).report_new()
        assert [failed.id in line for line in lines] == [True]
        assert len(listed) < 1200  # the last batch may have the same millisecond as the delivery

    def test_a_task_runs_under_its_former_name(self) -> None:
        backend.create_queues()
        record = {"id": "0" * 32, "task": "shop.tasks.former_echo", "args": [7], "kwargs": {}, "queue": "default"}
        self.spool.client.send("default", record, group=record["id"])
        self.drain()
        assert echo.get_result(record["id"]).return_value == 7


class UncommittedTest(TestCase):
    databases = frozenset({"default", "other"})

    def test_a_task_is_sent_once_the_callbacks_of_each_database_have_run(self) -> None:
        with Spool() as spool:
            with (
                self.captureOnCommitCallbacks(using="default", execute=True),
                self.captureOnCommitCallbacks(using="other", execute=True),
            ):
                result = echo.enqueue("captured")
            echo.enqueue("never committed")
            assert len(spool.drain("default", backend.handle)) == 1
            assert refreshed(result).return_value == "captured"


class ProbesTest(SpoolTest):
    def test_each_path_asks_the_workers(self) -> None:
        with serving_probes("127.0.0.1:0", [mock.Mock(alive=lambda: True, ready=lambda: False)]) as port:
            for path, status in ("healthz", 200), ("readyz", 503), ("other", 404):
                assert urllib3.request("GET", f"http://127.0.0.1:{port}/{path}", timeout=60).status == status

    def test_an_address_needs_its_host(self) -> None:
        with self.assertRaisesMessage(CommandError, "--probes needs a free address"):
            call_command("spoolraft_work", probes="8081", batch=True, stderr=io.StringIO())
