"""Topics and tenants against real clusters."""

import asyncio

import pytest
from conftest import Spool, until, working

import spoolraft
from spoolraft import AsyncClient, Delivery, Message

PAID = {"type": "paid"}


@pytest.fixture
def client(spool: Spool) -> spoolraft.Client:
    """Has the topic "t", to which "q" subscribes, and "paid" with a filter."""
    spool.client.create_queue("paid")
    spool.client.create_topic("t")
    spool.client.subscribe("t", "q")
    spool.client.subscribe("t", "paid", filter={"type": ["paid"]})
    return spool.client


def totals(spool: Spool) -> tuple[int, int]:
    return spool.stats()["total"], spool.stats("paid")["total"]


def test_a_publish_reports_its_copies(spool: Spool, client: spoolraft.Client) -> None:
    first = client.publish("t", "x", dedup_key="k", attributes=PAID)
    assert (first.duplicate, first.copies) == (False, 2)
    assert client.publish("t", "x", dedup_key="k") == spoolraft.Sent(first.id, duplicate=True)
    assert client.publish("t", "large", attributes={"a": "x" * 3000}).copies == 1
    client.unsubscribe("t", "q")
    assert client.publish("t", "unrouted").copies == 0
    assert totals(spool) == (2, 1)
    delivery = spool.receive("paid")
    assert (delivery.text, delivery.topic, delivery.publish_id) == ("x", "t", first.id)


def test_a_topic_without_subscriptions_refuses_a_publish_and_keeps_its_key(client: spoolraft.Client) -> None:
    client.create_topic("new")
    with pytest.raises(spoolraft.Refused, match="no_subscription"):
        client.publish("new", "x", dedup_key="k")
    client.subscribe("new", "q")
    assert client.publish("new", "x", dedup_key="k").copies == 1


def test_publishes_survive_lost_responses(spool: Spool, client: spoolraft.Client) -> None:
    for operation in ("publish", "publish_batch", "ack_and_send"):
        spool.fault("drop", operation, count=1)
    client.publish("t", "a", dedup_key="a", attributes=PAID)
    client.publish_batch("t", [Message("b", "b", attributes=PAID), Message("c", "c")])
    client.ack_and_publish(spool.receive("paid"), "t", Message("d"))
    assert (totals(spool), spool.injected()) == ((4, 1), 3)


def test_topic_administration(client: spoolraft.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    assert client.create_topic("t")["uid"] == client.get_topic("t")["uid"]
    assert client.update_topic("t", requireMatch=True)["settings"]["requireMatch"]
    with pytest.raises(spoolraft.Refused, match="topic_exists"):
        client.create_topic("t")
    with pytest.raises(TypeError, match="mapping"):
        client.subscribe("t", "paid", filter="")
    assert client.subscribe("t", "q", filter={"a": [1]}, filter_on="payload")["filterOn"] == "payload"
    assert [s["filter"] for s in client.get_topic("t")["subscriptions"]] == [{"type": ["paid"]}, {"a": [1]}]
    with pytest.raises(spoolraft.Refused, match="has a filter"):
        client.subscribe("t", "q", filter=None)
    changed = client.subscribe("t", "q", dead_letter_queue="paid", unordered=True, remove_filter=True)
    assert (changed["deadLetterQueue"], changed["unordered"]) == ("paid", True)
    client.create_topic("u")
    monkeypatch.setattr("spoolraft._requests.MAX_PAGE", 1)
    assert [topic["name"] for topic in client.list_topics()] == ["t", "u"]
    client.unsubscribe("u", "q", missing_ok=True)
    client.delete_topic("u")
    client.delete_topic("u", missing_ok=True)
    with pytest.raises(spoolraft.Refused, match="topic_not_found"):
        client.delete_topic("u")


def test_a_worker_sees_the_tenant_and_topic(spool: Spool, client: spoolraft.Client) -> None:
    async def publish() -> spoolraft.Sent:
        async with AsyncClient(spool.nodes, "test", spool=spool.name) as other:
            return await other.publish("t", "x", tenant="acme")

    sent = asyncio.run(publish())
    seen: list[Delivery] = []
    with working(spool, seen.append):
        until(lambda: seen)
    assert [(d.tenant, d.topic, d.publish_id) for d in seen] == [("acme", "t", sent.id)]


def test_one_tenant_is_listed_and_purged(spool: Spool) -> None:
    client = spool.client
    client.send("q", "x", tenant="a")
    client.send_batch("q", [Message("x", tenant="b")] * 2)
    assert [(t["name"], t["waiting"]) for t in client.list_tenants("q")] == [("b", 2), ("a", 1)]
    first, second = client.list_messages("q", tenant="b", state="visible")
    assert client.list_messages("q", tenant=first["tenant"], state="visible", after=first["id"]) == [second]
    for unset in ("", None):
        with pytest.raises(ValueError, match="empty"):
            client.purge_queue("q", tenant=unset)
    assert client.purge_queue("q", tenant="b") == 2
    assert [d.tenant for d in client.receive_batch("q", 10)] == ["a"]
