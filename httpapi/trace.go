package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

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

// headerMessageTraceparent overrides headerTraceparent as the context to store, because HTTP instrumentation
// and proxies replace that header.
const headerMessageTraceparent = "Message-Traceparent"

// senderTrace returns the trace context to store with the messages that the request sends. It
// ignores a malformed header.
func (c *request) senderTrace() fsm.TraceContext {
	return cmp.Or(c.traceIn(headerMessageTraceparent), c.traceIn(headerTraceparent))
}

func (c *request) traceIn(header string) fsm.TraceContext {
	if values := c.r.Header[header]; len(values) == 1 {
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
	c.startDeferredSpan()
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
//
// A receive that would begin a trace gets its span only when it settles or delivers a message, or fails, so that
// idle workers make no traces.
func (c *request) startSpan() {
	if c.s.tracer == nil || c.op.scope == 0 {
		return // Unknown operations and operations that need no scope are not traced.
	}
	beginsTrace := c.traceIn(headerTraceparent) == fsm.TraceContext{}
	if c.spanDeferred = beginsTrace && c.isReceive(); !c.spanDeferred {
		c.openSpan()
	}
}

func (c *request) startDeferredSpan() {
	if c.spanDeferred {
		c.spanDeferred = false
		c.openSpan()
	}
}

// nativeName returns the name of the operation or, for SQS, of its counterpart.
func (c *request) nativeName() string {
	if c.sqs != nil {
		return c.sqs.Action.Native
	}
	return c.op.name
}

func (c *request) isReceive() bool {
	name := c.nativeName()
	return name == "receive" || name == "receive_batch"
}

func (c *request) openSpan() {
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

// traceQueueOf names the queue of a token in the span. A token has only the queue's number, so this reads the
// node's own state.
func (c *request) traceQueueOf(token fsm.Token) {
	if c.span == nil {
		return
	}
	id := fsm.MessageID{Queue: token.Queue, Message: token.Message}
	result, err := c.s.broker.ReadStale(context.Background(), fsm.Query{Kind: fsm.QueryFind, Spool: c.spool, Message: id})
	if err == nil && len(result.Found) > 0 {
		queue := result.Found[0].Queue
		c.span.SetAttributes(attribute.String("spoolraft.queue", queue), semconv.MessagingDestinationName(queue))
	}
}

// traceQueueOfAll names the queue of a batch of settlements, unless they have several.
func (c *request) traceQueueOfAll(settlements []fsm.Command) {
	if c.span == nil || len(settlements) == 0 {
		return
	}
	first := settlements[0].Token
	if !slices.ContainsFunc(settlements, func(s fsm.Command) bool { return s.Token.Queue != first.Queue }) {
		c.traceQueueOf(first)
	}
}

// traceSettlements records how many settlements a receive carries.
func (c *request) traceSettlements(count int) {
	c.settlements = count
	c.startDeferredSpan()
	if c.span != nil {
		c.span.SetAttributes(attribute.Int("spoolraft.batch.settlement_count", count))
	}
}

// traceItems marks the span if items of a batch have failed, which the response's status does not show.
func (c *request) traceItems(outcome string, count int) {
	if c.span == nil || outcome == outcomeOK || outcome == outcomeDuplicate {
		return
	}
	if c.failedItems == 0 {
		c.failSpan(outcome)
	}
	c.failedItems += count
	c.span.SetAttributes(attribute.Int("spoolraft.batch.failed_count", c.failedItems))
}

func (c *request) failSpan(errorType string) {
	c.span.SetStatus(codes.Error, "")
	c.span.SetAttributes(semconv.ErrorTypeKey.String(errorType))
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
		c.failSpan(c.result())
	}
	c.span.End()
}

// describeMessaging adds the attributes of OpenTelemetry's messaging conventions to the span.
func (c *request) describeMessaging() {
	var operationType attribute.KeyValue
	name := c.nativeName()
	onlySettles := c.settlements > 0 && c.items == 0
	switch {
	case name == "send", name == "send_and_wait", name == "send_batch", name == "ack_and_send", name == "ack_and_send_batch", name == "publish", name == "publish_batch":
		operationType = semconv.MessagingOperationTypeSend
	case c.isReceive() && !onlySettles:
		operationType = semconv.MessagingOperationTypeReceive
	case onlySettles, c.op.command != 0, name == "settle_batch", name == "ack", name == "renew":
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
