"""Schedules against a real cluster."""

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
