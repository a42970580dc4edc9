package main

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/spoolraft/spoolraft/test/support/await"
)

var traceFile = flag.String("trace-file", "", "write the trace of a forwarded keyed send to this file, as JSON")

// span is a span in the format of the trace file that the test writes.
type span struct {
	Name       string         `json:"name"`
	Node       string         `json:"node"`
	StartMs    float64        `json:"startMs"` // relative to the first span of the trace
	DurationMs float64        `json:"durationMs"`
	Attributes map[string]any `json:"attributes,omitempty"`
	Events     []event        `json:"events,omitempty"`
	Children   []*span        `json:"children,omitempty"`

	trace, id, parent string
	state             string
	start             uint64
	kind              otlp.Span_SpanKind
	links             []string // the ids of linked spans
}

type event struct {
	Name string  `json:"name"`
	AtMs float64 `json:"atMs"` // relative to the first span of the trace
	at   uint64
}

// receiver is an OTLP collector that stores the spans it gets.
type receiver struct {
	url   string
	mu    sync.Mutex
	spans []*span
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/traces", func(w http.ResponseWriter, req *http.Request) {
		var export collector.ExportTraceServiceRequest
		data, err := io.ReadAll(req.Body)
		if err == nil {
			err = proto.Unmarshal(data, &export)
		}
		if err != nil {
			t.Errorf("what was exported cannot be read: %v", err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, of := range export.ResourceSpans {
			node := ""
			for _, a := range of.Resource.Attributes {
				if a.Key == "service.instance.id" {
					node = a.Value.GetStringValue()
				}
			}
			for _, scope := range of.ScopeSpans {
				for _, s := range scope.Spans {
					r.spans = append(r.spans, newSpan(node, s))
				}
			}
		}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func newSpan(node string, s *otlp.Span) *span {
	out := &span{
		Name: s.Name, Node: node, DurationMs: ms(s.EndTimeUnixNano - s.StartTimeUnixNano), Attributes: map[string]any{},
		trace: hex.EncodeToString(s.TraceId), id: hex.EncodeToString(s.SpanId), parent: hex.EncodeToString(s.ParentSpanId),
		state: s.TraceState, start: s.StartTimeUnixNano, kind: s.Kind,
	}
	for _, l := range s.Links {
		out.links = append(out.links, hex.EncodeToString(l.SpanId))
	}
	for _, a := range s.Attributes {
		if out.Attributes[a.Key] = a.Value.GetStringValue(); out.Attributes[a.Key] == "" {
			out.Attributes[a.Key] = a.Value.GetIntValue()
		}
	}
	for _, e := range s.Events {
		out.Events = append(out.Events, event{Name: e.Name, at: e.TimeUnixNano})
	}
	return out
}

func ms(ns uint64) float64 { return float64(ns/1000) / 1000 }

// tree returns the spans below the given parent as a tree, earliest first. It sets their times relative to
// since. If since is 0, it uses the start of the first span that it finds.
func (r *receiver) tree(parent string, since uint64) (spans []*span) {
	for _, s := range r.spans {
		if s.parent != parent {
			continue
		}
		if since == 0 {
			since = s.start
		}
		s.StartMs = ms(s.start - since)
		for i := range s.Events {
			s.Events[i].AtMs = ms(s.Events[i].at - since)
		}
		s.Children = r.tree(s.id, since)
		spans = append(spans, s)
	}
	slices.SortFunc(spans, func(a, b *span) int { return int(a.start) - int(b.start) })
	return spans
}

func (s *span) String() string {
	return fmt.Sprintf("%s at %s %v", s.Name, s.Node, s.Children)
}

// TestTraceOfAForwardedSend follows a keyed send from a client's span through a
// follower to the leader. Nothing else is sampled.
func TestTraceOfAForwardedSend(t *testing.T) {
	needsProcesses(t)
	r := newReceiver(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", r.url)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "50")
	t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_traceidratio")
	t.Setenv("OTEL_TRACES_SAMPLER_ARG", "0")
	members := newCluster(t)
	members[0].put(queuePath, `{"dedupWindowSeconds":3600}`)

	// Leadership can change at any time, so send through the nodes until one send is forwarded.
	var send *span
	clients, sends := 0, "4bf92f3577b34da6a3ce929d0e0e%04x"
	await.UntilState(t, "a trace of a forwarded send", func() (bool, string) {
		for _, m := range members {
			clients++
			a, err := m.call(http.MethodPost, queuePath+"/send", "two lamps", "Spooler-Dedup-String", fmt.Sprintf("order-%d", clients),
				"traceparent", fmt.Sprintf("00-"+sends+"-%016x-01", clients, clients), "tracestate", "shop=basket")
			if err != nil || a.status != http.StatusCreated {
				t.Logf("send at %s: %d %s %v", m.id, a.status, a.body, err)
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		var seen []*span
		for client := 1; client <= clients; client++ {
			for _, s := range r.tree(fmt.Sprintf("%016x", client), 0) {
				stored := s.Attributes["http.response.status_code"] == int64(http.StatusCreated)
				if stored && len(s.Children) == 1 && s.Children[0].Name == "forward" && len(s.Children[0].Children) == 1 {
					send = s
				}
				seen = append(seen, s)
			}
		}
		return send != nil, fmt.Sprint(seen)
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	forward := send.Children[0]
	propose := forward.Children[0]
	if send.Name != "POST /v1/spools/:spool/queues/:queue/send" || propose.Name != "propose" || len(propose.Children) > 0 {
		t.Errorf("the trace is %v", send)
	}
	if forward.Node != send.Node || propose.Node == send.Node || propose.Node == "" {
		t.Errorf("forwarded by %s, proposed by %s, for a send at %s", forward.Node, propose.Node, send.Node)
	}
	for _, s := range []*span{send, forward, propose} {
		if s.trace != send.trace || s.state != "shop=basket" {
			t.Errorf("%s is of trace %s with the state %q", s.Name, s.trace, s.state)
		}
	}
	if a := send.Attributes; a["spoolraft.queue"] != "orders" || a["spoolraft.message.id"] == nil {
		t.Errorf("the send has the attributes %v", a)
	}
	if a := propose.Attributes; a["spoolraft.entry.index"] == nil || a["spoolraft.entry.commands"] == nil {
		t.Errorf("the proposal has the attributes %v", a)
	}
	var steps []string
	for _, e := range propose.Events {
		steps = append(steps, e.Name)
	}
	if got := strings.Join(steps, " "); got != "proposed committed applied" {
		t.Errorf("the proposal was %s", got)
	}
	for _, s := range r.spans {
		if !strings.HasPrefix(s.trace, sends[:28]) {
			t.Errorf("%v was not to be sampled", s)
		}
	}
	if *traceFile != "" {
		writeTrace(t, *traceFile, send)
	}
}

// TestTraceThroughTheQueue follows a delivery from its sender's span, through a channel's steps
// and a queue, to the consumer.
func TestTraceThroughTheQueue(t *testing.T) {
	needsProcesses(t)
	r := newReceiver(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", r.url)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "50")
	t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_always_off")
	const (
		trace    = "00-4bf92f3577b34da6a3ce929d0e0e4736-"
		sender   = "00000000000000a1"
		receives = "00000000000000a2"
	)
	called := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		called <- req.Header.Get("Traceparent")
		_, _ = io.WriteString(w, "two lamps")
	}))
	defer server.Close()
	members := newCluster(t)
	members[0].put(queuePath, "")
	members[0].put("/v1/channels/shop", fmt.Sprintf(`{"steps":[{"http":{"url":%q}},{"enqueue":{"queue":"orders"}}]}`, server.URL))
	await.UntilState(t, "a delivery", func() (bool, string) {
		a, err := members[1].call(http.MethodPost, "/v1/channels/shop/deliver", "lamps", "Traceparent", trace+sender+"-01")
		return err == nil && a.status == http.StatusOK, fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
	a, err := members[2].call(http.MethodPost, queuePath+"/recv", "", "Traceparent", trace+receives+"-01")
	if err != nil || a.status != http.StatusOK || a.body != "two lamps" {
		t.Fatalf("receive: %d %s %v", a.status, a.body, err)
	}

	var deliver, receive *span
	await.UntilState(t, "both spans", func() (bool, string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		delivers, all := r.tree(sender, 0), r.tree(receives, 0)
		if len(delivers) > 0 && len(all) > 0 {
			deliver, receive = delivers[len(delivers)-1], all[0]
		}
		return deliver != nil && len(deliver.Children) == 2 && len(deliver.Children[1].Children) > 0, fmt.Sprint(delivers, all)
	})
	call, send := deliver.Children[0], deliver.Children[1]
	if call.Name != "POST" || call.kind != otlp.Span_SPAN_KIND_CLIENT || call.Attributes["http.response.status_code"] != int64(http.StatusOK) {
		t.Errorf("the step that calls a server has the span %s of kind %v with %v", call.Name, call.kind, call.Attributes)
	}
	if got := <-called; got != trace+call.id+"-01" {
		t.Errorf("the server was called with the trace %s, want that of the span %s", got, call.id)
	}
	if send.Name != "send orders" || send.kind != otlp.Span_SPAN_KIND_PRODUCER || send.Attributes["messaging.destination.name"] != "orders" {
		t.Errorf("the step that enqueues has the span %s of kind %v with %v", send.Name, send.kind, send.Attributes)
	}
	if got := a.header.Get("Traceparent"); got != trace+send.id+"-01" {
		t.Errorf("the message came with the trace %s, want that of the span %s", got, send.id)
	}
	if len(receive.links) != 1 || receive.links[0] != send.id {
		t.Errorf("the receive links to %v, want %s", receive.links, send.id)
	}
}

// A message keeps its sender's trace context after a move to another queue, a crash and a
// restore from a backup.
func TestTraceContextIsDurable(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	const bills = "/v1/spools/default/queues/bills"
	started := func(dir string) *member {
		m := newMember(t, "n1")
		m.data = dir
		m.start()
		m.awaitReady()
		return m
	}
	keeps := func(m *member, when string) {
		t.Helper()
		if a, err := m.call(http.MethodPost, bills+"/recv", ""); err != nil || a.body != "lamps" || a.header.Get("Traceparent") != someTrace {
			t.Errorf("%s the message is %q with %v, %v", when, a.body, a.header, err)
		}
	}
	dir := t.TempDir()
	m := started(filepath.Join(dir, "n1"))
	m.put(queuePath, "")
	m.put(bills, "")
	for range 2 {
		if a, err := m.call(http.MethodPost, queuePath+"/send", "lamps", "Traceparent", someTrace); err != nil || a.status != http.StatusCreated {
			t.Fatalf("send: %d %s %v", a.status, a.body, err)
		}
	}
	m.put(queuePath+"/jobs/away", `{"action":"move","to":"bills"}`)
	await.UntilState(t, "the messages are moved", func() (bool, string) {
		a, err := m.call(http.MethodGet, queuePath+"/jobs/away", "")
		return strings.Contains(a.body, `"status":"done"`), fmt.Sprint(a.body, err)
	})
	keeps(m, "after a move")
	file := filepath.Join(dir, "cluster.backup")
	if r := runCLI(t, []string{"SPOOLER_API=http://" + m.http + "/v1", "SPOOLER_KEY=any"}, "backup", file); r.code != 0 {
		t.Fatalf("backup: %+v", r)
	}
	m.proc.signal(syscall.SIGKILL)
	keeps(started(m.data), "after a crash")
	if r := runCLI(t, nil, "restore", file, "--node-id", "n1", "--data", filepath.Join(dir, "restored")); r.code != 0 {
		t.Fatalf("restore: %+v", r)
	}
	keeps(started(filepath.Join(dir, "restored")), "after a restore")
}

func writeTrace(t *testing.T, path string, s *span) {
	t.Helper()
	data, err := json.MarshalIndent(s, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err == nil {
		err = os.WriteFile(path, append(data, '\n'), 0o644)
	}
	if err != nil {
		t.Error(err)
	}
}

// A node exports its remaining spans at shutdown.
func TestSpansAreFlushedAtShutdown(t *testing.T) {
	needsProcesses(t)
	r := newReceiver(t)
	p := devStarted(t, []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + r.url, "OTEL_BSP_SCHEDULE_DELAY=3600000"})
	createQueue(t, p)
	if code := p.signal(syscall.SIGINT); code != 0 {
		t.Errorf("dev ended with code %d", code)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := fmt.Sprint(r.tree("", 0)); got != "[PUT /v1/spools/:spool/queues/:queue at n1 [propose at n1 []]]" {
		t.Errorf("exported was %s", got)
	}
}

// A hung collector blocks neither requests nor the shutdown, and the node logs the lost spans.
func TestDeadCollector(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	over := make(chan struct{})
	dead := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-over }))
	defer dead.Close()
	defer close(over)
	p := devStarted(t, []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + dead.URL, "OTEL_BSP_SCHEDULE_DELAY=1"})
	createQueue(t, p)
	if code := p.signal(syscall.SIGINT); code != 0 || !strings.Contains(p.stderr.String(), "traces could not be exported") {
		t.Errorf("dev ended with code %d and said %s", code, p.stderr)
	}
}

func createQueue(t *testing.T, dev *process) {
	t.Helper()
	url := nodeLine.FindStringSubmatch(dev.stdout.String())[1]
	if a, err := callURL(t.Context(), url, http.MethodPut, queuePath, ""); err != nil || a.status != http.StatusCreated {
		t.Fatalf("create: %d %s %v", a.status, a.body, err)
	}
}
