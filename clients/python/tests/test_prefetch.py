"""Workers that fetch ahead."""

import asyncio
import random
import signal
import subprocess
import time
from collections import deque
from typing import Any

import pytest
import urllib3
from conftest import Spool, until, working

from spoolraft import Delivery, Message, Worker
from spoolraft._slots import Slots

COUNT = 40


@pytest.fixture
def backlog(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> Spool:
    """Every handler counts as quick and starts in time, however busy the machine is."""
    monkeypatch.setattr("spoolraft._slots.HORIZON", 600)
    monkeypatch.setattr("spoolraft._slots.START_WITHIN", 600)
    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)
    spool.client.send_batch("q", [Message(str(n)) for n in range(COUNT)])
    return spool


class Receives(urllib3.PoolManager):
    def __init__(self) -> None:
        super().__init__(maxsize=100)
        self.ahead: list[int] = []

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        if "recv-batch" in url:
            self.ahead.append(int(options["headers"].get("Spoolraft-Ahead", 0)))
        return super().urlopen(method, url, redirect, **options)


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(("prefetch", "horizon"), [(True, 600), (False, 600), (True, 1e-9)])
def test_only_a_quick_handler_gets_messages_ahead(
    backlog: Spool, is_async: bool, prefetch: bool, horizon: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def handle(delivery: Delivery) -> None:
        await asyncio.sleep(0)
        handled.append(delivery)

    monkeypatch.setattr("spoolraft._slots.HORIZON", horizon)
    handled, pool = [], Receives()
    backlog.client = backlog.connect(pool=pool)
    with working(backlog, handle if is_async else handled.append, prefetch=prefetch):
        until(lambda: backlog.stats()["ackedTotal"] == COUNT)
    assert [int(delivery.text) for delivery in handled] == list(range(COUNT))
    assert any(pool.ahead) == (prefetch and horizon > 1)


@pytest.mark.parametrize("cause", ["shutdown", "wait"])
def test_the_buffer_is_released_while_a_handler_runs(backlog: Spool, cause: str) -> None:
    def handle(delivery: Delivery) -> None:
        handled.append(delivery)
        if not buffered and len(worker._slots._buffer) > 1:
            buffered.extend(worker._slots._buffer)
            if cause == "shutdown":
                worker.stop()
            else:
                worker._slots._start_by = 0
            until(lambda: backlog.stats()["releasedTotal"] == len(buffered))
            worker.stop()

    handled, buffered = [], []
    worker = Worker(backlog.client, "q", handle)
    worker.run()
    assert (backlog.stats()["ackedTotal"], backlog.stats()["pending"]) == (len(handled), 0)
    assert set(handled).isdisjoint(buffered) and not any(message["retries"] for message in backlog.messages())


def test_a_buffered_message_keeps_its_lease(backlog: Spool) -> None:
    def handle(_: Delivery) -> None:
        if worker._slots.has_buffered:
            state = worker._slots._buffer[0]._state
            first_deadline = state.deadline
            until(lambda: state.deadline > first_deadline or time.monotonic() > first_deadline)
            worker.stop()

    worker = Worker(backlog.client, "q", handle, lease=3)
    worker.run()
    assert not any(message["retries"] for message in backlog.messages())


KILLED = """
import os, signal
import spoolraft, spoolraft._slots

spoolraft._slots.HORIZON = spoolraft._slots.START_WITHIN = 600

def handle(delivery):
    os.write(1, delivery.payload + b"\\n")
    if int(delivery.text) >= 10 and (delivery.retries or worker._slots._buffer):
        os.kill(os.getpid(), signal.SIGKILL)

worker = spoolraft.Worker(spoolraft.Client(), "q", handle, lease=2)
worker.run()
"""


def test_a_killed_worker_fails_nothing_that_has_not_run(backlog: Spool) -> None:
    backlog.client.update_queue("q", maxRetries=2)
    ids, started = [message["id"] for message in backlog.messages()], set()
    for _ in range(3):
        with backlog.program(KILLED, stdout=subprocess.PIPE) as worker:
            started |= {ids[int(line)] for line in worker.stdout}
            assert worker.wait() == -signal.SIGKILL
        until(lambda: backlog.stats()["pending"] == 0)
    retried = {message["id"] for message in backlog.messages() if message["retries"]}
    failed = {message["id"] for message in backlog.messages() if message["state"] == "failed"}
    assert retried - started and failed <= started


@pytest.mark.parametrize("seed", range(20))
def test_slots_start_jobs_in_order_and_within_their_bounds(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spoolraft._slots.START_WITHIN", 600)
    chance = random.Random(seed)
    count, took, limit = chance.choice([1, 3, 16]), chance.choice([1e-5, 0.004, 0.06]), chance.choice([5, 1000])
    most_ahead = min(count * int(0.05 / took), 1000)
    slots: Slots[int] = Slots(count, prefetch=True)
    buffer, running, settling, total, surplus = deque(), [], 0, 0, 0
    for _ in range(2000):
        step = chance.choice(["receive", "return", "return", "settle", "settle"])
        if step == "receive" and slots._may_receive():
            at_once, ahead = slots.await_room(limit)
            assert not buffer and 0 < at_once <= count - len(running) and at_once + ahead <= limit
            assert slots.held + at_once <= count + surplus
            jobs = range(total, total + chance.randint(1, at_once + ahead))
            total += len(jobs)
            surplus = len(jobs[at_once:])
            started = slots.add(jobs, at_once)
            assert started[:at_once] == jobs[:at_once]
            running += started
            buffer += jobs[len(started) :]
        elif step == "return" and running:
            assert slots.finish(running.pop(chance.randrange(len(running))), took)
            settling += 1
            assert slots.start() == (buffer[0] if buffer else None)
            running += [buffer.popleft()] if buffer else []
        elif step == "settle" and settling:
            slots.remove()
            settling -= 1
        assert len(running) <= count and len(buffer) <= most_ahead
        assert slots.held == len(buffer) + len(running) + settling <= count + 2 * most_ahead
    assert total > 100
