package channel_test

import (
	"net/http"
	"strings"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// TestMessagesKeepTheTraceOfTheirDelivery covers each way in which a channel enqueues. If the
// node traces the delivery, the message carries the step's span.
func TestMessagesKeepTheTraceOfTheirDelivery(t *testing.T) {
	const id, sender = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	for _, traced := range []bool{false, true} {
		spans := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
		r := newReader(t)
		env := &channel.Env{Now: r.m.clock.Now, Append: channel.Append(r.m), NewOwner: func() fsm.Owner { return fsm.Owner{1} }}
		if traced {
			env.Tracer = provider.Tracer("")
		}
		c, err := channel.Parse([]byte(`{` + dedup + `, "steps": [{"enqueue": {"queue": "q"}}]}`))
		if err != nil {
			t.Fatal(err)
		}
		ch := channel.New("in", c, channel.NewReplicatedStore(r.m), env)
		deliver := func(d *channel.Delivery) error {
			_, err := ch.Deliver(t.Context(), d)
			return err
		}
		for way, run := range map[string]func(d *channel.Delivery) error{
			"without a key":    deliver,
			"claimed and sent": func(d *channel.Delivery) error { d.Header.Set("Idempotency-Key", "k"); return deliver(d) },
			"as a record":      func(d *channel.Delivery) error { d.Record = &channel.Record{Topic: "shop"}; return deliver(d) },
			"read from a source": func(d *channel.Delivery) error {
				d.Record = &channel.Record{}
				return r.reading.Deliver(t.Context(), []*channel.Delivery{d})[0]
			},
		} {
			before := len(spans.Ended())
			if err := run(&channel.Delivery{Header: http.Header{"Traceparent": {"00-" + id + "-" + sender + "-01"}}}); err != nil {
				t.Fatalf("%s: %v", way, err)
			}
			got, err := r.m.Do(t.Context(), &fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"})
			want, names := sender, ""
			for _, span := range spans.Ended()[before:] {
				if names += span.Name() + ", "; span.Name() == "send q" {
					want = span.SpanContext().SpanID().String()
				}
			}
			if trace := got.Trace.String(); err != nil || trace != "00-"+id+"-"+want+"-01" {
				t.Errorf("%s, traced %v, the message has the trace %q, %v, want that of %s", way, traced, trace, err, want)
			}
			steps := map[string]string{"as a record": "send q, process shop, ", "read from a source": ""}
			if wantNames, special := steps[way]; traced && (special && names != wantNames || !special && names != "send q, ") || !traced && names != "" {
				t.Errorf("%s, traced %v, there are the spans %s", way, traced, strings.TrimSuffix(names, ", "))
			}
		}
	}
}
