"""Guarded last attempts, which run alone in their process."""

import signal
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest
import urllib3
from conftest import Preferences, Spool, until

from spoolraft import Delivery, Worker
from spoolraft._gate import Gate, process_gate


def test_guarded_messages_take_turns_after_the_running_handlers() -> None:
    gate = Gate()
    running, first, second, late = (Delivery(name, b"", "") for name in ("running", "first", "second", "late"))
    assert gate.try_enter(running)
    gate.line_up(first)
    gate.line_up(second)
    assert not gate.is_alone(first) and not gate.try_enter(late)
    gate.leave(running)
    assert gate.is_alone(first) and not gate.is_alone(second)
    gate.enter(first)
    gate.end_turn(first)
    assert not gate.is_alone(second) and not gate.try_enter(late)
    gate.leave(first)
    assert gate.is_alone(second)
    gate.end_turn(second)
    assert gate.try_enter(late)


class Guarding(Preferences):
    """Marks the messages of the queue "guarded" as last attempts, which saves waiting for leases to expire."""

    loses_ends_of_guards = False
    alone_ms = "3600000"

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        response = super().urlopen(method, url, redirect, **options)
        if "/queues/guarded/recv-batch" in url:
            response.headers["Spoolraft-Alone-Ms"] = self.alone_ms
        if self.loses_ends_of_guards and "/renew" in url and "Prefer" not in options["headers"]:
            raise urllib3.exceptions.ProtocolError("lost")
        return response


@dataclass
class Process:
    """Workers of the queues "q" and "guarded". Each handler runs until the event named by its payload is set."""

    spool: Spool
    pool: Guarding = field(default_factory=Guarding)
    started: list[str] = field(default_factory=list)
    ends: dict[str, threading.Event] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.spool.client.create_queue("guarded")
        client = self.spool.connect(pool=self.pool)
        self.ordinary = Worker(client, "q", self._handle, concurrency=2)
        self.guarded = Worker(client, "guarded", self._handle)

    def _handle(self, delivery: Delivery) -> None:
        self.started.append(delivery.text)
        self.ends[delivery.text].wait()

    def send(self, queue: str, text: str) -> None:
        self.ends[text] = threading.Event()
        self.spool.client.send(queue, text)

    def close_gate(self) -> None:
        """Returns once "first" runs, "last" waits for it, and "late" waits at the gate."""
        self.send("q", "first")
        until(lambda: self.started)
        self.send("guarded", "last")
        until(lambda: process_gate()._line)
        self.send("q", "late")
        until(lambda: self.ordinary._slots.held == 2)
        self.await_renewals()

    def await_renewals(self) -> None:
        goal = len(self.pool.of("renew", "settle-batch")) + 4
        until(lambda: len(self.pool.of("renew", "settle-batch")) >= goal)


@pytest.fixture
def process(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> Iterator[Process]:
    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)
    monkeypatch.setattr("spoolraft._lease.LONGEST_PAUSE", 0.01)
    process = Process(spool)
    workers = process.ordinary, process.guarded
    threads = [threading.Thread(target=worker.run, daemon=True) for worker in workers]
    for thread in threads:
        thread.start()
    yield process
    for end in process.ends.values():
        end.set()
    for worker in workers:
        worker.stop()
    for thread in threads:
        thread.join()
    assert not process_gate()._line and not process_gate()._running


def test_a_guarded_message_runs_alone_once_its_guard_has_ended(process: Process) -> None:
    process.close_gate()
    assert process.started == ["first"] and process.guarded.ready()
    assert all("guard-last-attempt" in asked for asked in process.pool.of("recv-batch", "renew", "settle-batch"))
    process.ends["first"].set()
    until(lambda: len(process.started) > 1)
    assert "" in process.pool.of("renew")
    process.await_renewals()
    assert process.started == ["first", "last"]
    process.ends["last"].set()
    until(lambda: "late" in process.started)
    assert process.spool.stats("guarded")["ackedTotal"] == 1


def test_a_guarded_message_waits_for_the_renewal_that_ends_its_guard(process: Process) -> None:
    process.pool.loses_ends_of_guards = True
    process.send("guarded", "last")
    until(lambda: process.pool.of("renew").count("") >= 7)
    assert not process.started
    process.pool.loses_ends_of_guards = False
    until(lambda: process.started)


def test_a_guarded_message_that_misses_its_turn_runs_beside_the_others_and_does_not_count(process: Process) -> None:
    process.pool.alone_ms = "1"
    process.send("q", "first")
    until(lambda: process.started)
    process.send("guarded", "last")
    until(lambda: process.started == ["first", "last"])
    process.await_renewals()
    assert "" not in process.pool.of("renew", "settle-batch")


def test_a_guarded_message_stops_counting_before_the_gate_opens(process: Process) -> None:
    process.pool.alone_ms = "1000"
    process.send("guarded", "last")
    until(lambda: process.started)
    process.send("q", "late")
    until(lambda: process.started == ["last", "late"])
    counted = process.pool.of("renew").count("")
    process.await_renewals()
    assert process.pool.of("renew", "settle-batch").count("") == counted > 0


def test_a_guarded_message_whose_lease_is_gone_opens_the_gate(process: Process) -> None:
    process.close_gate()
    process.spool.client.purge_queue("guarded")
    until(lambda: process.started == ["first", "late"])


def test_a_shutdown_releases_the_messages_at_the_gate(process: Process) -> None:
    process.close_gate()
    process.ordinary.stop()
    until(lambda: process.spool.stats()["releasedTotal"] == 1)
    process.guarded.stop()
    until(lambda: process.spool.stats("guarded")["releasedTotal"] == 1)
    assert process.started == ["first"]


FORKED = """
import os
from spoolraft import Delivery
from spoolraft._gate import process_gate

process_gate().line_up(Delivery("last", b"", ""))
if os.fork() == 0:
    os._exit(not process_gate().try_enter(Delivery("other", b"", "")))
raise SystemExit(os.waitstatus_to_exitcode(os.wait()[1]))
"""


def test_a_forked_child_has_an_open_gate(spool: Spool) -> None:
    with spool.program(FORKED) as parent:
        assert parent.wait() == 0


# Each job waits until the process holds the other one too, unless that has left its queue.
TWO_QUEUES = """
import asyncio, os, signal, time
import spoolraft

def await_job_of(queue):
    while not workers[queue]._slots.held:
        stats = client.get_queue(queue)["stats"]
        if stats["ackedTotal"] or stats["failed"]:
            return
        time.sleep(0.01)

def fatal(delivery):
    await_job_of("q")
    os.kill(os.getpid(), signal.SIGKILL)

async def healthy(delivery):
    await asyncio.to_thread(await_job_of, "fatal")
    await asyncio.sleep(0.2 if delivery.retries else 600)

client = spoolraft.Client()
workers = {queue: spoolraft.Worker(client, queue, job, lease=2) for queue, job in [("q", healthy), ("fatal", fatal)]}
spoolraft.run_workers(*workers.values())
"""


def test_a_fatal_job_fails_no_healthy_job_of_another_queue(spool: Spool) -> None:
    def has_ended(queue: str) -> bool:
        stats = spool.stats(queue)
        return bool(stats["ackedTotal"] or stats["failed"])

    def have_ended() -> bool:
        return has_ended("q") and has_ended("fatal")

    for queue in "q", "fatal":
        spool.client.create_queue(queue, exist_ok=True, maxRetries=1)
        spool.client.send(queue, "order")
    while not have_ended():
        with spool.program(TWO_QUEUES) as workers:
            until(lambda: workers.poll() is not None or have_ended())
            assert workers.returncode in (None, -signal.SIGKILL)
    assert (spool.stats()["ackedTotal"], spool.stats("fatal")["failed"]) == (1, 1)
