"""Concurrent sends that share requests."""

import asyncio
import functools
import random
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any
from unittest import mock

import pytest
import urllib3
from conftest import Meddler, Observed, Reply, Scripted, Spool, outcomes, until

import spoolraft
from spoolraft import AsyncClient, OutcomeUnknown, Sent, Unavailable
from spoolraft._instrumented import is_instrumented
from spoolraft._runner import shared_loop
from spoolraft._transport import Transport

both_kinds = pytest.mark.parametrize("kind", ["threads", "asyncio"])


class Callers:
    """Starts sends in threads or tasks. They gather until `release`."""

    def __init__(self, spool: Spool, kind: str, threads: ThreadPoolExecutor, pool: urllib3.PoolManager) -> None:
        self.client = AsyncClient(spool.nodes, "test", spool=spool.name, pool=pool)
        self.lanes = self.client.sync._transport.sharer(of_leases=False)._lanes
        self._kind = kind
        self._threads = threads

    @property
    def gathered(self) -> int:
        groups = [lane.gathering for lane in list(self.lanes.values())]
        return sum(len(group.members) for group in groups if group)

    def send(self, payload: str, **options: Any) -> Future[Sent]:
        if self._kind == "threads":
            return self._threads.submit(self.client.sync.send, "q", payload, **options)
        return asyncio.run_coroutine_threadsafe(self.client.send("q", payload, **options), shared_loop())

    def join(self, payload: str, **options: Any) -> Future[Sent]:
        before = self.gathered
        sending = self.send(payload, **options)
        until(lambda: self.gathered > before or sending.done(), pause=0.001)
        return sending

    def release(self) -> None:
        for lane in list(self.lanes.values()):
            lane.gathering.may_leave.set()


Connect = Callable[[urllib3.PoolManager], Callers]


@pytest.fixture
def connect(spool: Spool, kind: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[Connect]:
    monkeypatch.setattr("spoolraft._sharer.MAX_REQUESTS", 0)
    monkeypatch.setattr("spoolraft._sharer.MAX_WAIT", 120)
    monkeypatch.setattr("spoolraft._instrumented._are_original", lambda *_: True)
    with ThreadPoolExecutor(64) as threads:
        yield functools.partial(Callers, spool, kind, threads)


def stored(spool: Spool) -> dict[str, str]:
    return {d.id: d.text for d in spool.client.receive_batch("q", 1000, wait=0, per_group=1000)}


@both_kinds
@pytest.mark.parametrize("steps", ["", "lose", "lose lose lose", "forget", "forget lose", "413", "413 lose"])
@pytest.mark.parametrize("keyed", [False, True])
def test_each_message_is_stored_once_with_its_own_id(spool: Spool, connect: Connect, steps: str, keyed: bool) -> None:
    pool = Meddler(*steps.split())
    callers = connect(pool)
    sends = {str(n): callers.join(str(n), dedup_key=str(n) if keyed else None) for n in range(8)}
    callers.release()
    assert {sending.result().id: text for text, sending in sends.items()} == stored(spool)
    assert len(pool.calls) == len(steps.split()) + 1 or "413" in steps
    until(lambda: not callers.lanes)


@both_kinds
@pytest.mark.parametrize("step", ["forget", "strip"])
@pytest.mark.parametrize("keyed", [False, True])
def test_only_a_member_with_a_key_outlasts_the_name(spool: Spool, connect: Connect, step: str, keyed: bool) -> None:
    callers = connect(Meddler("lose", step, step, step))
    sends = [callers.join(text, dedup_key=text if keyed else None) for text in "ab"]
    callers.release()
    for sending in sends:
        assert sending.result().duplicate if keyed else isinstance(sending.exception(), OutcomeUnknown)
    assert sorted(stored(spool).values()) == ["a", "b"]


@both_kinds
def test_sends_with_keys_share_only_with_each_other(connect: Connect) -> None:
    pool = Meddler()
    callers = connect(pool)
    sends = [callers.join("text", dedup_key=key) for key in ["a", None, "b", None]]
    callers.release()
    assert len({sending.result().id for sending in sends}) == 4 and len(pool.calls) == 2


@both_kinds
@pytest.mark.parametrize(("steps", "is_used_again"), [("", True), ("lose", True), ("lose 400", False)])
def test_a_session_is_used_again_unless_members_go_on_alone(
    spool: Spool, connect: Connect, steps: str, is_used_again: bool
) -> None:
    pool = Meddler(*steps.split())
    callers = connect(pool)
    sends = [callers.join("same"), callers.join("same")]
    callers.release()
    assert sorted(sending.result().id for sending in sends) == sorted(stored(spool))
    free = callers.client.sync._transport._sessions._free
    assert any(session.name in pool.calls[0] for session in free) == is_used_again


@both_kinds
def test_a_member_gets_its_result_while_others_are_retried(
    spool: Spool, connect: Connect, scripted: Callable[..., Scripted]
) -> None:
    def batch(*items: object) -> Reply:
        return 200, {}, outcomes(*items)

    def hold_the_retry(_: str) -> None:
        if server.paths:
            until(sends[1].done)

    busy = {"status": 503, "message": "No."}
    first, second, third = ({"status": 201, "number": number} for number in (1, 2, 3))
    server = scripted(batch(busy, second, busy), batch(first, third))
    spool.nodes = [server.url]
    callers = connect(Observed(hold_the_retry))
    sends = [callers.join(text) for text in "abc"]
    callers.release()
    assert [sending.result().id for sending in sends] == ["1-1", "1-2", "1-3"]
    assert len(server.paths) == 2


@both_kinds
@pytest.mark.parametrize(("status", "keeps_turn"), [(503, True), (429, False)])
def test_a_request_keeps_its_turn_only_during_an_outage(
    scripted: Callable[..., Scripted], kind: str, status: int, keeps_turn: bool
) -> None:
    def observe(route: str) -> None:
        if route == "send":
            turns.append(
                sum(len(lane.in_flight) for lane in client.sync._transport.sharer(of_leases=False)._lanes.values())
            )

    turns: list[int] = []
    server = scripted((status, {"Retry-After-Ms": "1"}, b'{"message": "No."}'), (201, {"Spooler-Message-Id": "1"}, b""))
    client = AsyncClient(server.url, "test", pool=Observed(observe))
    with mock.patch("spoolraft._instrumented._is_original", return_value=True):
        client.sync.send("q", "a") if kind == "threads" else asyncio.run(client.send("q", "a"))
    assert turns == [1, keeps_turn]


def test_a_pausing_request_holds_no_thread(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        refused = asyncio.create_task(client.send("q", "refused"))
        await asyncio.to_thread(until, spool.injected)
        await client.send("other", "accepted", timeout=60)
        refused.cancel()

    monkeypatch.setattr("spoolraft._transport.MAX_CARRIERS", 1)
    spool.client.create_queue("other")
    spool.fault("503", "send", queue="q")
    client = AsyncClient(spool.nodes, "test", spool=spool.name, retry_for=600)
    asyncio.run(main())


@pytest.mark.parametrize("when", ["before", "after"])
def test_thousands_of_sends_pass_a_fault_in_few_requests(spool: Spool, when: str) -> None:
    async def main() -> list[Sent | BaseException]:
        return await asyncio.gather(*(client.send("q", str(n)) for n in range(count)), return_exceptions=True)

    count = 5000
    spool.fault("500", "send", when=when, probability=0.7, seed=1, count=4)
    client = AsyncClient(spool.nodes, "test", spool=spool.name)
    with mock.patch.object(Transport, "_exchange", autospec=True, side_effect=Transport._exchange) as exchange:
        results = asyncio.run(main())
    assert [result for result in results if not isinstance(result, Sent)] == []
    assert len(set(results)) == spool.stats()["total"] == count
    assert spool.injected() > 0
    assert exchange.call_count < count / 20


CHOICES = {
    "dedup_key": ["a", "a ", "ü", "k" * 300],
    "attributes": [{"colour": "rød"}, {"": "no name"}, {"a": "\ud800"}],
    "group": ["g", "g", " g ", "no such group", "g" * 300],
    "tenant": ["t", " t", "no such tenant"],
    "traceparent": [f"00-{'1' * 32}-{'2' * 16}-00", "no trace"],
    "delay": [3600, 10**9],
    "priority": [3],
}


@both_kinds
@pytest.mark.parametrize("seed", range(3))
def test_a_member_gets_the_result_of_a_lone_send(spool: Spool, connect: Connect, seed: int) -> None:
    def summary(send: Callable[[], Sent]) -> object:
        try:
            sent = send()
        except spoolraft.Error as e:
            return type(e), e.status, e.kind
        [item] = spool.client.find(sent.id, handles=True)["items"]
        m = spool.client.inspect(item["handle"])
        return sent.duplicate, m.text, m.attributes, m.group, m.tenant, m.traceparent, m.priority, m.state

    chance, callers = random.Random(seed), connect(urllib3.PoolManager(maxsize=64))
    cases = [{k: chance.choice(v) for k, v in CHOICES.items() if chance.random() < 0.2} for _ in range(30)]
    for n, case in enumerate(cases):  # concurrent sends have no order, so they must not compete for a key
        if "dedup_key" in case:
            case["dedup_key"] = f" {n}{case['dedup_key']}"
    sends = [callers.join(str(n), **case) for n, case in enumerate(cases)]
    callers.release()
    shared = [summary(sending.result) for sending in sends]
    spool.client.create_queue("lone", dedupWindowSeconds=3600)
    lone = spool.connect()
    for n, case in enumerate(cases):
        message = spoolraft.Message(str(n), **case)
        request = lone._requests.send(lone._requests.to_queue("lone"), message)
        assert shared[n] == summary(functools.partial(lone._transport.call, request)), case


@both_kinds
def test_a_timeout_withdraws_a_send_that_has_not_left(spool: Spool, connect: Connect) -> None:
    callers = connect(Meddler())
    patient = callers.join("patient")
    assert isinstance(callers.send("hasty", timeout=0.01).exception(), Unavailable)
    callers.release()
    assert {patient.result().id: "patient"} == stored(spool)


@pytest.mark.parametrize(("kind", "ending"), [("threads", "timeout"), ("asyncio", "timeout"), ("asyncio", "cancel")])
def test_a_caller_that_gives_up_is_not_retried_and_disturbs_nobody(spool: Spool, connect: Connect, ending: str) -> None:
    def fail_shared_request(route: str) -> None:
        if route == "send-batch":
            has_left.set()
            until(hasty.done)
            raise urllib3.exceptions.ProtocolError("lost")

    has_left, callers = threading.Event(), connect(Observed(fail_shared_request))
    patient = callers.join("patient")
    hasty = callers.join("hasty", timeout=1 if ending == "timeout" else None)
    callers.release()
    if ending == "cancel":
        has_left.wait()
        hasty.cancel()
    assert {patient.result().id: "patient"} == stored(spool)
    assert hasty.cancelled() or isinstance(hasty.exception(), OutcomeUnknown if has_left.is_set() else Unavailable)


@pytest.mark.parametrize("kind", ["asyncio"])
def test_a_cancellation_withdraws_a_send_that_has_not_left(spool: Spool, connect: Connect) -> None:
    callers, attributes = connect(Meddler()), {"colour": "red"}
    cancelled, patient = callers.join("cancelled"), callers.join("patient", attributes=attributes)
    cancelled.cancel()
    attributes.clear()
    until(lambda: callers.gathered == 1)
    callers.release()
    patient.result()
    assert [(d.text, d.attributes) for d in spool.client.receive_batch("q", 9)] == [("patient", {"colour": "red"})]


@pytest.mark.parametrize("kind", ["threads"])
def test_threads_and_loops_share_a_request_that_outlasts_a_close(spool: Spool, connect: Connect) -> None:
    pool = Meddler()
    callers = connect(pool)
    with ThreadPoolExecutor() as loops:
        sends = [callers.join("thread"), *(loops.submit(asyncio.run, callers.client.send("q", "loop")) for _ in "ab")]
        until(lambda: callers.gathered == 3)
        callers.client.sync.close()
        callers.release()
        assert {sending.result().id for sending in sends} == set(stored(spool))
    assert len(pool.calls) == 1


def test_concurrent_tasks_need_no_threads_of_their_own(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> list[Sent]:
        return await asyncio.gather(*(client.send("q", str(n)) for n in range(1000)))

    monkeypatch.setattr("spoolraft._sharer.MAX_WAIT", 120)
    client = AsyncClient(spool.nodes, "test", spool=spool.name, pool=urllib3.PoolManager(maxsize=9))
    before = set(threading.enumerate())
    results = asyncio.run(main())
    assert len(set(threading.enumerate()) - before) <= 10
    assert {sent.id: str(n) for n, sent in enumerate(results)} == stored(spool)


def test_the_threads_of_an_idle_client_end(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spoolraft._sharer.IDLE_FOR", 0.01)
    monkeypatch.setattr("spoolraft._transport.MAX_CARRIERS", 1)
    client, before = AsyncClient(spool.nodes, "test", spool=spool.name), set(threading.enumerate())
    for _ in range(2):
        asyncio.run(client.send("q", "order"))
        until(lambda: set(threading.enumerate()) <= before)


def test_an_http_layer_that_may_add_a_trace_is_recognized(monkeypatch: pytest.MonkeyPatch) -> None:
    assert not is_instrumented(urllib3.PoolManager()) and is_instrumented(Observed(print))
    original = urllib3.HTTPConnectionPool.urlopen
    monkeypatch.setattr(urllib3.HTTPConnectionPool, "urlopen", functools.wraps(original)(lambda *_: None))
    assert is_instrumented(urllib3.PoolManager())


INTERRUPTED = """
import os, signal, threading, time
import spoolraft, spoolraft._sharer as sharer

sharer.MAX_REQUESTS, sharer.MAX_WAIT = 0, 120
client = spoolraft.Client()
lanes = client._transport.sharer(of_leases=False)._lanes

def group_of(size):
    while not (groups := [g for lane in list(lanes.values()) if (g := lane.gathering) and len(g.members) == size]):
        time.sleep(0.01)
    return groups[0]

other = threading.Thread(target=lambda: (group_of(1), client.send("q", "other")))
other.start()
main = threading.get_ident()
threading.Thread(target=lambda: (group_of(2), signal.pthread_kill(main, signal.SIGINT))).start()
try:
    client.send("q", "interrupted")
except KeyboardInterrupt:
    if os.fork() == 0:
        sharer.MAX_WAIT = 0
        client.send("q", "child")
        os._exit(0)
    os.wait()
    group_of(1).may_leave.set()
"""


def test_neither_an_interrupt_nor_a_fork_affects_the_other_members(spool: Spool) -> None:
    with spool.program(INTERRUPTED, stdout=subprocess.PIPE) as program:
        assert program.wait(120) == 0
    assert list(stored(spool).values()) == ["child", "other"]
