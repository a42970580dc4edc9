package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/test/support/await"
)

const testQueue = "/v1/spools/default/queues/orders"

// newTestServer returns a server for b that accepts any API key.
func newTestServer(t testing.TB, b Broker, change ...func(*Config)) *Server {
	t.Helper()
	config := Config{Broker: b, Cluster: &fakeCluster{}, Channels: fakeChannels{}, AnyKey: true, Version: "test"}
	withMemory(1 << 40)(&config)
	for _, f := range change {
		f(&config)
	}
	s, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		await.UntilState(t, "the requests have given back all their memory", func() (bool, string) {
			holds := s.memory.Totals()
			pooled := s.bodies.Held() + s.items.Held() + s.responses.Held()
			return holds == budget.Totals{} && pooled == 0, fmt.Sprintf("%+v, and %d bytes in pools", holds, pooled)
		})
	})
	return s
}

// header holds request headers as alternating names and values.
type header []string

// newRequest returns a request with a default API key, which the headers can override.
func newRequest(method, target, body string, h header) *http.Request {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer test-key")
	for i := 0; i < len(h); i += 2 {
		if h[i] == "Authorization" {
			r.Header.Del("Authorization")
		}
	}
	for i := 0; i < len(h); i += 2 {
		r.Header.Add(h[i], h[i+1])
	}
	return r
}

// serve passes one request to the handler. It also checks the response against the OpenAPI document,
// except in builds with the race detector.
func serve(s http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	if _, api := s.(*Server); api && w.Header().Get("Cache-Control") != "no-store" {
		panic("the answer may be kept")
	}
	if err := checkAgainstDocument(r, w); err != nil {
		panic(err)
	}
	return w
}

func do(s http.Handler, method, target, body string, h ...string) *httptest.ResponseRecorder {
	return serve(s, newRequest(method, target, body, h))
}

// wantStatus fails the test unless the response has the status.
func wantStatus(t testing.TB, w *httptest.ResponseRecorder, status int) {
	t.Helper()
	if w.Code != status {
		t.Fatalf("status %d, want %d: %s", w.Code, status, w.Body)
	}
}

// wantProblem fails the test unless the response is a well-formed error with this status and
// kind.
func wantProblem(t testing.TB, w *httptest.ResponseRecorder, status int, kind string) errorJSON {
	t.Helper()
	wantStatus(t, w, status)
	var got errorJSON
	decoder := json.NewDecoder(w.Body)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&got); err != nil {
		t.Fatalf("the error is no JSON: %v", err)
	}
	if _, err := decoder.Token(); err != io.EOF {
		t.Fatalf("something follows the error")
	}
	if got.Kind != kind {
		t.Fatalf("kind %q, want %q: %s", got.Kind, kind, got.Message)
	}
	if got.Message == "" || !strings.HasSuffix(got.Message, ".") {
		t.Fatalf("the message is no sentence: %q", got.Message)
	}
	if ct := w.Header().Get("Content-Type"); ct != "application/json" {
		t.Fatalf("content type %q", ct)
	}
	retry := w.Header().Get("Retry-After")
	if needs := status == 503 || status == 429; needs != (retry != "") || retry == "0" {
		t.Fatalf("Retry-After %q on %d", retry, status)
	}
	return got
}

// fields decodes a JSON object.
func fields(t testing.TB, w *httptest.ResponseRecorder) map[string]any {
	t.Helper()
	var got map[string]any
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	return got
}

// sealed returns a signed token of the given sort, such as a lease, that the fake broker's cluster
// accepts.
func sealed(sort fsm.TokenSort) string {
	return fsm.Sealer{}.Seal(fsm.Token{Sort: sort, Moves: 3, Queue: 1, Message: 2})
}

// example returns a valid path for the operation.
func example(op *operation) string {
	return strings.NewReplacer(":spool", "default", ":queue", "orders", ":topic", "orders", ":job", "j", ":schedule", "s", ":node", "n1", ":key", idOf("k"), ":channel", "c", ":connector", "c").Replace(op.path)
}

// newQueue creates the queue that the tests use.
func newQueue(t testing.TB, s *Server, settings string) {
	t.Helper()
	wantStatus(t, do(s, "PUT", testQueue, settings), 201)
}
