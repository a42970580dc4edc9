"""Sends without a key, which the cluster recognizes by the name of their call."""

import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import ROOT, Meddler, Observed, Scripted, Spool, until

import spoolraft
from spoolraft import Message


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize(
    ("steps", "keyed", "succeeds"),
    [
        ("lose lose", False, True),
        ("forget lose", False, True),
        ("lose forget", False, False),
        ("lose strip", False, False),
        ("lose forget", True, True),
        ("lose strip", True, True),
    ],
)
def test_a_call_is_stored_once(spool: Spool, count: int, steps: str, keyed: bool, succeeds: bool) -> None:
    pool = Meddler(*steps.split())
    client = spool.connect(pool=pool)
    messages = [Message("same", str(i) if keyed else None) for i in range(count)]
    try:
        results = (
            client.send_batch("q", messages) if count > 1 else [client.send("q", "", dedup_key=messages[0].dedup_key)]
        )
    except spoolraft.Error as e:
        results = getattr(e, "results", [e])
    assert {type(result) for result in results} == {spoolraft.Sent if succeeds else spoolraft.OutcomeUnknown}
    assert not succeeds or {result.duplicate for result in results} == {keyed}
    assert (spool.stats()["total"], pool.steps) == (count, [])


def test_a_retry_says_how_long_its_call_has_waited(spool: Spool) -> None:
    pool = Meddler("lose")
    spool.connect(pool=pool).send("q", "")
    assert [wait > 0 for wait in pool.waits] == [False, True]


def test_calls_reuse_a_session_and_stay_apart(spool: Spool) -> None:
    pool = Meddler()
    client = spool.connect(pool=pool)
    assert client.send("q", "same").id != client.send("q", "same").id
    first, second = (call.partition("session=")[2] for call in pool.calls)
    assert second == first.replace("number=1", "number=2")


def test_the_parts_of_a_batch_keep_their_positions(spool: Spool) -> None:
    results = spool.connect(pool=Meddler("lose", "413")).send_batch("q", [Message("same")] * 9)
    assert [result.id for result in results] == [message["id"] for message in spool.messages()]


def test_an_unnamed_attempt_is_not_repeated_and_a_denial_is_brief(spool: Spool) -> None:
    pool = Meddler("lose", denials=1)
    client = spool.connect(pool=pool)
    with pytest.raises(spoolraft.OutcomeUnknown):
        client.send("q", "a")
    assert pool.calls == [""]
    until(lambda: client.send("q", "b") and pool.calls[-1])
    assert len(pool.calls) < 50


@pytest.mark.parametrize(("age", "renewals"), [(0.9, 0), (1.1, 1), (-1.1, 1)])
def test_an_old_ticket_is_renewed(spool: Spool, monkeypatch: pytest.MonkeyPatch, age: float, renewals: int) -> None:
    routes: list[str] = []
    client = spool.connect(pool=Observed(routes.append), prefer_leader=False)
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now)
    client.send("q", "before")
    routes.clear()
    now += age
    client.send("q", "after")
    assert routes == ["features"] * renewals + ["send"]


def test_an_old_ticket_serves_if_there_is_no_new_one(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spoolraft._calls.TICKET_FRESH_FOR", -1)
    monkeypatch.setattr("spoolraft._calls.TICKET_PAUSE", 600)
    pool = Meddler("", "lose")
    client = spool.connect(pool=pool)
    client.send("q", "first")
    pool.denials = 2
    client.send("q", "second")
    client.send("q", "third")
    assert (spool.stats()["total"], pool.denials) == (3, 1)


def test_a_server_without_features_gets_the_send(scripted: Callable[..., Scripted]) -> None:

    server = scripted((201, {"Spooler-Message-Id": "1-1"}, b""), features=(501, {}, b""))
    assert spoolraft.Client(server.url, "test").send("q", "a").id == "1-1"


def test_a_forked_process_has_its_own_sessions(spool: Spool) -> None:
    source = """
import os, spoolraft
client = spoolraft.Client()
client.send("q", "before")
child = os.fork()
client.send("q", "after")
print(client._transport._sessions._free[0].number, end="", flush=True)
child and os.wait()
"""
    with spool.program(source, stdout=subprocess.PIPE) as process:
        assert sorted(process.communicate()[0]) == ["1", "2"]


SETUP = """
import asyncio, functools, os, sys, spoolraft
from concurrent.futures import ThreadPoolExecutor
queue, lines = os.environ["SPOOLER_QUEUE"], sys.stdin.read().split()
"""
PRODUCERS = {
    "sync": """
client = spoolraft.Client()
for line in lines:
    client.send(queue, line)
""",
    "64 threads": "list(ThreadPoolExecutor(64).map(functools.partial(spoolraft.Client().send, queue), lines))",
    "64 tasks": """
async def main(client):
    await asyncio.gather(*(client.send(queue, line) for line in lines))
asyncio.run(main(spoolraft.AsyncClient()))
""",
    "async batch": "asyncio.run(spoolraft.AsyncClient().send_batch(queue, map(spoolraft.Message, lines)))",
}


@pytest.mark.skipif(os.environ.get("TEST_TIER") == "ci", reason="needs TEST_TIER=all: runs every case of faults test")
@pytest.mark.parametrize("producer", PRODUCERS)
def test_a_producer_without_keys_passes_the_fault_test(binary: Path, tmp_path: Path, producer: str) -> None:
    (tmp_path / "sent").write_text("".join(f"order-{n}\n" for n in range(64 if producer.startswith("64") else 4)))
    command = [binary, "faults", "test", "--sent", tmp_path / "sent", "--parallel", "--outage", "1s", "--"]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python/src")}
    subprocess.run([*command, sys.executable, "-B", "-c", SETUP + PRODUCERS[producer]], env=env, check=True)
