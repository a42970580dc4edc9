package httpapi

import (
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

// headerTraceparent is the W3C's, which propagators of OpenTelemetry write and read.
const headerTraceparent = "Traceparent"

// sendersTrace is the context that messages are kept with which the call sends. What is
// malformed is none.
func (c *call) sendersTrace() fsm.TraceContext {
	if values := c.r.Header[headerTraceparent]; len(values) == 1 {
		return fsm.ParseTraceContext(input.Trim(values[0]))
	}
	return fsm.TraceContext{}
}

// setTrace tells a receiver, or whoever looks at a message, of its sender's trace.
func (c *call) setTrace(t fsm.TraceContext) {
	if t != (fsm.TraceContext{}) {
		c.set(headerTraceparent, t.String())
	}
}

// linkTo links the call's span to the trace of a message that it delivers.
func (c *call) linkTo(t fsm.TraceContext) {
	if c.span == nil || t == (fsm.TraceContext{}) {
		return
	}
	from := w3c.Extract(context.Background(), propagation.MapCarrier{"traceparent": t.String()})
	c.span.AddLink(trace.Link{SpanContext: trace.SpanContextFromContext(from)})
}

var w3c propagation.TraceContext

// startSpan begins the span of the call, below the one that its traceparent names.
// Whether it is recorded says the client, or where it says nothing the sampler.
func (c *call) startSpan() {
	if c.s.tracer == nil || c.op.scope == 0 {
		return // public, or no call that exists
	}
	_, span := c.s.tracer.Start(w3c.Extract(context.Background(), propagation.HeaderCarrier(c.r.Header)), c.op.method+" "+c.op.path,
		trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(c.start))
	if span.IsRecording() {
		c.span = span
	}
}

// traced is ctx below the call's span.
func (c *call) traced(ctx context.Context) context.Context {
	if c.span == nil {
		return ctx
	}
	return trace.ContextWithSpan(ctx, c.span)
}

// endSpan has the same of the call as the access log.
func (c *call) endSpan() {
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
	if c.messageID.Message != 0 {
		c.span.SetAttributes(attribute.String("spoolraft.message.id", format.ID(c.messageID)))
	}
	c.describeMessaging()
	if c.status >= http.StatusInternalServerError {
		c.span.SetStatus(codes.Error, "")
	}
	c.span.End()
}

// describeMessaging says what the call did with messages, by the conventions for messaging.
func (c *call) describeMessaging() {
	var sort attribute.KeyValue
	name := c.op.name
	if c.sqs != nil {
		name = c.sqs.Action.Native
	}
	switch {
	case name == "send", name == "send_batch", name == "ack_and_send":
		sort = semconv.MessagingOperationTypeSend
	case name == "receive", name == "receive_batch":
		sort = semconv.MessagingOperationTypeReceive
	case c.op.command != 0, name == "settle_batch", name == "ack", name == "renew":
		sort = semconv.MessagingOperationTypeSettle
	default:
		return
	}
	c.span.SetAttributes(semconv.MessagingSystemNameKey.String("spoolraft"), sort, semconv.MessagingOperationName(c.op.name))
	if c.queue != "" {
		c.span.SetAttributes(semconv.MessagingDestinationName(c.queue))
	}
	if c.messageID.Message != 0 {
		c.span.SetAttributes(semconv.MessagingMessageID(format.ID(c.messageID)))
	}
	if c.items != 0 {
		c.span.SetAttributes(semconv.MessagingBatchMessageCount(c.items))
	}
}
