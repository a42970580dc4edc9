package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// headerTraceparent is the W3C trace context header, which OpenTelemetry propagators use.
const headerTraceparent = "Traceparent"

// senderTrace returns the trace context to store with the messages that the request sends. It
// ignores a malformed header.
func (c *request) senderTrace() fsm.TraceContext {
	if values := c.r.Header[headerTraceparent]; len(values) == 1 {
		return fsm.ParseTraceContext(input.Trim(values[0]))
	}
	return fsm.TraceContext{}
}

// setTrace sets the response header that carries the sender's trace context for a received or inspected
// message.
func (c *request) setTrace(t fsm.TraceContext) {
	if t != (fsm.TraceContext{}) {
		c.set(headerTraceparent, t.String())
	}
}

// linkTo links the request's span to the trace of a message that it delivers.
func (c *request) linkTo(t fsm.TraceContext) {
	if c.span == nil || t == (fsm.TraceContext{}) {
		return
	}
	from := w3c.Extract(context.Background(), propagation.MapCarrier{"traceparent": t.String()})
	c.span.AddLink(trace.Link{SpanContext: trace.SpanContextFromContext(from)})
}

var w3c propagation.TraceContext

// startSpan starts the request's span. If the request has a traceparent header, the span is a child of the
// client's span, and the client decides whether it is recorded. Without that header, the tracer's sampler
// decides.
func (c *request) startSpan() {
	if c.s.tracer == nil || c.op.scope == 0 {
		return // Unknown operations and operations that need no scope are not traced.
	}
	_, span := c.s.tracer.Start(w3c.Extract(context.Background(), propagation.HeaderCarrier(c.r.Header)), c.op.method+" "+c.op.path,
		trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(c.start))
	if span.IsRecording() {
		c.span = span
	}
}

// traced returns ctx with the request's span, if there is one.
func (c *request) traced(ctx context.Context) context.Context {
	if c.span == nil {
		return ctx
	}
	return trace.ContextWithSpan(ctx, c.span)
}

// endSpan ends the request's span, with attributes like those of the access log.
func (c *request) endSpan() {
	if c.span == nil {
		return
	}
	c.span.SetAttributes(
		semconv.HTTPRequestMethodKey.String(knownMethod(c.r.Method)),
		semconv.HTTPRoute(c.op.path),
		semconv.HTTPResponseStatusCode(c.status),
		attribute.String("spoolraft.outcome", c.result()),
		attribute.String("spoolraft.request.id", c.id),
	)
	if c.spool != "" {
		c.span.SetAttributes(attribute.String("spoolraft.spool", c.spool))
	}
	if c.queue != "" {
		c.span.SetAttributes(attribute.String("spoolraft.queue", c.queue))
	}
	if c.topic != "" {
		c.span.SetAttributes(attribute.String("spoolraft.topic", c.topic))
	}
	if c.messageID.Message != 0 {
		c.span.SetAttributes(attribute.String("spoolraft.message.id", format.ID(c.messageID)))
	}
	c.describeMessaging()
	if c.status >= http.StatusInternalServerError {
		c.span.SetStatus(codes.Error, "")
	}
	c.span.End()
}

// describeMessaging adds the attributes of OpenTelemetry's messaging conventions to the span.
func (c *request) describeMessaging() {
	var operationType attribute.KeyValue
	name := c.op.name
	if c.sqs != nil {
		name = c.sqs.Action.Native
	}
	switch {
	case name == "send", name == "send_batch", name == "ack_and_send", name == "publish", name == "publish_batch":
		operationType = semconv.MessagingOperationTypeSend
	case name == "receive", name == "receive_batch":
		operationType = semconv.MessagingOperationTypeReceive
	case c.op.command != 0, name == "settle_batch", name == "ack", name == "renew":
		operationType = semconv.MessagingOperationTypeSettle
	default:
		return
	}
	c.span.SetAttributes(semconv.MessagingSystemNameKey.String("spoolraft"), operationType, semconv.MessagingOperationName(c.op.name))
	if destination := cmp.Or(c.topic, c.queue); destination != "" {
		c.span.SetAttributes(semconv.MessagingDestinationName(destination))
	}
	if c.messageID.Message != 0 {
		c.span.SetAttributes(semconv.MessagingMessageID(format.ID(c.messageID)))
	}
	if c.items != 0 {
		c.span.SetAttributes(semconv.MessagingBatchMessageCount(c.items))
	}
}
