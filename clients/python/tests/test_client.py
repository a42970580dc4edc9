"""The client against real clusters."""

import hashlib
import multiprocessing
import os
import socket
import threading
from collections import Counter

import pytest
import urllib3
from conftest import Spool, until

import spoolraft
from spoolraft import Message, Settlement

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


def drain(spool: Spool) -> list[bytes]:
    payloads = []
    while deliveries := spool.client.receive_batch("q", 1000, wait=0, per_group=1000):
        payloads += [d.payload for d in deliveries]
        spool.client.settle_batch(Settlement(d) for d in deliveries)
    return payloads


@pytest.mark.parametrize("payload", [b"", b"\x00\xff\n", "é\r\n\U0001f4a1"])
def test_a_message_is_stored_once_and_unchanged(spool: Spool, payload: bytes | str) -> None:
    client = spool.client
    first = client.send("q", payload, dedup_key=" order-1 ", traceparent=TRACE)
    assert not first.duplicate
    assert client.send_batch("q", [Message("other", " order-1 ")]) == [spoolraft.Sent(first.id, duplicate=True)]
    delivery = spool.receive()
    assert (delivery.id, delivery.payload, delivery.traceparent) == (first.id, Message(payload).body, TRACE)
    client.renew(delivery)
    client.ack(delivery)
    assert client.receive("q", wait=0) is None


def test_every_settlement(spool: Spool) -> None:
    client = spool.client
    client.send_batch(
        "q", [Message("a"), Message("b"), Message("c"), Message("d"), Message("e"), Message("f", delay=600)]
    )
    a, b, c, d, e = client.receive_batch("q", 10)
    client.nack(a, reason="100% broken + é\n" * 100)
    client.release(b, delay=599.5)
    client.fail(c, reason="invalid")
    client.discard(d)
    client.settle_batch([Settlement(e, "fail", reason="\ud800 batch")])
    listed = spool.messages()
    states = [(m["state"], m["retries"]) for m in listed]
    assert states == [("visible", 1), ("delayed", 0), ("failed", 0), ("failed", 0), ("delayed", 0)]
    reasons = [("100% broken + é\n" * 100).encode()[:256].decode(), None, "invalid", "? batch", None]
    assert [m.get("reason") for m in listed] == reasons


def test_keyed_sends_survive_faults(spool: Spool) -> None:
    for operation in ("send", "send_batch"):
        for fault in ("drop", "cut", "reset", "500", "502"):
            spool.fault(fault, operation, count=1)
    keys = [f"order-{n}" for n in range(2100)]
    assert spool.client.send("q", keys[0], dedup_key=keys[0]).duplicate
    sent = spool.client.send_batch("q", (Message(key, key) for key in keys))
    assert len({s.id for s in sent}) == len(keys)
    assert spool.injected() == 10
    assert Counter(drain(spool)) == Counter(key.encode() for key in keys)


def test_the_first_response_of_a_client_may_be_cut(spool: Spool) -> None:
    spool.fault("cut", "send", count=1)
    assert spool.connect().send("q", "order", dedup_key="order").duplicate
    assert spool.injected() == 1


def test_a_send_without_a_key_is_stored_once(spool: Spool) -> None:
    spool.fault("drop", "send", count=1)
    spool.fault("drop", "send_batch", count=1)
    assert not spool.client.send("q", "single").duplicate
    results = spool.client.send_batch("q", [Message("plain"), Message("keyed", "key")])
    assert [result.duplicate for result in results] == [False, True]
    assert drain(spool) == [b"single", b"plain", b"keyed"]


def test_failover_from_a_closed_port_and_a_silent_node(spool: Spool) -> None:
    with socket.socket() as closed, socket.create_server(("127.0.0.1", 0)) as silent:
        closed.bind(("127.0.0.1", 0))
        refusing, hanging = (f"http://127.0.0.1:{s.getsockname()[1]}" for s in (closed, silent))
        spool.connect([refusing, *spool.nodes], in_order=True).send("q", "plain")
        spool.connect([hanging, *spool.nodes], in_order=True, timeout=1).send("q", "keyed", dedup_key="key")
        with pytest.raises(spoolraft.Unavailable):
            spool.connect([refusing], retry_for=0.2).send("q", "never")
    assert drain(spool) == [b"plain", b"keyed"]


def test_lost_responses_of_receives_and_settlements(spool: Spool) -> None:
    client = spool.client
    client.create_queue("bills")
    client.send_batch("q", [Message("a"), Message("b"), Message("c")])
    spool.fault("drop", "receives", firstOfKey=1)
    spool.fault("drop", "settlements", firstOfKey=1)
    a, b, c = client.receive_batch("q", 3)
    client.ack(a)
    client.settle_batch([Settlement(b)])
    client.ack_and_send(c, "bills", Message("bill"))
    assert spool.injected() == 4
    assert (spool.stats()["total"], spool.stats("bills")["total"]) == (0, 1)


def test_a_stale_lease_says_what_is_known(spool: Spool) -> None:
    spool.client.send("q", "a")
    delivery = spool.receive()
    spool.client.release(delivery)
    spool.fault("500", "ack", when="before", count=1)
    # Only a receipt can prove that the attempt with the lost response did nothing.
    with pytest.raises(spoolraft.Refused) as failure:
        spool.client.ack(delivery)
    assert failure.value.kind == "stale_token"


@pytest.mark.parametrize("size", [1, 5000])
def test_attributes_groups_and_dead_letters(spool: Spool, size: int) -> None:
    client, attributes = spool.client, {"ténant": "\x7f\U0001f4a1" * size}
    client.create_queue("dead")
    assert client.update_queue("q", deadLetterQueue="dead")["settings"]["deadLetterQueue"] == "dead"
    sent = client.send("q", "first", attributes=attributes, group="customer-7")
    client.send("q", "second", group="customer-7")
    [first] = client.receive_batch("q", 10, lease=30)
    client.nack(first, reason="busy", delay=0)
    again = spool.receive()
    assert (again.text, again.retries, again.reason, again.attributes) == ("first", 1, "busy", attributes)
    client.fail(again, reason="invalid")
    dead = spool.receive("dead")
    assert dead.moved_from is not None and dead.created_at is not None
    assert (dead.group, dead.moved_from["id"], dead.moved_from["reason"]) == ("customer-7", sent.id, "invalid")
    assert spool.receive().text == "second"
    assert "deadLetterQueue" not in client.update_queue("q", deadLetterQueue=None)["settings"]


def test_a_failed_group_stops_no_other_tenant(spool: Spool) -> None:
    messages = [Message(b"x" * (2 << 20), group="g", tenant="a"), *[Message("other")] * 1000]
    messages += [Message(f"of {tenant}", group="g", tenant=tenant) for tenant in ("a", "b", None)]
    with pytest.raises(spoolraft.BatchError):
        spool.client.send_batch("q", messages)
    assert Counter(drain(spool)) == {b"other": 1000, b"of b": 1, b"of None": 1}


def test_the_stored_messages_of_a_group_form_a_prefix(spool: Spool) -> None:
    messages = [Message("first", group="g"), Message(b"x" * (2 << 20), group="g"), Message("third", group="g")]
    messages += [Message("other")] * 1000 + [Message("in the next request", group="g")]
    with pytest.raises(spoolraft.BatchError) as failure:
        spool.client.send_batch("q", messages)
    kinds = [result.kind for result in failure.value.results if isinstance(result, spoolraft.Error)]
    assert kinds == ["payload_too_large", "predecessor_failed", "predecessor_failed"]
    assert Counter(drain(spool)) == {b"first": 1, b"other": 1000}


def test_a_rejection_has_a_kind_and_details(spool: Spool) -> None:
    with pytest.raises(spoolraft.Refused) as failure:
        spool.client.send("missing", "a")
    assert (failure.value.status, failure.value.kind) == (404, "queue_not_found")
    assert failure.value.details == {"queue": "missing"}


def test_a_forked_process_uses_its_own_connections(spool: Spool) -> None:
    def send_all(name: str) -> bool:
        return all(not spool.client.send("q", name, dedup_key=f"{name}-{n}").duplicate for n in range(20))

    child = os.fork()
    if child == 0:
        ok = False
        try:
            ok = send_all("child")
        finally:
            os._exit(0 if ok else 1)
    assert send_all("parent")
    assert os.waitpid(child, 0)[1] == 0
    until(lambda: spool.stats()["total"] == 40)


def test_a_fork_survives_a_lock_that_another_thread_holds(spool: Spool) -> None:
    pool, locked, forked = urllib3.PoolManager(), threading.Event(), threading.Event()
    client = spool.connect(pool=pool)

    def hold() -> None:
        with pool.pools.lock:
            locked.set()
            forked.wait()

    threading.Thread(target=hold).start()
    locked.wait()
    child = multiprocessing.get_context("fork").Process(target=client.send, args=("q", "child"), daemon=True)
    child.start()
    forked.set()
    child.join(120)
    assert (child.exitcode, spool.stats()["total"]) == (0, 1)


@pytest.mark.parametrize("key", ["Bestellung für Jörg", "k" * 257])
def test_any_text_is_a_deduplication_key(spool: Spool, key: str) -> None:
    first = spool.client.send("q", "a", dedup_key=key)
    again, other = spool.client.send_batch("q", [Message("a", key), Message("b", key + "2")])
    assert (again, other.duplicate) == (spoolraft.Sent(first.id, duplicate=True), False)
    headers = {"Authorization": "Bearer test", "Spooler-Dedup-Hash": hashlib.sha256(key.encode()).hexdigest()[:32]}
    url = f"{spool.nodes[0]}/v1/spools/{spool.name}/queues/q/send"
    assert urllib3.request("POST", url, headers=headers, timeout=60).status == 200  # as the CLI sends it


def test_a_program_can_start_twice_and_clean_up(spool: Spool) -> None:
    with spool.connect() as client:
        for retries in (1, 2):
            assert client.create_queue("new", exist_ok=True, maxRetries=retries)["settings"]["maxRetries"] == retries
        assert client.create_queue("new", exist_ok=True)["settings"]["maxRetries"] == 2
        with pytest.raises(spoolraft.Refused, match=r"expires the messages older than 1h.*update_queue"):
            client.create_queue("new", exist_ok=True, retentionSeconds=3600)
        assert client.get_queue("new")["settings"]["retentionSeconds"] == 0
        with pytest.raises(spoolraft.Refused, match="exist_ok"):
            client.create_queue("new")
        client.send_batch("new", [Message("a")] * 3000)
        spool.receive("new")
        assert (client.purge_queue("new"), spool.stats("new")["total"]) == (3000, 0)
        client.delete_queue("new")
        client.delete_queue("new", missing_ok=True)
        with pytest.raises(spoolraft.Refused, match="queue_not_found"):
            client.delete_queue("new")


def test_the_timeout_of_a_call_limits_attempts_and_retries(spool: Spool) -> None:
    client = spool.connect(timeout=600, retry_for=600)
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(spoolraft.Error):
        hanging = spool.connect([f"http://127.0.0.1:{silent.getsockname()[1]}"], timeout=600, retry_for=600)
        hanging.send("q", "a", dedup_key="key", timeout=0.5)
    spool.fault("503", "send_batch")
    with pytest.raises(spoolraft.BatchError):
        client.send_batch("q", [Message("a")], timeout=0.2)


def test_a_receive_waits_out_a_rate_limit_only_within_its_wait(spool: Spool) -> None:
    client = spool.connect(retry_for=7200)
    client.send_batch("q", [Message("a")] * 4)
    client.update_queue("q", recvRateLimit={"intervalMicros": 3_600_000_000, "burst": 1})
    assert [client.receive("q", wait=0) is None for _ in range(2)] == [False, True]
    client.update_queue("q", recvRateLimit={"intervalMicros": 200_000, "burst": 1})
    assert all(spool.connect(retry_for=0).receive("q", wait=60) for _ in range(2))


def test_the_headers_of_a_pool_are_sent(spool: Spool) -> None:
    spool.connect(pool=urllib3.PoolManager(headers={"traceparent": TRACE, "authorization": "other"})).send("q", "a")
    assert spool.receive().traceparent == TRACE
