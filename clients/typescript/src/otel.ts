// Spans for sends and handlers, by OpenTelemetry's messaging conventions. Only this module needs @opentelemetry/api.

import {
  type Context,
  context,
  isSpanContextValid,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import { describe, isError, NotNowError, SpoolraftError } from "./errors.js";
import type { Middleware } from "./middleware.js";

interface Operation {
  name: "send" | "publish" | "process";
  destination: string;
  kind: SpanKind;
  parent: Context;
  linked: (SpanContext | undefined)[];
}

/** Gives each send a span whose context its messages carry, and each attempt a span that continues that trace. */
export function tracing(): Middleware {
  return {
    send({ operation, destination, messages }, next) {
      const linked = messages.map((message) => parse(message.traceparent));
      const kind = linked.includes(undefined) ? SpanKind.PRODUCER : SpanKind.CLIENT;
      return inSpan({ name: operation, destination, kind, parent: context.active(), linked }, async (span) => {
        const traceparent = format(span.spanContext());
        for (const message of messages) message.traceparent ??= traceparent;
        if (messages.length !== 1) span.setAttribute("messaging.batch.message_count", messages.length);
        const results = await next();
        if (results.length === 1) span.setAttribute("messaging.message.id", results[0].id);
      });
    },
    handle(queue, delivery, next) {
      const sender = parse(delivery.traceparent);
      const parent = sender ? trace.setSpanContext(ROOT_CONTEXT, sender) : ROOT_CONTEXT;
      return inSpan(
        { name: "process", destination: queue, kind: SpanKind.CONSUMER, parent, linked: [sender] },
        (span) => {
          span.setAttributes({ "messaging.message.id": delivery.id, "spoolraft.attempt": delivery.retries + 1 });
          return next();
        },
      );
    },
  };
}

function inSpan({ name, destination, kind, parent, linked }: Operation, work: (span: Span) => unknown): Promise<void> {
  const attributes = {
    "messaging.system.name": "spoolraft",
    "messaging.operation.name": name,
    "messaging.operation.type": name === "publish" ? "send" : name,
    "messaging.destination.name": destination,
  };
  const options = { kind, attributes, links: linked.flatMap((target) => (target ? [{ context: target }] : [])) };
  return trace.getTracer("spoolraft").startActiveSpan(`${name} ${destination}`, options, parent, async (span) => {
    try {
      await work(span);
    } catch (error) {
      const postponed = name === "process" && error instanceof NotNowError;
      if (!postponed) recordFailure(span, error);
      throw error;
    } finally {
      span.end();
    }
  });
}

function recordFailure(span: Span, error: unknown): void {
  span.setAttribute("error.type", errorType(error));
  span.setStatus({ code: SpanStatusCode.ERROR, message: describe(error) });
  span.recordException(isError(error) ? error : describe(error));
}

function errorType(error: unknown): string {
  if (error instanceof SpoolraftError && error.kind) return error.kind;
  return isError(error) ? error.name : "_OTHER";
}

/** A message stores the W3C format whatever the application's propagator is, and the API has no parser for it. */
function parse(traceparent = ""): SpanContext | undefined {
  const [, traceId, spanId, flags] = /^00-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})$/.exec(traceparent) ?? [];
  return traceId ? { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true } : undefined;
}

function format(span: SpanContext): string | undefined {
  if (!isSpanContextValid(span)) return undefined; // No SDK is registered.
  return `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, "0")}`;
}
