package propose

import (
	"context"
	"encoding/binary"
	"encoding/json"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
)

// A request with a sampled span gets child spans: "forward" on a follower and "propose" on the
// leader. A log entry carries the commands of many requests, so it has no span of its own.
// Instead, each "propose" span records its entry's index and when the entry was proposed,
// committed and applied.

// Trace starts a span for the item if tracer is not nil and ctx has a sampled span.
func (i *Item) Trace(ctx context.Context, tracer trace.Tracer, name string, kind trace.SpanKind) {
	if tracer != nil && trace.SpanContextFromContext(ctx).IsSampled() {
		_, i.span = tracer.Start(ctx, name, trace.WithSpanKind(kind))
	}
}

// endSpan ends the item's span, if it has one that has not ended yet.
func (i *Item) endSpan(err error) {
	if i.span == nil {
		return
	}
	if err != nil {
		i.span.SetStatus(codes.Error, err.Error())
	}
	i.span.End()
}

// describe adds the details of the proposed log entry to the trace span of the command i, if that command
// has a span. The argument a is nil if it is not known whether the entry was applied.
func (p *proposal) describe(i *Item, a *replica.Applied) {
	if i.span == nil {
		return
	}
	i.span.AddEvent("proposed", trace.WithTimestamp(p.begun))
	i.span.SetAttributes(attribute.Int("spoolraft.entry.commands", p.commands))
	if a != nil {
		i.span.AddEvent("committed", trace.WithTimestamp(a.Committed))
		i.span.AddEvent("applied")
		i.span.SetAttributes(attribute.Int64("spoolraft.entry.index", int64(a.Index)))
	}
}

// Traces maps the position of a command in a frame to its traceparent and tracestate headers.
type Traces map[int]propagation.MapCarrier

var traceContext propagation.TraceContext

// tracesOf returns the trace contexts of the items, or nil if none is traced.
func tracesOf(items []*Item) (ts Traces) {
	for slot, i := range items {
		if i.span == nil {
			continue
		}
		if ts == nil {
			ts = Traces{}
		}
		ts[slot] = propagation.MapCarrier{}
		traceContext.Inject(trace.ContextWithSpan(context.Background(), i.span), ts[slot])
	}
	return ts
}

// resume continues the trace that the follower started for a forwarded command.
func (i *Item) resume(tracer trace.Tracer, ts Traces) {
	if t := ts[i.slot]; t != nil {
		i.Trace(traceContext.Extract(context.Background(), t), tracer, "propose", trace.SpanKindServer)
	}
}

// appendTraces encodes the trace contexts, which precede the proposal in a frame.
func appendTraces(dst []byte, ts Traces) []byte {
	doc, _ := json.Marshal(ts) // Numbers and strings always encode.
	return append(binary.AppendUvarint(dst, uint64(len(doc))), doc...)
}

// decodeTraces decodes the trace contexts, and also returns the proposal that follows them.
func decodeTraces(data []byte) (ts Traces, proposal []byte, err error) {
	size, n := binary.Uvarint(data)
	if n <= 0 || size > uint64(len(data)-n) {
		return nil, nil, peer.ErrBadFrame
	}
	data = data[n:]
	if json.Unmarshal(data[:size], &ts) != nil {
		return nil, nil, peer.ErrBadFrame
	}
	return ts, data[size:], nil
}
