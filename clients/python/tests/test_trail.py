"""Stable ids, searches, coalescing and the cancellation of a group."""

import asyncio
import inspect
import pickle
from unittest import mock

import pytest
from conftest import Observed, Spool

import spoolraft
from spoolraft import Cancellation, Delivery, Permanent


def test_a_message_keeps_its_stable_id_and_leaves_a_trail(spool: Spool) -> None:
    client = spool.client
    client.create_queue("dead")
    client.update_queue("q", deadLetterQueue="dead")
    client.send("q", "order", dedup_key="für Müller")
    first = spool.receive()
    client.fail(first)
    letter = spool.receive("dead")
    assert (letter.stable_id, letter.first_id, letter.first_created_at) == (first.stable_id, first.id, first.created_at)
    assert [item["id"] for item in client.find(first.stable_id)["items"]] == [letter.id]

    client.ack(letter)
    async_client = spoolraft.AsyncClient(spool.nodes, "test", spool=spool.name)
    for trail in client.find(first.id), asyncio.run(async_client.find(dedup_key="für Müller")):
        assert [(item["queue"], item["ended"]) for item in trail["items"]] == [
            ("q", "dead-lettered"),
            ("dead", "acked"),
        ]
        assert trail["publishes"] == []
    with pytest.raises(ValueError, match="either"):
        client.find()


def test_a_missing_stable_id_is_an_error() -> None:
    with pytest.raises(RuntimeError, match="without a stable id"):
        getattr(Delivery("1-1", b"", "lease"), "stable_id", None)


@pytest.mark.parametrize("payload", [b"{}", b"plain text", b"\xff"])
def test_a_delivery_whose_properties_raise_can_be_mocked(payload: bytes) -> None:
    delivery = Delivery("1-1", payload, "lease")
    for double in mock.Mock(spec=delivery), mock.Mock(spec_set=delivery), mock.create_autospec(delivery):
        assert isinstance(double, Delivery)
        assert all(hasattr(double, name) for name in ("data", "text", "stable_id"))
        assert not hasattr(double, "misspelled")
    members = dict(inspect.getmembers(delivery))
    assert members["payload"] == payload
    assert "stable_id" not in members


def test_a_handler_cannot_mistake_a_payload_that_is_not_json_for_a_missing_attribute(spool: Spool) -> None:
    spool.client.send("q", "plain text")
    received = spool.receive()
    inspected = spool.client.inspect(spool.client.list_messages("q", handles=True)[0]["handle"])
    built = Delivery("1-1", b"plain text", "lease")
    for delivery in received, pickle.loads(pickle.dumps(received)), inspected, built:
        with pytest.raises(Permanent):
            getattr(delivery, "data", None)


def test_coalescing_counts_and_warns_once(spool: Spool, caplog: pytest.LogCaptureFixture) -> None:
    spool.client.create_queue("index", coalesce="throttle", deadLetterQueue="q")
    for group in "doc", "doc", None, None:
        spool.client.send("index", "edit", group=group)
    stats = spool.stats("index")
    assert (stats["replacedTotal"], stats["ungroupedTotal"]) == (1, 2)
    assert sum("group" in text for text in caplog.messages) == 1


def test_a_retried_cancellation_spares_a_later_send(spool: Spool) -> None:
    running, second, other, third = (spool.client.send("q", "x", group=group).id for group in "aaba")
    spool.receive()
    routes, later = [], []

    def send_before_the_retry(route: str) -> None:
        routes.append(route)
        if route == "discard" and routes.count(route) == 2:
            later.append(spool.client.send("q", "later", group="a").id)

    client = spool.connect(spool.nodes[:1], pool=Observed(send_before_the_retry))
    with pytest.raises(ValueError, match="group"):
        client.cancel_group("q", "")
    spool.fault("drop", "discard", count=1)
    assert client.cancel_group("q", "a") == Cancellation(cancelled=[second], running=[running], changed=[third])
    assert [message["id"] for message in client.list_messages("q", group="a")] == [running, *later]
    assert [message["id"] for message in client.list_messages("q", group="b")] == [other]


def test_a_cancellation_stays_within_its_tenant(spool: Spool) -> None:
    ids = {tenant: spool.client.send("q", "x", group="g", tenant=tenant).id for tenant in (None, "a", "b")}
    assert spool.client.cancel_group("q", "g", tenant="a").cancelled == [ids["a"]]
    assert spool.client.cancel_group("q", "g").cancelled == [ids[None]]
    assert [message["id"] for message in spool.client.list_messages("q", tenant="b", group="g")] == [ids["b"]]
