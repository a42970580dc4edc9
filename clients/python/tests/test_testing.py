"""The fixture for applications' tests."""

import asyncio
import os
import secrets
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import conftest
import pytest
from conftest import ROOT, until

import spoolraft
from spoolraft import Delivery, Message
from spoolraft.testing import Spool


@pytest.fixture(autouse=True)
def server(binary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPOOLRAFT_BINARY", str(binary))
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "clients/python/src"))


@pytest.fixture
def own() -> Iterator[Spool]:
    with Spool() as own:
        own.client.create_queue("q", maxRetries=2, retryBackoff={"initialSeconds": 3600, "maxSeconds": 3600})
        yield own


def test_existing_clients_use_the_spool_only_during_the_test(spool: conftest.Spool) -> None:
    before = dict(os.environ)
    for _ in range(2):
        with Spool() as own:
            spool.client.create_queue("dead")
            spool.client.create_queue("q", deadLetterQueue="dead")
            spool.client.create_topic("t")
            spool.client.subscribe("t", "q")
            spool.client.publish("t", "a")
            asyncio.run(spoolraft.AsyncClient().send("q", "b"))
            assert [(m.text, m.topic) for m in own.sent("q")] == [("a", "t"), ("b", None)]
        with pytest.raises(spoolraft.Refused, match="spool_not_found"):
            own.client.get_queue("q")
    assert spool.stats()["addedTotal"] == 0
    assert dict(os.environ) == before


def test_sent_shows_every_message(own: Spool) -> None:
    own.client.send_batch("q", [Message(str(i), delay=3600, attributes={"a": "é"}, tenant="t") for i in range(120)])
    assert own.drain("q", print) == []
    assert [(m.text, m.attributes, m.tenant) for m in own.sent("q")] == [(str(i), {"a": "é"}, "t") for i in range(120)]


@pytest.mark.parametrize("style", ["plain", "coroutine", "async test"])
def test_retries_need_no_backoff(own: Spool, style: str) -> None:
    def flaky(delivery: Delivery) -> None:
        if delivery.retries < 2:
            raise ConnectionError

    async def flaky_async(delivery: Delivery) -> None:
        await asyncio.sleep(0)
        flaky(delivery)

    own.client.update_queue("q", recvRateLimit={"intervalMicros": 100_000, "burst": 1})
    own.client.send("q", "a")
    if style == "async test":
        attempts = asyncio.run(own.drain_async("q", flaky_async, twice=True))
    else:
        attempts = own.drain("q", flaky if style == "plain" else flaky_async, twice=True)
    assert [a.error is None for a in attempts] == [False, False, True, True]
    assert own.sent("q") == []


def test_an_empty_queue_is_not_awaited_for_its_rate_limit(own: Spool) -> None:
    own.client.update_queue("q", recvRateLimit={"intervalMicros": 3_600_000_000, "burst": 1})
    own.client.send("q", "a")
    assert len(own.drain("q", lambda _: None)) == 1


def test_failures(own: Spool) -> None:
    def broken(delivery: Delivery) -> None:
        raise (spoolraft.Permanent if delivery.text == "invalid" else ValueError)(f"error {delivery.retries}")

    own.client.send("q", "invalid")
    assert len(own.drain("q", broken, allow_failures=True)) == 1
    assert "error 0" in own.sent("q")[0].reason
    own.client.send("q", "a")
    with pytest.raises(ValueError, match="error 0"):
        own.drain("q", broken)
    own.client.update_queue("q", unlimitedRetries=True)
    own.client.send("q", "a")
    with pytest.raises(RuntimeError, match="100 times"):
        own.drain("q", broken)
    own.client.update_queue("q", paused=True)
    with pytest.raises(RuntimeError, match="paused"):
        own.drain("q", print)


def test_a_postponed_message_stays_and_is_no_failure(own: Spool) -> None:
    def busy(delivery: Delivery) -> None:
        raise spoolraft.NotNow(3600, "busy") if delivery.retries else ConnectionError

    own.client.send("q", "a")
    assert [type(a.error) for a in own.drain("q", busy)] == [ConnectionError, spoolraft.NotNow]
    assert [(m.state, m.retries, m.reason) for m in own.sent("q")] == [("delayed", 1, "busy")]


def test_twice_repeats_a_handler_that_settles(own: Spool) -> None:
    def forward(delivery: Delivery) -> None:
        own.client.ack_and_send(delivery, "next", Message(secrets.token_hex(), dedup_key="one"))

    own.client.create_queue("next", dedupWindowSeconds=3600)
    own.client.send_batch("q", [Message("a"), Message("duplicate")])
    assert [a.error for a in own.drain("q", forward, twice=True)] == [None] * 4
    assert (len(own.sent("q")), len(own.sent("next"))) == (0, 1)


DJANGO = """
import unittest, django
from django.conf import settings
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db"}})
django.setup()
from django.db import connection, models, transaction
from django.test import TestCase
from spoolraft.testing import Spool

class Order(models.Model):
    class Meta:
        app_label = "shop"

with connection.schema_editor() as editor:
    editor.create_model(Order)

class Test(TestCase):
    def test_handlers_see_the_transaction(self):
        for get in (Order.objects.get, Order.objects.aget):
            with Spool() as spool:
                spool.client.create_queue("q")
                with self.captureOnCommitCallbacks(execute=True):
                    order = Order.objects.create()
                    transaction.on_commit(lambda: spool.client.send("q", str(order.pk)))
                assert len(spool.drain("q", lambda delivery: get(pk=delivery.text), twice=True)) == 2
        assert Order.objects.count() == 2

assert unittest.main(exit=False).result.wasSuccessful()
assert Order.objects.count() == 0
"""


def test_django_transaction(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-B", "-c", DJANGO], cwd=tmp_path, check=True)


def test_a_killed_test_leaves_nothing(tmp_path: Path) -> None:
    source = "import os, spoolraft.testing as t; t.Spool(); assert os.listdir(); os.kill(os.getpid(), 9)"
    env = {**os.environ, "TMPDIR": str(tmp_path)}
    assert subprocess.run([sys.executable, "-B", "-c", source], cwd=tmp_path, env=env).returncode == -9
    until(lambda: not any(tmp_path.iterdir()))


def test_drain_returns_after_the_dead_letters_have_moved(own: Spool) -> None:
    own.client.create_queue("dead")
    own.client.update_queue("q", deadLetterQueue="dead")
    own.client.send_batch("q", [Message("not JSON", group="g")] * 10 + [Message({"id": 1}, group="g")])
    seen = []
    assert len(own.drain("q", lambda delivery: seen.append(delivery.data), allow_failures=True)) == 11
    assert (len(own.sent("dead")), seen) == (10, [{"id": 1}])


def test_a_message_for_later_can_be_seen_and_run(own: Spool) -> None:
    due = datetime.now(UTC).replace(microsecond=0) + timedelta(days=30)
    own.client.send("q", "reminder", deliver_at=due, priority=3)
    assert own.drain("q", lambda _: None) == []
    assert [(m.state, m.visible_at, m.priority) for m in own.sent("q")] == [("delayed", due, 3)]
    own.run_now("q")
    assert [attempt.delivery.text for attempt in own.drain("q", lambda _: None)] == ["reminder"]


def test_a_drain_stores_and_shows_results_and_progress(own: Spool) -> None:
    def count(job: Delivery) -> object:
        progress = {"done": 0}
        for progress["done"] in 1, 2:
            job.report(progress)
        return {"length": len(job.text)} if job.text else object()

    async def count_later(job: Delivery) -> object:
        return count(job)

    own.client.update_queue("q", resultRetentionSeconds=60)
    for handler in count, count_later:
        good, bad = (own.client.send("q", text) for text in ("abc", ""))
        succeeded, failed = own.drain("q", handler, allow_failures=True)
        assert (succeeded.result, succeeded.reports) == ({"length": 3}, [{"done": 1}, {"done": 2}])
        assert spoolraft.Client().wait(good).data == {"length": 3}
        assert isinstance(failed.error, spoolraft.Permanent)
        assert (own.client.status(bad).state, own.client.status(bad).progress_data) == ("failed", {"done": 2})

    built = Delivery("1-1", b"abc", "", reports=[])
    count(built)
    assert built.reports == [{"done": 1}, {"done": 2}]
