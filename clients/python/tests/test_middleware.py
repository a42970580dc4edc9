"""Middleware, the tracing that is built on it, and a worker's probes."""

import asyncio
import contextlib
from collections.abc import Iterator
from typing import Any

import pytest
import urllib3
from conftest import Observed, Spool, run_once, until
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from spoolraft import Delivery, Message, Middleware, NotNow, Permanent, Refused, Sending, Worker, otel


@pytest.fixture
def spans(monkeypatch: pytest.MonkeyPatch) -> InMemorySpanExporter:
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(otel, "_tracer", provider.get_tracer("test"))
    return exporter


class Overwriting(urllib3.PoolManager):
    """Replaces the trace context of each request, as HTTP instrumentation does."""

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        options["headers"]["traceparent"] = f"00-{'1' * 32}-{'1' * 16}-01"
        return super().urlopen(method, url, redirect, **options)


class Careless(Middleware):
    @contextlib.contextmanager
    def send(self, sending: Sending) -> Iterator[None]:
        del sending.messages[1:]
        with contextlib.suppress(Exception):
            yield
        raise RuntimeError("too late")

    def handle(self, queue: str, delivery: Delivery) -> contextlib.suppress:
        return contextlib.suppress(Exception)


def test_every_way_of_sending_carries_its_span(spool: Spool, spans: InMemorySpanExporter) -> None:
    client, message = spool.connect(middleware=[otel.Tracing()], pool=Overwriting()), Message("x")
    client.create_topic("t")
    client.subscribe("t", "q")
    client.send("q", "x")
    client.publish("t", "x", attributes={"large": "x" * 3000})
    client.send_batch("q", [message])
    client.publish_batch("t", [message])
    got = client.receive_batch("q", 10)
    client.ack_and_send(got[0], "q", message)
    client.ack_and_publish(got[1], "t", message)
    got += client.receive_batch("q", 10)
    ended = spans.get_finished_spans()
    assert [span.name for span in ended] == ["send q", "publish t"] * 3
    assert [int(d.traceparent.split("-")[2], 16) for d in got] == [span.context.span_id for span in ended]
    client.send("q", "x", traceparent=got[0].traceparent)
    assert spool.receive().traceparent == got[0].traceparent


@pytest.mark.parametrize("form", ["plain", "async", "returns a coroutine"])
def test_a_handler_runs_in_its_span(
    spool: Spool, spans: InMemorySpanExporter, caplog: pytest.LogCaptureFixture, form: str
) -> None:
    def fail(_: Delivery) -> None:
        worker.stop()
        trace.get_current_span().set_attribute("inside", True)
        raise KeyError("order")

    async def fail_later(delivery: Delivery) -> None:
        await asyncio.sleep(0)
        fail(delivery)

    client = spool.connect(middleware=[otel.Tracing()])
    client.send("q", "x")
    worker = Worker(client, "q", {"plain": fail, "async": fail_later}.get(form, lambda d: fail_later(delivery=d)))
    worker.run()
    send, process = spans.get_finished_spans()
    assert (process.name, process.parent.span_id, process.status.is_ok) == ("process q", send.context.span_id, False)
    assert (
        dict(process.attributes).items() >= {"inside": True, "spoolraft.attempt": 1, "error.type": "KeyError"}.items()
    )
    assert {record.name for record in caplog.records} == {"spoolraft"}  # OpenTelemetry logs an exit in another context


@pytest.mark.parametrize("error", ["TimeoutError", "KeyError"])
def test_a_span_names_what_has_failed_the_attempt(spool: Spool, spans: InMemorySpanExporter, error: str) -> None:
    def handle(_: Delivery) -> None:
        worker.stop()
        if error == "KeyError":
            raise Permanent("no such order") from KeyError("order")
        until(lambda: spool.stats()["nackedTotal"])

    spool.client.send("q", "x")
    timeout = 0.1 if error == "TimeoutError" else 60
    worker = Worker(spool.connect(middleware=[otel.Tracing()]), "q", handle, timeout=timeout)
    worker.run()
    until(spans.get_finished_spans)
    assert spans.get_finished_spans()[0].attributes["error.type"] == error


def test_a_postponement_does_not_fail_its_span(spool: Spool, spans: InMemorySpanExporter) -> None:
    def handle(_: Delivery) -> None:
        raise NotNow(3600)

    spool.client = spool.connect(middleware=[otel.Tracing()])
    run_once(spool, handle)
    [span] = (span for span in spans.get_finished_spans() if span.name == "process q")
    assert span.status.is_ok and "error.type" not in span.attributes and not span.events


def test_middleware_cannot_hide_an_outcome(spool: Spool) -> None:
    spool.client = spool.connect(middleware=[Careless()])
    with pytest.raises(Refused):
        spool.client.send("missing", "x")
    with pytest.raises(ValueError, match="add or remove"):
        spool.client.send_batch("q", [Message("a"), Message("b")])
    run_once(spool, lambda _: 1 / 0)
    assert (len(spool.messages()), spool.stats()["ackedTotal"]) == (1, 0)
    with pytest.raises(TypeError, match="instances"):
        spool.connect(middleware=[Careless])


def test_the_probes_of_a_busy_worker(spool: Spool) -> None:
    cut, seen = set(), []

    def link(route: str) -> None:
        if route in cut:
            raise urllib3.exceptions.ProtocolError("the link is cut")

    def handle(_: Delivery) -> None:
        until(worker.ready)
        cut.add("readyz")
        seen.append((worker.alive(), worker.ready()))
        cut.clear()
        worker.stop()
        seen.append((worker.alive(), worker.ready()))

    spool.client.send("q", "x")
    worker = Worker(spool.connect(pool=Observed(link)), "q", handle)
    worker.run()
    assert seen == [(True, False)] * 2
    assert not worker.alive()
