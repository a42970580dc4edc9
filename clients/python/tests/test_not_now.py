"""Handlers that postpone their message and pause their worker."""

import logging
import math
import pickle
import threading
from datetime import timedelta

import pytest
from conftest import Observed, Spool, until, working

from spoolraft import Delivery, Message, NotNow, Settlement, Worker


@pytest.fixture(autouse=True)
def short_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("spoolraft._receiver.POLL_WAIT", 0)


@pytest.mark.parametrize(
    ("delay", "seconds"), [(2.1, 3), (0, 1), (-5, 1), (math.nan, 1), (10**9, 604_800), (math.inf, 604_800)]
)
def test_a_delay_is_whole_seconds_up_to_a_week(delay: float, seconds: int) -> None:
    copy = pickle.loads(pickle.dumps(NotNow(delay, reason="busy")))
    assert (copy.delay, str(copy)) == (seconds, "busy")


@pytest.mark.parametrize("delay", ["10", None, timedelta(seconds=10)])
def test_a_delay_that_is_no_number_is_rejected(delay: float) -> None:
    with pytest.raises(TypeError, match="number of seconds"):
        NotNow(delay)


@pytest.mark.parametrize("is_async", [False, True])
def test_the_message_is_postponed_and_the_buffer_is_released(
    spool: Spool, is_async: bool, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def handle(delivery: Delivery) -> None:
        handled.append(delivery)
        if worker._slots.has_buffered:
            raise NotNow(3600, "the service is busy")

    async def handle_async(delivery: Delivery) -> None:
        handle(delivery)

    monkeypatch.setattr("spoolraft._slots.HORIZON", 600)
    monkeypatch.setattr("spoolraft._slots.START_WITHIN", 600)
    caplog.set_level(logging.INFO, "spoolraft")
    handled = []
    spool.client.send_batch("q", [Message(str(n)) for n in range(20)])
    worker = Worker(spool.client, "q", handle_async if is_async else handle)
    running = threading.Thread(target=worker.run, daemon=True)
    running.start()
    until(lambda: spool.stats()["delayed"] and not spool.stats()["pending"] and caplog.records)
    assert worker.ready()
    worker.stop()
    running.join()
    postponed, *released = spool.messages()
    assert (postponed["id"], postponed["retries"], postponed["reason"]) == (handled[-1].id, 0, "the service is busy")
    assert {(message["state"], message["retries"]) for message in released} == {("visible", 0)}
    assert spool.receive().text == str(len(handled))
    assert caplog.record_tuples == [
        ("spoolraft", logging.INFO, "queue q: the worker pauses for 3600s: the service is busy")
    ]


def test_what_a_receive_in_flight_gets_is_released(spool: Spool) -> None:
    def hold_second_receive(route: str) -> None:
        routes.append(route)
        if route == "recv-batch" and routes.count(route) == 2:
            receiving.set()
            until(lambda: spool.stats()["delayed"])

    def handle(delivery: Delivery) -> None:
        handled.append(delivery.text)
        receiving.wait()
        raise NotNow(3600)

    routes, handled, receiving = [], [], threading.Event()
    spool.client.send_batch("q", [Message("first"), Message("second")])
    spool.client = spool.connect(pool=Observed(hold_second_receive))
    with working(spool, handle, concurrency=2):
        until(lambda: "release" in routes and not spool.stats()["pending"])
    assert (handled, routes.count("recv-batch"), routes.count("postpone")) == (["first"], 2, 1)


def test_other_workers_do_not_pause(spool: Spool) -> None:
    def handle(delivery: Delivery) -> None:
        if delivery.text == "busy":
            raise NotNow(3600)

    spool.client.send_batch("q", [Message("busy"), Message("for another worker")])
    with working(spool, handle):
        until(lambda: spool.stats()["delayed"])
        with working(spool, handle):
            until(lambda: spool.stats()["ackedTotal"] == 1)


def test_a_worker_continues_after_its_pause(spool: Spool) -> None:
    def handle(delivery: Delivery) -> None:
        if not delivery.reason:
            raise NotNow(1)

    spool.client.update_queue("q", maxRetries=0)
    spool.client.send("q", "order")
    with working(spool, handle):
        until(lambda: spool.stats()["ackedTotal"] == 1)


def test_a_batch_can_carry_a_postponement(spool: Spool) -> None:
    spool.client.send_batch("q", [Message("order")] * 2)
    done, busy = spool.client.receive_batch("q", 2)
    spool.client.settle_batch([Settlement(done), Settlement(busy, "postpone", 3600, "busy")])
    assert [(m["state"], m["retries"], m["reason"]) for m in spool.messages()] == [("delayed", 0, "busy")]
