package httpapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

// tracedBroker records the trace in the context of each command.
type tracedBroker struct {
	*localBroker
	traces []string
}

func (b *tracedBroker) note(ctx context.Context) {
	b.traces = append(b.traces, trace.SpanContextFromContext(ctx).TraceID().String())
}

func (b *tracedBroker) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	b.note(ctx)
	return b.localBroker.Do(ctx, c)
}

func (b *tracedBroker) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	b.note(ctx)
	return b.localBroker.DoAll(ctx, cs)
}

func (b *tracedBroker) Receive(ctx context.Context, spool, queue string) (fsm.Result, error) {
	b.note(ctx)
	return b.localBroker.Receive(ctx, spool, queue)
}

// TestTraces checks that a sampled request has a span, and that its trace reaches the Broker
// and the access log.
func TestTraces(t *testing.T) {
	const (
		id   = "4bf92f3577b34da6a3ce929d0e0e4736"
		none = "00000000000000000000000000000000"
	)
	var log syncBuffer
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans), sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())))
	b := &tracedBroker{localBroker: newLocalBroker()}
	s := newTestServer(t, b, withLog(&log), func(c *Config) { c.Tracer = provider.Tracer("") })
	for _, request := range []struct{ method, target, body, traceparent, want string }{
		{"PUT", testQueue, "", "", none},
		{"POST", testQueue + "/send", "x", "00-" + id + "-00f067aa0ba902b7-00", none},
		{"POST", testQueue + "/send", "x", "00-" + id + "-00f067aa0ba902b7-01", id},
		{"POST", testQueue + "/send-batch", `{"items":[{"payload":"x"}]}`, "00-" + id + "-00f067aa0ba902b7-01", id},
		{"POST", testQueue + "/recv?waitSeconds=0", "", "00-" + id + "-00f067aa0ba902b7-01", id},
		{"GET", "/healthz", "", "00-" + id + "-00f067aa0ba902b7-01", ""},
	} {
		b.traces = nil
		before, logged := len(spans.Ended()), len(log.String())
		if w := do(s, request.method, request.target, request.body, "Traceparent", request.traceparent); w.Code >= 300 {
			t.Fatalf("%s %s: %d %s", request.method, request.target, w.Code, w.Body)
		}
		if got := strings.Join(b.traces, " "); got != request.want {
			t.Errorf("%s %s with %q reached the Broker with the trace %q, want %q", request.method, request.target, request.traceparent, got, request.want)
		}
		traced := request.want == id
		if got := len(spans.Ended()) - before; got != map[bool]int{true: 1}[traced] {
			t.Errorf("%s %s with %q made %d spans", request.method, request.target, request.traceparent, got)
		}
		if line := log.String()[logged:]; strings.Contains(line, `"traceId":"`+id) != traced {
			t.Errorf("%s %s with %q is logged as %s", request.method, request.target, request.traceparent, line)
		}
	}
}

// TestSenderTraces checks that a message keeps its sender's trace context with every way of
// sending and receiving.
func TestSenderTraces(t *testing.T) {
	trace := func(n int) string { return fmt.Sprintf("00-4bf92f3577b34da6a3ce929d0e0e4736-%016x-01", n) }
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Tracer = provider.Tracer("") })
	wantStatus(t, do(s, "PUT", testQueue, ""), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "a", "Traceparent", trace(1)), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "b", "Traceparent", strings.ToUpper(trace(0xa))), 201) // Uppercase digits are invalid.
	w := do(s, "POST", testQueue+"/recv", "")
	if got := w.Header().Get("Traceparent"); got != trace(1) || w.Body.String() != "a" {
		t.Errorf("received was %q with the trace %q", w.Body, got)
	}
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "c", "Spooler-Lease", w.Header().Get("Spooler-Lease"), "Spooler-Queue", "orders", "Traceparent", trace(2)), 201)
	if w = do(s, "POST", testQueue+"/recv", ""); w.Header()["Traceparent"] != nil || w.Body.String() != "b" {
		t.Errorf("received was %q with the header %v", w.Body, w.Header())
	}

	eachEncoding(t, func(t *testing.T, c client) {
		sent := c.h
		c.h = append(slices.Clone(sent), "Traceparent", trace(3))
		c.send(t, s, "", sentItem{payload: "own", trace: trace(4)}, sentItem{payload: "the call's"}, sentItem{payload: "malformed", trace: "4711"})
		if c.name == "binary" {
			c.accept = header{"Accept", batch.BinaryType + "; traceparent=1"}
		}
		before := len(spans.Ended())
		got := ""
		for _, item := range c.receive(t, s, "?max=10") {
			got += item.Payload + " " + item.Traceparent + "\n"
		}
		want := "own " + trace(4) + "\nthe call's " + trace(3) + "\nmalformed " + trace(3) + "\n"
		if c.name == "json" {
			want = "c " + trace(2) + "\n" + want
		}
		if got != want {
			t.Errorf("received was\n%swant\n%s", got, want)
		}
		links := ""
		span := spans.Ended()[before]
		for _, link := range span.Links() {
			links += link.SpanContext.SpanID().String() + " "
		}
		for _, line := range strings.Split(strings.TrimSpace(want), "\n") {
			id := strings.Split(line, "-")
			links = strings.Replace(links, id[len(id)-2]+" ", "", 1)
		}
		if links != "" || len(span.Links()) != strings.Count(want, "\n") {
			t.Errorf("the receive links to %v", span.Links())
		}
	})
}

// TestMessagingAttributes checks that spans follow OpenTelemetry's messaging conventions.
func TestMessagingAttributes(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Tracer = provider.Tracer("") })
	wantStatus(t, do(s, "PUT", testQueue, ""), 201)
	wantStatus(t, do(s, "PUT", spoolURL+"/topics/events", `{"subscriptions":{"orders":{}}}`), 201)
	lease := ""
	for _, request := range []struct{ target, body, want string }{
		{testQueue + "/send", "x", "destination.name=orders message.id=1-1 operation.name=send operation.type=send system.name=spoolraft"},
		{testQueue + "/recv", "", "destination.name=orders message.id=1-1 operation.name=receive operation.type=receive system.name=spoolraft"},
		{spoolURL + "/ack", "", "destination.name=orders message.id=1-1 operation.name=ack operation.type=settle system.name=spoolraft"},
		{spoolURL + "/topics/events/publish", "x", "destination.name=events message.id=2-1 operation.name=publish operation.type=send system.name=spoolraft"},
		{testQueue + "/send-batch", `{"items":[{"payload":"x"},{"payload":"y"}]}`,
			"batch.message_count=2 destination.name=orders operation.name=send_batch operation.type=send system.name=spoolraft"},
	} {
		var h []string
		if request.target == spoolURL+"/ack" {
			h = header{"Spooler-Lease", lease}
		}
		w := do(s, "POST", request.target, request.body, h...)
		if w.Code >= 300 {
			t.Fatalf("%s: %d %s", request.target, w.Code, w.Body)
		}
		lease = w.Header().Get("Spooler-Lease")
		var got []string
		ended := spans.Ended()
		for _, a := range ended[len(ended)-1].Attributes() {
			if name, is := strings.CutPrefix(string(a.Key), "messaging."); is {
				got = append(got, name+"="+a.Value.String())
			}
		}
		slices.Sort(got)
		if got := strings.Join(got, " "); got != request.want {
			t.Errorf("%s has\n%s, want\n%s", request.target, got, request.want)
		}
	}
}

func TestSpansOfAWorker(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Tracer = provider.Tracer("") })
	wantStatus(t, do(s, "PUT", testQueue, ""), 201)
	spans.Reset()
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)
	wantStatus(t, do(s, "POST", testQueue+"/recv-batch?max=2&waitSeconds=0", ""), 204)
	if n := len(spans.Started()); n != 0 {
		t.Errorf("empty receives made %d spans", n)
	}
	wantStatus(t, do(s, "POST", spoolURL+"/queues/missing/recv", ""), 404)
	if n := len(spans.Ended()); n != 1 {
		t.Errorf("a failed receive made %d spans", n)
	}

	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
	lease := do(s, "POST", testQueue+"/recv", "").Header().Get("Spooler-Lease")
	spans.Reset()
	wantStatus(t, do(s, "POST", spoolURL+"/settle-batch", `{"items":[{"op":"ack","lease":"`+lease+`"},{"op":"ack","lease":"x"}]}`), 200)
	span, got := spans.Ended()[0], map[string]string{}
	for _, a := range span.Attributes() {
		got[string(a.Key)] = a.Value.String()
	}
	marked := span.Status().Code == codes.Error && got["error.type"] == "invalid_token" && got["spoolraft.batch.failed_count"] == "1"
	if !marked || got["messaging.destination.name"] != "orders" {
		t.Errorf("the batch has the status %v and the attributes %v", span.Status(), got)
	}
}

func TestSpansOfAReceiveWithSettlements(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Tracer = provider.Tracer("") })
	wantStatus(t, do(s, "PUT", testQueue, ""), 201)
	for _, operation := range []string{"settle", "receive"} {
		wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
		lease := do(s, "POST", testQueue+"/recv", "").Header().Get("Spooler-Lease")
		if operation == "receive" {
			wantStatus(t, do(s, "POST", testQueue+"/send", "next"), 201)
		}
		spans.Reset()
		do(s, "POST", testQueue+"/recv-batch?max=1&waitSeconds=0", `{"items":[{"op":"ack","lease":"`+lease+`"}]}`)
		if n := len(spans.Ended()); n != 1 {
			t.Fatalf("a request that should %s made %d spans", operation, n)
		}
		got := map[string]string{}
		for _, a := range spans.Ended()[0].Attributes() {
			got[string(a.Key)] = a.Value.String()
		}
		if got["messaging.operation.type"] != operation || got["spoolraft.batch.settlement_count"] != "1" || got["messaging.destination.name"] != "orders" {
			t.Errorf("a request that should %s has the attributes %v", operation, got)
		}
	}
}
