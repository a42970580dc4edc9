"""Payloads and metadata in the binary format, and the writes other than sends that share requests."""

import asyncio
import random
import threading
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
import urllib3
from conftest import Observed, Spool, until, working

import spoolraft
from spoolraft import AsyncClient, Delivery, Message
from spoolraft._binary import decode_deliveries
from spoolraft._state import LeaseState

TRACE = f"00-{'a' * 32}-{'b' * 16}-00"


def generated(dice: random.Random, number: int) -> Message:
    options = {
        "dedup_key": dice.choice([f"key {number}", f"schl\u00fcssel {number}"]),
        "attributes": {f"n\u00e4me{n}": "\u20ac" * dice.choice([1, 42, 43, 6000]) for n in range(dice.randint(1, 3))},
        "group": f"group{number}",
        "tenant": "tenant",
        "traceparent": TRACE,
        "priority": dice.randint(1, 9),
        "deliver_at": datetime(dice.choice([1960, 2001]), 1, 1, tzinfo=UTC),
    }
    payload = dice.randbytes(dice.choice([0, 1, 127, 128, 20_000, 40_000]))
    return Message(payload, **{name: value for name, value in options.items() if dice.random() < 0.4})


def test_generated_messages_arrive_unchanged(spool: Spool) -> None:
    dice = random.Random(1)
    messages = [generated(dice, number) for number in range(200)]
    sent = dict(zip((s.id for s in spool.client.send_batch("q", messages)), messages, strict=True))
    listed = {m["id"]: m for m in spool.client.list_messages("q", limit=200)}
    while sent:
        for d in spool.client.receive_batch("q", 60):
            m = sent.pop(d.id)
            assert (d.payload, d.attributes, d.priority) == (m.payload, m.attributes or {}, m.priority)
            assert (d.group, d.tenant, d.traceparent, d.retries) == (m.group, m.tenant, m.traceparent, 0)
            assert d.created_at == datetime.fromisoformat(listed[d.id]["createdAt"])
    repeats = spool.client.send_batch("q", [m for m in messages if m.dedup_key])
    assert repeats and all(repeat.duplicate for repeat in repeats)


def test_a_cut_batch_is_rejected(spool: Spool) -> None:
    spool.client.send_batch("q", [Message("order", attributes={"a": "b"}, priority=1)] * 2)
    request = spool.client._requests.receive("q", "key", 2, 0)
    headers = {"Authorization": "Bearer test", "Accept": request.headers["Accept"]}
    body = urllib3.request("POST", spool.nodes[0] + request.target, headers=headers).data
    assert len(decode_deliveries(body, lambda _: LeaseState())) == 2
    for length in range(len(body)):
        with pytest.raises((LookupError, ValueError)):
            decode_deliveries(body[:length], lambda _: LeaseState())


def at_once(spool: Spool, routes: list[str], calls: list[Any], kind: str) -> list[Any]:
    """Makes calls concurrently, each of which takes a client. No request leaves before a shared one is ready."""
    shared = threading.Event()

    def observe(route: str) -> None:
        routes.append(route)
        if route.endswith("-batch"):
            shared.set()
        if route != "features":
            shared.wait(120)

    async def gather() -> list[Any]:
        return await asyncio.gather(*(call(client) for call in calls), return_exceptions=True)

    client = AsyncClient(spool.nodes, "test", spool=spool.name, pool=Observed(observe))
    if kind == "asyncio":
        return asyncio.run(gather())
    with ThreadPoolExecutor(len(calls)) as pool:
        futures = [pool.submit(call, client.sync) for call in calls]
        return [future.exception() or future.result() for future in futures]


@pytest.fixture
def leased(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> list[Delivery]:
    monkeypatch.setattr("spoolraft._sharer.MAX_WAIT", 0.5)
    monkeypatch.setattr("spoolraft._instrumented._are_original", lambda *_: True)
    spool.client.create_queue("next", dedupWindowSeconds=3600)
    spool.client.send_batch("q", [Message(str(n)) for n in range(20)])
    return spool.client.receive_batch("q", 20)


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_shared_ack_and_sends_have_their_own_results_after_a_lost_response(
    spool: Spool, leased: list[Delivery], kind: str
) -> None:
    spool.client.send("next", "known", dedup_key="18")
    spool.client.discard(Delivery("", b"", leased[19].lease))
    spool.fault("drop", "ack_and_send_batch", when="after", count=1)
    routes: list[str] = []
    calls = [lambda client, d=d: client.ack_and_send(d, "next", Message(d.payload, d.text)) for d in leased]
    *sent, claimed, stale = at_once(spool, routes, calls, kind)
    assert len({s.id for s in sent}) == 18 and (claimed.kind, stale.kind) == ("dedup_claimed", "stale_token")
    assert isinstance(stale, spoolraft.Refused) and "ack-and-send-batch" in routes
    assert (spool.stats()["ackedTotal"], spool.stats("next")["total"]) == (18, 19)


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_settlements_of_the_application_share_requests(spool: Spool, leased: list[Delivery], kind: str) -> None:
    routes: list[str] = []
    calls = [lambda client, d=d: client.ack(d) for d in leased[1:]]
    calls.append(lambda client: client.fail(leased[0], reason="no such customer"))
    assert at_once(spool, routes, calls, kind) == [None] * 20
    assert "settle-batch" in routes and all(d._state.settled for d in leased)
    assert [m["reason"] for m in spool.messages()] == ["no such customer"]


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
@pytest.mark.usefixtures("leased")
def test_shared_publishes_of_one_group_report_their_own_copies(spool: Spool, kind: str) -> None:
    spool.client.create_topic("t")
    spool.client.subscribe("t", "q")
    spool.client.subscribe("t", "next", filter={"type": ["paid"]})
    routes: list[str] = []
    types = ["paid", "open"] * 10
    calls = [lambda client, t=t: client.publish("t", "order", group="g", attributes={"type": t}) for t in types]
    assert [sent.copies for sent in at_once(spool, routes, calls, kind)] == [2, 1] * 10
    assert "publish-batch" in routes


def test_the_jobs_of_a_group_take_one_request_each(spool: Spool) -> None:
    routes: list[str] = []
    handled: list[int] = []
    spool.client.send_batch("q", [Message(str(n), group="g") for n in range(50)])
    observer = spool.client
    spool.client = spool.connect(pool=Observed(routes.append))
    with working(spool, lambda d: handled.append(int(d.text)), concurrency=4):
        until(lambda: observer.get_queue("q")["stats"]["total"] == 0)
    assert handled == list(range(50))
    assert Counter(routes)["refill"] == 50 and "ack" not in routes


def test_a_refill_without_a_response_repeats_its_key_at_once(spool: Spool) -> None:
    class Losing(urllib3.PoolManager):
        def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
            response = super().urlopen(method, url, redirect, **options)
            query = parse_qs(urlsplit(url).query)
            if "receiveKey" in query:
                waits[query["receiveKey"][0]].append(query["waitSeconds"][0])
            if "recv-batch" in url and options.get("body"):
                lost.append(query["receiveKey"][0])
                raise urllib3.exceptions.ProtocolError("lost")
            return response

    waits, lost, handled = defaultdict(list), [], []
    spool.client.send_batch("q", [Message(str(n), group="g") for n in range(5)])
    observer = spool.client
    spool.client = spool.connect(pool=Losing())
    with working(spool, lambda d: handled.append((d.text, d.retries)), concurrency=4):
        until(lambda: observer.get_queue("q")["stats"]["total"] == 0)
    assert handled == [(str(n), 0) for n in range(5)]
    assert [waits[key] for key in lost[:4]] == [["0", "0"]] * 4
