package channel

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
)

// w3c propagates trace contexts in W3C headers.
var w3c propagation.TraceContext

// traceOf returns the trace context of ctx in the form that a message stores.
func traceOf(ctx context.Context) fsm.TraceContext {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return fsm.TraceContext{}
	}
	carrier := propagation.MapCarrier{}
	w3c.Inject(ctx, carrier)
	return fsm.ParseTraceContext(carrier.Get("traceparent"))
}

// An HTTP delivery is traced if its caller's span is sampled. For a Kafka record, the tracer's own sampler
// decides. Each http step has a client span, and each enqueue step has a producer span.

// startRecord begins the span of a record's delivery.
func (ch *Channel) startRecord(ctx context.Context, r *Record) (context.Context, trace.Span) {
	if ch.env.Tracer == nil {
		return ctx, nil
	}
	return ch.env.Tracer.Start(ctx, "process "+r.Topic, trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithLinks(trace.LinkFromContext(ctx)), trace.WithAttributes(
			semconv.MessagingSystemNameKafka, semconv.MessagingOperationTypeProcess, semconv.MessagingOperationName("process"),
			semconv.MessagingDestinationName(r.Topic), attribute.String("spoolraft.channel", ch.name),
		))
}

// startSend begins the span of an enqueue step. The span is nil if the delivery is not traced.
func (ch *Channel) startSend(ctx context.Context, to *EnqueueStep) (context.Context, trace.Span) {
	if !ch.traces(ctx) {
		return ctx, nil
	}
	destination := cmp.Or(to.Topic, to.Queue)
	return ch.env.Tracer.Start(ctx, "send "+destination, trace.WithSpanKind(trace.SpanKindProducer), trace.WithAttributes(
		semconv.MessagingSystemNameKey.String("spoolraft"), semconv.MessagingOperationTypeSend, semconv.MessagingOperationName("send"),
		semconv.MessagingDestinationName(destination), attribute.String("spoolraft.spool", to.Spool), attribute.String("spoolraft.channel", ch.name),
	))
}

// startRequest begins the span of an http step. The span is nil if the delivery is not traced. The span
// records the server's host and port but not the URL, because the URL can contain a secret.
func (ch *Channel) startRequest(ctx context.Context, r *http.Request) (context.Context, trace.Span) {
	if !ch.traces(ctx) {
		return ctx, nil
	}
	attributes := []attribute.KeyValue{
		semconv.HTTPRequestMethodKey.String(r.Method), semconv.ServerAddress(r.URL.Hostname()), attribute.String("spoolraft.channel", ch.name),
	}
	if port, err := strconv.Atoi(r.URL.Port()); err == nil {
		attributes = append(attributes, semconv.ServerPort(port))
	}
	return ch.env.Tracer.Start(ctx, r.Method, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attributes...))
}

func (ch *Channel) traces(ctx context.Context) bool {
	return ch.env.Tracer != nil && trace.SpanContextFromContext(ctx).IsSampled()
}

// endSpan ends a span, which may be nil. It marks the span as failed unless err is nil or reports a
// duplicate delivery.
func endSpan(span trace.Span, err error) {
	if span == nil {
		return
	}
	if outcome, _ := OutcomeOf(err); outcome != Settled && outcome != SettledBefore {
		span.SetStatus(codes.Error, "")
	}
	span.End()
}
