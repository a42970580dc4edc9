"""Keeps a worker's own requests out of traces, whatever instruments the process."""

import contextlib
import sys
from collections.abc import Iterator
from contextvars import ContextVar

# Samplers that follow a parent see its flag, and those that use a ratio reject the highest trace id.
TRACE_ID, SPAN_ID = (1 << 128) - 1, 1
UNSAMPLED = f"00-{TRACE_ID:032x}-{SPAN_ID:016x}-00"

is_untraced: ContextVar[bool] = ContextVar("is_untraced", default=False)


@contextlib.contextmanager
def untraced() -> Iterator[None]:
    """Uses OpenTelemetry only if the application has loaded it."""
    with contextlib.ExitStack() as stack:
        stack.callback(is_untraced.reset, is_untraced.set(True))
        if "opentelemetry.trace" in sys.modules:
            from opentelemetry import context, trace

            # HTTP instrumentation obeys the key, and then adds no header. Any other gets an unsampled parent.
            parent = trace.NonRecordingSpan(trace.SpanContext(TRACE_ID, SPAN_ID, is_remote=False))
            silent = context.set_value("suppress_instrumentation", True, trace.set_span_in_context(parent))
            stack.callback(context.detach, context.attach(silent))
        yield
