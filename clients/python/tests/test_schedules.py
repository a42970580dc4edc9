"""Schedules against a real cluster."""

from datetime import UTC, datetime, timedelta

import pytest
from conftest import Spool, until

import spoolraft


def test_a_schedule_sends_its_message(spool: Spool) -> None:
    client = spool.client
    first, again = (client.put_schedule("poll", b"\xff", every=1, queue="q", attributes={"a": "b"}) for _ in range(2))
    assert first["changedAt"] == again["changedAt"]
    until(lambda: "lastTick" in client.get_schedule("poll"))
    client.delete_schedule("poll")
    client.delete_schedule("poll", missing_ok=True)
    delivery = client.receive("q")
    assert delivery.payload == b"\xff"
    assert sorted(delivery.attributes) == ["a", "spoolraft.schedule", "spoolraft.tick"]


def test_a_mistake_names_its_field(spool: Spool) -> None:
    with pytest.raises(spoolraft.Error, match="timeZone"):
        spool.client.put_schedule("nightly", cron="@daily", time_zone="Berlin", queue="q")
    with pytest.raises(ValueError, match="whole number"):
        spool.client.put_schedule("poll", every=0.5, queue="q")


def test_schedules_are_listed_and_paused(spool: Spool) -> None:
    client = spool.client
    client.put_schedule("monthly", {"kind": "ü"}, cron="0 0 L * *", queue="q")
    assert client.pause_schedule("monthly")["state"] == "paused"
    assert [(s["name"], s["payload"]) for s in client.list_schedules()] == [("monthly", '{"kind":"ü"}')]
    assert client.resume_schedule("monthly")["state"] == "active"


def test_schedules_are_listed_by_tenant_and_prefix(spool: Spool) -> None:
    client = spool.client
    for name, tenant in {"a-1": "acme", "a-2": "globex", "b-1": "acme"}.items():
        client.put_schedule(name, cron="@yearly", queue="q", tenant=tenant)
    assert [s["name"] for s in client.list_schedules(tenant="acme")] == ["a-1", "b-1"]
    assert [s["name"] for s in client.list_schedules(prefix="a-")] == ["a-1", "a-2"]
    with pytest.raises(ValueError, match="prefix must not be empty"):
        client.list_schedules(prefix="")
    with pytest.raises(ValueError, match="tenant"):
        client.list_schedules(tenant=None)  # type: ignore[arg-type]


def test_an_interval_counts_from_its_start(spool: Spool) -> None:
    start = datetime(2100, 1, 1, 0, 0, 7, tzinfo=UTC)
    stored = spool.client.put_schedule("s", every=60, start_at=start, end_at=start + timedelta(minutes=2), queue="q")
    assert [datetime.fromisoformat(tick) for tick in stored["nextTicks"]] == [start, start + timedelta(minutes=1)]
