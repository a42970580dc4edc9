"""Brief leases, renewals, and the log of long jobs."""

import json
import math
import re
import threading
import time
from collections.abc import Callable
from typing import Any

import pytest
from conftest import Preferences, Scripted, Spool, run_once, until, working

from spoolraft import Cancelled, Client, Delivery, Message
from spoolraft._jobs import Jobs
from spoolraft._lease import Renewer, _Renewal


@pytest.fixture(autouse=True)
def short_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)


def left(delivery: Delivery) -> float:
    return delivery._state.deadline - time.monotonic()


@pytest.mark.parametrize(
    ("fast", "options", "is_brief"),
    [(600, {}, True), (600, {"prefetch": False}, True), (600, {"lease": 3600}, False), (0, {}, False)],
)
def test_only_a_fast_worker_gets_brief_leases(
    spool: Spool, fast: float, options: dict[str, Any], is_brief: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._slots.FAST", fast)
    monkeypatch.setattr("spoolraft._lease.BRIEF_PAUSE", 600)
    spool.client.update_queue("q", leaseTimeoutSeconds=3600)
    spool.client.send_batch("q", [Message("order")] * 2)
    brief = []
    with working(spool, lambda delivery: brief.append(left(delivery) <= 25), **options):
        until(lambda: len(brief) == 2)
    assert brief == [False, is_brief]


def test_a_long_job_of_a_fast_worker_gets_the_full_lease(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    def handle(delivery: Delivery) -> None:
        if delivery.text == "long":
            pauses.append(first_pauses[delivery])
            until(lambda: left(delivery) > 1800)

    def record(renewal: _Renewal, pause: float) -> None:
        first_pauses.setdefault(renewal.delivery, pause)
        wait(renewal, pause / 10)

    pauses, first_pauses, wait = [], {}, _Renewal.wait
    monkeypatch.setattr(_Renewal, "wait", record)
    monkeypatch.setattr("spoolraft._slots.FAST", 600)
    spool.client.update_queue("q", leaseTimeoutSeconds=3600)
    spool.client.send_batch("q", [Message("quick"), Message("long")])
    with working(spool, handle):
        until(lambda: spool.stats()["ackedTotal"] == 2)
    assert pauses == [1]


@pytest.mark.parametrize("nacks", [0, 1])
def test_a_message_whose_lease_has_expired_starts_with_the_full_lease(
    spool: Spool, nacks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._slots.Slots.is_fast", True)
    monkeypatch.setattr("spoolraft._lease.BRIEF_PAUSE", 600)
    spool.client.update_queue("q", leaseTimeoutSeconds=3600)
    spool.client.send("q", "order")
    for _ in range(nacks):
        spool.client.nack(spool.client.receive("q"), reason="timeout", delay=0)
    spool.client.receive("q", lease=1)
    lengths = []
    with working(spool, lambda delivery: lengths.append(left(delivery))):
        until(lambda: lengths)
    assert lengths[0] > 1800


@pytest.mark.parametrize("timeout", [3600, 0])
def test_a_purge_reaches_a_handler_however_long_its_lease_is(
    spool: Spool, timeout: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    def handle(delivery: Delivery) -> None:
        until(lambda: len(pool.of("renew")) >= 2)
        spool.client.purge_queue("q")
        with pytest.raises(Cancelled):
            delivery.sleep(60)
        reasons.append(delivery.cancel_reason)

    monkeypatch.setattr("spoolraft._lease.LONGEST_PAUSE", 0.01)
    reasons, pool = [], Preferences()
    spool.client = spool.connect(pool=pool)
    spool.client.update_queue("q", leaseTimeoutSeconds=timeout)
    run_once(spool, handle, drain_timeout=600)
    assert reasons == ["lost"]


def test_one_request_renews_several_leases_and_tells_their_deadlines(spool: Spool) -> None:
    spool.client.send_batch("q", [Message("order")] * 2)
    deliveries = spool.client.receive_batch("q", 2)
    pool = Preferences()
    client = spool.connect(pool=pool, prefer_leader=False)
    deadlines = Renewer(client._transport, client._requests, 7200)._renew(deliveries, counts=False)
    assert deadlines == [pytest.approx(time.monotonic() + 7200, abs=600)] * 2
    assert pool.seen == [("settle-batch", "guard-last-attempt")]


RENEWED = [
    {"status": 410, "kind": "stale_token", "message": "No."},
    {"status": 204},
    {"status": 204, "leaseExpiresAt": "2001-01-01T01:00:00Z"},
    {"status": 204, "leaseExpiresAt": "2001-01-01T02:00:00Z"},
]


@pytest.mark.parametrize(
    ("headers", "expected"),
    [({"Spooler-Lease-Remaining-Ms": "3600000"}, [math.inf, 3600, 7200]), ({}, [math.inf] * 3)],
)
def test_the_remaining_time_is_that_of_the_first_lease_that_expires(
    scripted: Callable[..., Scripted], headers: dict[str, str], expected: list[float]
) -> None:
    client = Client(scripted((200, headers, json.dumps({"items": RENEWED}).encode())).url, "test")
    deliveries = [Delivery("1-1", b"", "lease") for _ in RENEWED]
    error, *deadlines = Renewer(client._transport, client._requests, None)._renew(deliveries, counts=False)
    assert error.kind == "stale_token"
    assert [deadline - time.monotonic() for deadline in deadlines] == pytest.approx(expected, abs=600)


def test_only_the_first_of_consecutive_failures_is_reported(
    scripted: Callable[..., Scripted], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._lease.ERROR_PAUSE", 0)
    monkeypatch.setattr("spoolraft._lease.LONGEST_PAUSE", 0)
    suspended = (402, {}, b'{"message": "Suspended."}')
    server = scripted(suspended, suspended, (204, {}, b""), suspended)
    client, errors = Client(server.url, "test"), []
    renewer = Renewer(client._transport, client._requests, None, lambda _, error: errors.append(error))
    renewer.add(Delivery("1-1", b"", "lease"), due=True)
    threading.Thread(target=renewer.run, daemon=True).start()
    until(lambda: len(server.paths) >= 6)
    renewer.closed.set()
    assert len(errors) == 2


@pytest.mark.parametrize(
    ("timeout", "lease", "expected"), [(3600, None, [3600, 7200]), (3600, 7200, [7200, 14400]), (0, None, [300, 600])]
)
def test_a_long_job_is_logged_at_growing_intervals(
    spool: Spool,
    timeout: int,
    lease: int | None,
    expected: list[float],
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The handler moves its own start into the past, first to just before each threshold and then beyond it."""

    def logged() -> list[tuple[str, str]]:
        return re.findall(r"queue q: the handler of message (\S+) has been running for (\d+)s", caplog.text)

    def handle(delivery: Delivery) -> None:
        ids.append(delivery.id)
        until(lambda: calls, 0.005)
        for count, threshold in enumerate(expected):
            calls[0].started_at = time.monotonic() - threshold * 0.8
            await_ticks()
            assert len(logged()) == count
            calls[0].started_at = time.monotonic() - threshold * 1.1 ** (count + 1)
            until(lambda count=count: len(logged()) > count, 0.005)

    def await_ticks() -> None:
        goal = len(ticks) + 2
        until(lambda: len(ticks) >= goal, 0.005)

    ids, calls, ticks, process, resume_all = [], [], [], Jobs._process, Jobs._resume_all
    monkeypatch.setattr(Jobs, "_process", lambda *args: calls.append(args[2]) or process(*args))
    monkeypatch.setattr(Jobs, "_resume_all", lambda jobs: resume_all(jobs) or ticks.append(None))
    monkeypatch.setattr("spoolraft._jobs.TICK", 0.005)
    spool.client.update_queue("q", leaseTimeoutSeconds=timeout)
    run_once(spool, handle, lease=lease)
    assert spool.stats()["ackedTotal"] == 1
    assert [message_id for message_id, _ in logged()] == ids * 2
