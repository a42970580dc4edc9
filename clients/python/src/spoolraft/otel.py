"""Spans for sends and handlers, by OpenTelemetry's messaging conventions. It needs the package opentelemetry-api."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace

try:
    from opentelemetry import trace
    from opentelemetry.context import Context
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator
except ImportError as e:
    raise ImportError("Tracing needs OpenTelemetry's API. Run: pip install opentelemetry-api") from e

from ._errors import Error, NotNow, Permanent
from ._log import describe
from ._messages import Delivery, Sent
from ._middleware import Middleware, Sending
from ._untraced import is_untraced

__all__ = ["Tracing"]

_w3c = TraceContextTextMapPropagator()  # a message stores this format, whatever the application's propagator is
_tracer = trace.get_tracer("spoolraft")


class Tracing(Middleware):
    """Gives each send a span whose context its messages carry, and each attempt a span that continues that trace."""

    @contextlib.contextmanager
    def send(self, sending: Sending) -> Iterator[None]:
        if is_untraced.get():  # the outbox's relay must not pass its unsampled context on to messages
            yield
            return
        own = [m.traceparent for m in sending.messages if m.traceparent]
        kind = trace.SpanKind.CLIENT if len(own) == len(sending.messages) else trace.SpanKind.PRODUCER
        with _span(sending.operation, sending.destination, kind, [_context_of(text) for text in own]) as span:
            traceparent = _current_traceparent()
            sending.messages = [m if m.traceparent else replace(m, traceparent=traceparent) for m in sending.messages]
            if len(sending.messages) != 1:
                span.set_attribute("messaging.batch.message_count", len(sending.messages))
            yield
            if len(sending.results) == 1 and isinstance(sent := sending.results[0], Sent):
                span.set_attribute("messaging.message.id", sent.id)

    @contextlib.contextmanager
    def handle(self, queue: str, delivery: Delivery) -> Iterator[None]:
        sender = _context_of(delivery.traceparent or "")
        with _span("process", queue, trace.SpanKind.CONSUMER, [sender], parent=sender) as span:
            span.set_attributes({"messaging.message.id": delivery.id, "spoolraft.attempt": delivery.retries + 1})
            yield


def _creation_context(queue: str) -> str | None:
    """Returns the traceparent for a message that is sent later, perhaps by another process."""
    with _span("create", queue, trace.SpanKind.PRODUCER, []):
        return _current_traceparent()


def _task_span(name: str) -> contextlib.AbstractContextManager[trace.Span]:
    """Surrounds the function of a Django task, within the span of its attempt."""
    return _as_current(_tracer.start_span(f"run {name}", attributes={"code.function.name": name}))


def _current_traceparent() -> str | None:
    carrier: dict[str, str] = {}
    _w3c.inject(carrier)
    return carrier.get("traceparent")


def _context_of(traceparent: str) -> Context:
    return _w3c.extract({"traceparent": traceparent}, Context())


def _span(
    operation: str, destination: str, kind: trace.SpanKind, linked: Sequence[Context], parent: Context | None = None
) -> contextlib.AbstractContextManager[trace.Span]:
    attributes = {
        "messaging.system.name": "spoolraft",
        "messaging.operation.name": operation,
        "messaging.operation.type": "send" if operation == "publish" else operation,
        "messaging.destination.name": destination,
    }
    targets = (trace.get_current_span(context).get_span_context() for context in linked)
    links = [trace.Link(target) for target in targets if target.is_valid]
    return _as_current(_tracer.start_span(f"{operation} {destination}", parent, kind, attributes, links))


@contextlib.contextmanager
def _as_current(span: trace.Span) -> Iterator[trace.Span]:
    with trace.use_span(span, end_on_exit=True, record_exception=False, set_status_on_exception=False):
        try:
            yield span
        except NotNow:  # a postponement is no failure
            raise
        except BaseException as e:  # OpenTelemetry itself would not record a cancellation
            span.set_attribute("error.type", _error_type(e))
            span.set_status(trace.StatusCode.ERROR, describe(e))
            span.record_exception(e)
            raise


def _error_type(e: BaseException) -> str:
    for _ in range(3):  # Django's backend wraps a task's last error twice, and causes can form a cycle
        if isinstance(e, Permanent) and e.__cause__:
            e = e.__cause__
    return e.kind if isinstance(e, Error) and e.kind else type(e).__qualname__
