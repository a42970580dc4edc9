"""Delivery times, priorities, and running a message now."""

import asyncio
from collections.abc import Callable
from datetime import date, datetime, timedelta, timezone
from typing import Any

import pytest
from conftest import Scripted, Spool

import spoolraft
from spoolraft import Message

DUE = datetime.now(timezone(timedelta(hours=5, seconds=30))).replace(microsecond=250_000) + timedelta(days=400)


def test_every_kind_of_send_carries_both_options(spool: Spool) -> None:
    client, options = spool.client, {"deliver_at": DUE, "priority": 7}
    message = Message("x", **options)
    client.create_topic("t")
    client.subscribe("t", "q")
    client.create_queue("source")
    client.send_batch("source", [Message("x")] * 2)
    client.send("q", "x", **options)
    client.send("q", "x", attributes={"large": "x" * 3000}, **options)
    client.publish("t", "x", **options)
    client.send_batch("q", [message])
    client.publish_batch("t", [message])
    client.ack_and_send(spool.receive("source"), "q", message)
    client.ack_and_publish(spool.receive("source"), "t", message)
    asyncio.run(spoolraft.AsyncClient(spool.nodes, "test", spool=spool.name).send("q", "x", **options))
    listed = client.list_messages("q", handles=True)
    assert [(m["priority"], client.inspect(m["handle"]).visible_at) for m in listed] == [(7, DUE)] * 8


def test_a_higher_priority_goes_first_and_a_past_time_means_now(spool: Spool) -> None:
    spool.client.send_batch("q", [Message("bulk"), Message("urgent", priority=9, deliver_at=DUE - timedelta(days=500))])
    assert [(d.text, d.priority) for d in spool.client.receive_batch("q", 2)] == [("urgent", 9), ("bulk", 0)]


def test_a_schedule_takes_a_priority(spool: Spool) -> None:
    assert spool.client.put_schedule("poll", every=1, queue="q", priority=4)["priority"] == 4
    assert spool.receive().priority == 4
    spool.client.delete_schedule("poll")


def test_run_now_ends_a_backoff_and_keeps_the_retry_count(spool: Spool) -> None:
    sent = spool.client.send("q", "x")
    spool.client.nack(spool.receive(), delay=3600)
    [item] = spool.client.find(sent.id, handles=True)["items"]
    spool.fault("drop", "run_now", count=1)
    spool.client.run_now(item["handle"])
    assert (spool.injected(), spool.receive().retries) == (1, 1)


@pytest.mark.parametrize(
    ("options", "error", "text"),
    [
        ({"deliver_at": DUE.replace(tzinfo=None)}, ValueError, "must have a time zone"),
        ({"deliver_at": DUE.timestamp()}, TypeError, "must be a datetime with a time zone, not float"),
        ({"deliver_at": 0}, TypeError, "not int"),
        ({"deliver_at": date(2030, 1, 1)}, TypeError, "not date"),
        ({"deliver_at": DUE, "delay": 5}, ValueError, "either delay or deliver_at"),
        ({"priority": 10}, ValueError, "from 0 to 9"),
        ({"priority": -1}, ValueError, "from 0 to 9"),
        ({"priority": True}, TypeError, "not bool"),
        ({"priority": "5"}, TypeError, "not str"),
    ],
)
def test_a_mistake_is_rejected_before_any_request(
    scripted: Callable[..., Scripted], options: dict[str, Any], error: type[Exception], text: str
) -> None:
    server = scripted((201, {"Spooler-Message-Id": "1-1"}, b""))
    with pytest.raises(error, match=text):
        spoolraft.Client(server.url, "test").send("q", "x", **options)
    assert server.paths == []
