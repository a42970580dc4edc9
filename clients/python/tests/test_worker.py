"""The worker's options. test/workers has the scenarios that it shares with the other workers."""

import asyncio
import contextlib
import json
import logging
import math
import signal
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from datetime import datetime
from typing import Any, NoReturn

import pytest
import urllib3
from conftest import Observed, Scripted, Spool, run_once, until, working

import spoolraft
from spoolraft import Delivery, Worker
from spoolraft._lease import Renewer
from spoolraft._settler import Settler


def broken(_: Delivery) -> None:
    raise KeyError("customer")


@pytest.mark.parametrize(("backoff", "at_least", "below"), [(None, 1800, 4000), (lambda _d, _e: 7200, 7200, 8000)])
def test_the_queues_backoff_applies_unless_the_worker_has_one(
    spool: Spool, backoff: Any, at_least: int, below: int
) -> None:
    spool.client.update_queue("q", retryBackoff={"initialSeconds": 3600, "maxSeconds": 3600})
    run_once(spool, broken, backoff=backoff)
    [message] = spool.messages()
    created, visible = (datetime.fromisoformat(message[name]) for name in ("createdAt", "visibleAt"))
    assert at_least <= (visible - created).total_seconds() < below
    assert message["reason"] == "KeyError: 'customer'"


class Unprintable(BaseException):
    def __str__(self) -> str:
        raise SystemExit


def explode(*_: object) -> NoReturn:
    raise Unprintable


@pytest.mark.parametrize("backoff", [explode, lambda *_: math.nan, lambda *_: None, lambda *_: time.sleep(600)])
def test_a_broken_backoff_function_leaves_the_queues_backoff(
    spool: Spool, backoff: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._jobs.BACKOFF_TIMEOUT", 0.2)
    spool.client.update_queue("q", retryBackoff={"initialSeconds": 3600, "maxSeconds": 3600})
    run_once(spool, explode, backoff=backoff)
    [message] = spool.messages()
    created, visible = (datetime.fromisoformat(message[name]) for name in ("createdAt", "visibleAt"))
    assert (visible - created).total_seconds() >= 1800 and message["reason"] == "Unprintable"


def test_a_broken_log_and_connection_pool_strand_nothing(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    seen: Counter[str] = Counter()

    def fail_once(operation: str) -> None:
        seen[operation] += 1
        if seen[operation] == 1 and operation in ("recv-batch", "nack", "refill", "ack"):
            explode()

    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)
    monkeypatch.setattr("spoolraft._receiver.ERROR_PAUSE", 0)
    monkeypatch.setattr("spoolraft._settler.ERROR_PAUSE", 0)
    monkeypatch.setattr(logging.getLogger("spoolraft"), "filters", [explode])
    spool.client = spool.connect(pool=Observed(fail_once))
    spool.client.send("q", "order")
    with working(spool, lambda d: d.retries or explode(), backoff=lambda *_: 0):
        until(lambda: spool.stats()["ackedTotal"] == 1)
    assert spool.stats()["nackedTotal"] == 1


@pytest.mark.parametrize(("thread", "released"), [("jobs", 0), ("renew", 0), ("receive", 0), ("handler", 1)])
def test_a_worker_without_threads_releases_its_message(
    spool: Spool, thread: str, released: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    def start(self: threading.Thread) -> None:
        if self.name in (f"spoolraft-{thread}", "spoolraft-settle", "spoolraft-log"):
            raise RuntimeError("can't start new thread")
        real_start(self)

    real_start = threading.Thread.start
    monkeypatch.setattr(threading.Thread, "start", start)
    with pytest.raises(RuntimeError, match="new thread"):
        run_once(spool, broken)
    assert (spool.stats()["visible"], spool.stats()["releasedTotal"]) == (1, released)


@pytest.mark.parametrize(
    "options",
    [
        {"concurrency": 2.5},
        {"timeout": math.nan},
        {"lease": 0},
        {"drain_timeout": -1},
        {"drain_timeout": None},
        {"backoff": 30},
        {"backoff": asyncio.sleep},
    ],
)
def test_an_option_that_cannot_apply_is_rejected(spool: Spool, options: dict[str, Any]) -> None:
    with pytest.raises((TypeError, ValueError)):
        Worker(spool.client, "q", broken, **options)


def test_a_thread_is_reused_until_it_is_abandoned(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    threads, unstick, variable = [], threading.Event(), ContextVar("variable", default="unset")

    def handler(delivery: Delivery) -> None:
        threads.append(threading.current_thread())
        assert variable.get() == "unset"
        variable.set(delivery.text)
        if delivery.text == "stuck":
            unstick.wait()

    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)
    spool.client.update_queue("q", maxRetries=0)
    spool.client.send_batch("q", map(spoolraft.Message, ["a", "b", "stuck", "c", "d"]))
    with working(spool, handler, timeout=0.01):
        until(lambda: spool.stats()["ackedTotal"] == 4)
    unstick.set()
    assert [threads.index(thread) for thread in threads] == [0, 0, 0, 3, 3]
    until(lambda: not any(thread.is_alive() for thread in threads))


def test_idle_slots_cost_no_requests_at_a_rate_limit(spool: Spool) -> None:
    requests: list[str] = []
    handled: list[Delivery] = []
    spool.client.update_queue("q", recvRateLimit={"intervalMicros": 30_000, "burst": 1})
    spool.client.send_batch("q", [spoolraft.Message("order")] * 100)
    spool.client = spool.connect(pool=Observed(requests.append))
    with working(spool, handled.append, concurrency=100):
        until(lambda: len(handled) >= 15)
    assert requests.count("recv-batch") <= len(handled) + 4


def test_many_slots_keep_their_connections(spool: Spool, caplog: pytest.LogCaptureFixture) -> None:
    count = 150
    together = threading.Barrier(count)
    spool.client = spool.connect(spool.nodes[:1])
    spool.client.send_batch("q", [spoolraft.Message("order")] * count)
    spool.fault("delay", "ack", delayMs=500)  # so that all of them are in flight at once
    worker = Worker(
        spool.client, "q", lambda d: (together.wait(), worker.stop(), spool.client.ack(d)), concurrency=count
    )
    worker.run()
    assert spool.stats()["ackedTotal"] == count and "pool is full" not in caplog.text


def test_a_handler_may_settle_its_message(spool: Spool, caplog: pytest.LogCaptureFixture) -> None:
    spool.client.create_queue("bills")
    run_once(spool, lambda d: spool.client.ack_and_send(d, "bills", spoolraft.Message("bill")))
    assert (spool.stats()["total"], spool.stats("bills")["total"], caplog.messages) == (0, 1, [])


def test_a_timeout_cancels_the_handler(spool: Spool) -> None:
    def handler(delivery: Delivery) -> None:
        with contextlib.suppress(Exception):
            delivery.sleep(600)

    run_once(spool, handler, timeout=0.1)
    assert spool.messages()[0]["reason"] == "TimeoutError: the handler timed out after 0.1s: Cancelled"


def test_a_lost_lease_cancels_the_handler(spool: Spool, caplog: pytest.LogCaptureFixture) -> None:
    def handler(delivery: Delivery) -> None:
        spool.client.discard(Delivery(delivery.id, b"", delivery.lease))  # as if another program did
        delivery.sleep(600)

    run_once(spool, handler, lease=3, drain_timeout=600)
    assert "the lease was lost" in caplog.text


@pytest.mark.parametrize(("status", "kind"), [(400, "invalid_token"), (404, "spool_not_found")])
def test_the_first_renewal_that_finds_the_lease_gone_cancels_the_handler(
    scripted: Callable[..., Scripted], status: int, kind: str
) -> None:
    server = scripted((status, {}, json.dumps({"message": "No.", "kind": kind}).encode()))
    delivery = Delivery("1-1", b"", "lease")
    client = spoolraft.Client(server.url, "test", retry_for=0)
    renewer = Renewer(client._transport, client._requests, None)
    renewer.add(delivery, due=True)  # the lease never expires, so only the response can end it
    threading.Thread(target=renewer.run, daemon=True).start()
    with pytest.raises(spoolraft.Cancelled):
        delivery.sleep(120)
    renewer.closed.set()
    assert len(server.paths) == 1


@pytest.mark.parametrize("method", ["renew", "ack", "settle_batch"])
def test_a_handlers_own_request_can_find_the_lease_gone(spool: Spool, method: str) -> None:
    spool.client.send("q", "order")
    delivery = spool.receive()
    spool.client.discard(Delivery(delivery.id, b"", delivery.lease))
    with pytest.raises(spoolraft.Error, match="stale_token"):
        getattr(spool.client, method)([spoolraft.Settlement(delivery)] if method == "settle_batch" else delivery)
    with pytest.raises(spoolraft.Cancelled):
        delivery.raise_if_cancelled()


def test_a_renewal_that_meets_the_handlers_own_ack_does_not_cancel_it(spool: Spool) -> None:
    class RenewsMeanwhile(urllib3.PoolManager):
        def urlopen(self, *args: Any, **options: Any) -> urllib3.BaseHTTPResponse:
            response = super().urlopen(*args, **options)
            with pytest.raises(spoolraft.Refused, match="stale_token"):
                spool.client.renew(delivery)
            return response

    spool.client.send("q", "order")
    delivery = spool.receive()
    spool.connect(pool=RenewsMeanwhile(), prefer_leader=False).ack(delivery)
    delivery.raise_if_cancelled()


def test_a_lease_that_cannot_be_renewed_cancels_the_handler(spool: Spool, caplog: pytest.LogCaptureFixture) -> None:
    spool.fault("503", "renew")
    run_once(spool, lambda d: d.sleep(600), lease=1, drain_timeout=600)
    assert "the lease was lost" in caplog.text


def test_a_shutdown_releases_what_a_lost_receive_leased(spool: Spool) -> None:
    spool.client.send("q", "order")
    spool.fault("delay", "receives", when="after", delayMs=60_000, count=1)
    handled = threading.Event()
    with working(spool, lambda _: handled.set()):
        until(lambda: spool.stats()["pending"] == 1 or handled.is_set())
    assert (spool.injected(), spool.stats()["pending"], spool.stats()["nackedTotal"]) == (1, 0, 0)


def test_a_generator_is_never_acked_without_running(spool: Spool) -> None:
    def handler(_: Delivery) -> Iterator[None]:
        yield

    with pytest.raises(TypeError):
        Worker(spool.client, "q", handler)
    run_once(spool, lambda delivery: handler(delivery))
    assert (spool.stats()["ackedTotal"], spool.stats()["nackedTotal"]) == (0, 1)


def test_a_missing_queue_ends_the_worker_and_restores_signal_handlers(spool: Spool) -> None:
    before = signal.getsignal(signal.SIGINT)
    with pytest.raises(spoolraft.Refused, match="queue_not_found"):
        Worker(spool.client, "missing", broken, concurrency=3).run()
    assert signal.getsignal(signal.SIGINT) is before


def test_settlements_that_share_a_request_have_their_own_outcomes(
    spool: Spool, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    count = 10
    requests: list[str] = []
    discarded: list[str] = []
    together = threading.Barrier(count)

    def observe(operation: str) -> None:
        requests.append(operation)
        if operation == "ack" and requests.count(operation) == 1:
            first_sent.set()
            until(lambda: len(settling) == count)

    def handler(delivery: Delivery) -> None:
        if delivery.text == "3":
            spool.connect().discard(Delivery(delivery.id, b"", delivery.lease))  # as if another program did
            discarded.append(delivery.id)
        together.wait()
        worker.stop()
        if delivery.text != "0":
            first_sent.wait()
        if delivery.text == "5":
            raise spoolraft.Permanent("no such customer")

    first_sent, settling, settle = threading.Event(), [], Settler.settle
    monkeypatch.setattr(Settler, "settle", lambda *args: settling.append(None) or settle(*args))
    monkeypatch.setattr("spoolraft._sharer.MAX_REQUESTS", 1)
    monkeypatch.setattr("spoolraft._sharer.MAX_WAIT", 600)
    spool.client.send_batch("q", [spoolraft.Message(str(n)) for n in range(count)])
    worker = Worker(spool.connect(pool=Observed(observe)), "q", handler, concurrency=count)
    worker.run()
    assert (spool.stats()["ackedTotal"], spool.stats()["failed"]) == (count - 2, 1)
    assert "settle-batch" in requests
    assert [m.split()[1] for m in caplog.messages if "the ack failed" in m] == [f"{discarded[0]}:"]


def test_a_slow_request_does_not_hold_up_other_settlements(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    first_sent = threading.Event()

    def hold_first(operation: str) -> None:
        if operation == "refill" and not first_sent.is_set():
            first_sent.set()
            until(lambda: spool.stats()["ackedTotal"] == 1)
            overtaken.set()

    overtaken = threading.Event()
    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)
    monkeypatch.setattr("spoolraft._sharer.MAX_REQUESTS", 1)
    spool.client.send_batch("q", map(spoolraft.Message, ["first", "second"]))
    observed = spool.connect(pool=Observed(hold_first))
    worker = Worker(observed, "q", lambda d: d.text == "first" or (first_sent.wait(), worker.stop()), concurrency=2)
    worker.run()
    assert overtaken.is_set() and spool.stats()["ackedTotal"] == 2


def test_a_duplicate_input_is_acked(spool: Spool, caplog: pytest.LogCaptureFixture) -> None:
    spool.client.create_queue("bills")
    spool.client.create_topic("billed", dedupWindowSeconds=3600)
    spool.client.subscribe("billed", "bills")
    for _ in range(2):
        run_once(spool, lambda d: spool.client.ack_and_publish(d, "billed", spoolraft.Message("bill", "key")))
    assert (spool.stats()["ackedTotal"], spool.stats("bills")["total"], caplog.messages) == (2, 1, [])


def test_a_lost_lease_does_not_affect_those_renewed_with_it(spool: Spool) -> None:
    spool.client.send_batch("q", [spoolraft.Message("order")] * 3)
    lost, *kept = deliveries = spool.client.receive_batch("q", 3)
    spool.client.discard(Delivery(lost.id, b"", lost.lease))
    renewer = Renewer(spool.client._transport, spool.client._requests, 7200)
    for delivery in deliveries:
        renewer.add(delivery, due=True)
    threading.Thread(target=renewer.run, daemon=True).start()
    until(lambda: all(d._state.deadline > time.monotonic() + 3600 for d in kept))
    renewer.closed.set()
    assert [d._state.lost for d in deliveries] == [True, False, False]


def test_a_worker_that_cannot_continue_ends_those_that_run_with_it(spool: Spool) -> None:
    with pytest.raises(spoolraft.Refused, match="queue_not_found"):
        spoolraft.run_workers(Worker(spool.client, "q", broken), Worker(spool.client, "missing", broken))


def test_quick_handlers_of_one_receive_share_a_settlement(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    for limit in "spoolraft._jobs.QUICK", "spoolraft._jobs.LINGER", "spoolraft._settler.MAX_LINGER":
        monkeypatch.setattr(limit, 60)  # every handler counts as quick, however busy the machine is
    monkeypatch.setattr("spoolraft._jobs.TICK", 2)  # this limits the wait for the first handler, and delays the stop
    requests: list[str] = []
    spool.client.send_batch("q", [spoolraft.Message("order")] * 9)
    spool.client = spool.connect(pool=Observed(requests.append))

    def handle(delivery: spoolraft.Delivery) -> None:
        spool.stats()  # the handlers return at different times

    with working(spool, handle, concurrency=9):
        until(lambda: spool.stats()["ackedTotal"] == 9)
    assert sum(map(requests.count, ["ack", "settle-batch", "refill"])) <= 3  # the first receive asks for one message
