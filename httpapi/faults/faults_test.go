package faults

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
)

// TestFaults checks what a client sees of each fault, and whether the request was applied.
func TestFaults(t *testing.T) {
	tests := []struct {
		rule    string
		status  int // 0 means no response
		carried int64
		hidden  uint64
	}{
		{`{"fault":"drop"}`, 0, 1, 1},
		{`{"fault":"reset"}`, 0, 0, 0},
		{`{"fault":"cut"}`, 0, 1, 1},
		{`{"fault":"500"}`, 500, 1, 1},
		{`{"fault":"500","when":"before"}`, 500, 0, 0},
		{`{"fault":"502","when":"after"}`, 502, 1, 1},
		{`{"fault":"502","when":"before"}`, 502, 0, 0},
		{`{"fault":"503"}`, 503, 0, 0},
		{`{"fault":"504"}`, 504, 1, 1},
		{`{"fault":"504","when":"before"}`, 504, 0, 0},
		{`{"fault":"delay","delayMs":1}`, 201, 1, 0},
		{`{"fault":"delay","when":"after","delayMs":1}`, 201, 1, 0},
	}
	for _, tt := range tests {
		t.Run(tt.rule, func(t *testing.T) {
			s := newServer(t)
			s.add(tt.rule)
			got, err := s.call("POST", sendPath, strings.Repeat("x", 100_000))
			if got.status != tt.status || (err == nil) != (tt.status != 0) {
				t.Errorf("answered %d (%v), want %d", got.status, err, tt.status)
			}
			if tt.status == 0 && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("the connection ended with %v, want a reset", err)
			}
			if n := s.broker.calls.Load(); n != tt.carried {
				t.Errorf("the call was carried out %d times, want %d", n, tt.carried)
			}
			if tt.status != 0 && got.header.Get("X-Request-Id") == "" && tt.status != 502 && tt.status != 504 {
				t.Error("the answer has no request id")
			}
			if r := s.rules()[0]; r.Matched != 1 || r.Injected != 1 || r.HiddenSuccesses != tt.hidden {
				t.Errorf("the rule did %+v", r)
			}
			s.mustCall("DELETE", rulesPath, "", 204)
			s.mustCall("POST", sendPath, "x", 201)
		})
	}
}

// A rule with "firstOfKey":2 injects its fault into the first two requests with each deduplication key,
// regardless of other requests.
func TestFirstOfKey(t *testing.T) {
	busy := newServer(t)
	busy.broker.code = fsm.CodeDedupInFlight
	inFlight := busy.mustCall("POST", sendPath, "x", 409, "Spooler-Dedup-String", "a")
	s := newServer(t)
	s.add(`{"fault":"409","firstOfKey":2}`)
	for _, key := range []string{"a", "b"} {
		for attempt, want := range []int{409, 409, 201} {
			if got := s.mustCall("POST", sendPath, "x", want, "Spooler-Dedup-String", key); want == 409 && got.body != inFlight.body {
				t.Errorf("attempt %d: %s, want %s", attempt, got.body, inFlight.body)
			}
		}
	}
	s.mustCall("POST", sendPath, "x", 201) // without a key
	if calls := s.broker.calls.Load(); calls != 3 {
		t.Errorf("%d calls were carried out, want 3", calls)
	}
}

// An injected response must equal the API's own response to the same cluster failure.
func TestInjectedResponsesEqualTheAPIs(t *testing.T) {
	tests := []struct {
		rule         string
		err          error
		method, path string
	}{
		{`{"fault":"503"}`, fsm.ErrNoLeader, "POST", sendPath},
		{`{"fault":"503"}`, fsm.ErrNoLeader, "GET", "/v1/spools/default/stats"},
		{`{"fault":"500"}`, fsm.ErrUnknown, "POST", sendPath},
		{`{"fault":"500","when":"before"}`, fsm.ErrUnknown, "POST", sendPath},
	}
	requestID := regexp.MustCompile(`^[0-9a-f]{8}-[0-9]+$`)
	for _, tt := range tests {
		t.Run(tt.rule+" "+tt.path, func(t *testing.T) {
			failing := newServer(t)
			failing.broker.err = tt.err
			want, err := failing.call(tt.method, tt.path, "")
			if err != nil {
				t.Fatal(err)
			}
			s := newServer(t)
			s.add(tt.rule)
			got, err := s.call(tt.method, tt.path, "")
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range []http.Header{got.header, want.header} {
				if id := h.Get("X-Request-Id"); !requestID.MatchString(id) {
					t.Errorf("request id %q", id)
				}
				h.Del("X-Request-Id")
				h.Del("Date")
			}
			if got.status != want.status || got.body != want.body || !maps.EqualFunc(got.header, want.header, slices.Equal[[]string]) {
				t.Errorf("injected %+v\nwant     %+v", got, want)
			}
		})
	}
}

// A rule can name every operation under /v1, by the name that metrics use.
func TestEveryOperationCanBeNamed(t *testing.T) {
	registry := prometheus.NewRegistry()
	api := newAPI(t, &broker{}, func(c *httpapi.Config) { c.Metrics = registry })
	names := map[string]bool{}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == "operation" {
					names[l.GetValue()] = true
				}
			}
		}
	}
	for _, public := range []string{"health", "ready", "metrics", "openapi", "options", "not_found", "method_not_allowed"} {
		delete(names, public)
	}
	for _, op := range operations {
		if !names[op.name] {
			t.Errorf("the API knows no operation %s", op.name)
		}
		delete(names, op.name)
	}
	if len(names) > 0 {
		t.Errorf("no rule can name %v", slices.Sorted(maps.Keys(names)))
	}

	calls := documented(t, api)
	for _, op := range operations {
		call := op.method + " " + regexp.MustCompile(`:(\w+)`).ReplaceAllString(op.path, "{$1}")
		if !calls[call] {
			t.Errorf("%s is %s, which the document of the API does not have", op.name, call)
		}
		delete(calls, call)
	}
	if len(calls) > 0 {
		t.Errorf("no operation is %v", slices.Sorted(maps.Keys(calls)))
	}
}

// documented returns the operations under /v1 in the OpenAPI document.
func documented(t *testing.T, api http.Handler) map[string]bool {
	t.Helper()
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequest("GET", "/openapi.yaml", nil))
	var (
		calls    = map[string]bool{}
		pathLine = regexp.MustCompile(`^  (/\S*):$`)
		verbLine = regexp.MustCompile(`^    (get|put|post|patch|delete):$`)
		path     string
	)
	for line := range strings.SplitSeq(w.Body.String(), "\n") {
		if m := pathLine.FindStringSubmatch(line); m != nil {
			path = m[1]
		} else if m := verbLine.FindStringSubmatch(line); m != nil && strings.HasPrefix(path, "/v1/") {
			calls[strings.ToUpper(m[1])+" "+path] = true
		}
	}
	return calls
}

// TestTargets checks which requests a rule matches.
func TestTargets(t *testing.T) {
	tests := []struct {
		name, rule, method, path string
		header                   []string
		fired                    bool
	}{
		{"any call", `{"fault":"503"}`, "GET", "/v1/spools/default/stats", nil, true},
		{"a call that there is not", `{"fault":"503"}`, "POST", "/v1/nothing", nil, true},
		{"not health", `{"fault":"503"}`, "GET", "/healthz", nil, false},
		{"the operation", `{"fault":"503","operation":"send"}`, "POST", sendPath, nil, true},
		{"another operation", `{"fault":"503","operation":"receive"}`, "POST", sendPath, nil, false},
		{"another method", `{"fault":"503","operation":"queue_create"}`, "PATCH", "/v1/spools/default/queues/orders", nil, false},
		{"head is get", `{"fault":"503","operation":"stats"}`, "HEAD", "/v1/spools/default/stats", nil, true},
		{"the queue", `{"fault":"503","queue":"orders"}`, "POST", sendPath, nil, true},
		{"the queue, escaped", `{"fault":"503","queue":"orders"}`, "POST", "/v1/spools/default/queues/%6Frders/send", nil, true},
		{"another queue", `{"fault":"503","queue":"order"}`, "POST", sendPath, nil, false},
		{"a queue, a call without one", `{"fault":"503","queue":"orders"}`, "POST", "/v1/spools/default/ack", nil, false},
		{"the queue of the header", `{"fault":"503","operation":"ack_and_send","queue":"orders"}`, "POST", "/v1/spools/default/ack-and-send", []string{"Spooler-Queue", "orders"}, true},
		{"the topic", `{"fault":"503","operation":"publish","topic":"orders"}`, "POST", "/v1/spools/default/topics/orders/publish", nil, true},
		{"a queue with the topic's name", `{"fault":"503","topic":"orders"}`, "POST", sendPath, nil, false},
		{"a topic with the queue's name", `{"fault":"503","queue":"orders"}`, "POST", "/v1/spools/default/topics/orders/publish", nil, false},
		{"the queue of a subscription", `{"fault":"503","queue":"billing"}`, "PUT", "/v1/spools/default/topics/orders/subscriptions/billing", nil, true},
		{"the topic of the header", `{"fault":"503","topic":"orders"}`, "POST", "/v1/spools/default/ack-and-send", []string{"Spooler-Topic", "orders"}, true},
		{"the spool", `{"fault":"503","spool":"default"}`, "POST", "/v1/spools/default/ack", nil, true},
		{"a spool, as the commands name one, and a call of none", `{"fault":"503","operation":"deliver","spool":"default"}`, "POST", "/v1/channels/hooks/deliver", nil, true},
		{"another spool", `{"fault":"503","spool":"other"}`, "POST", sendPath, nil, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newServer(t)
			s.add(tt.rule)
			got, err := s.call(tt.method, tt.path, "", tt.header...)
			if err != nil || (got.status == 503) != tt.fired {
				t.Errorf("answered %+v (%v), struck is to be %v", got, err, tt.fired)
			}
		})
	}
}

// A rule that depends on deduplication keys is rejected if it could never match its operation.
func TestRulesByKeysNeedKeys(t *testing.T) {
	s := newServer(t)
	for _, rule := range []string{`{"fault":"409","operation":"deliver"}`, `{"fault":"drop","firstOfKey":1,"operation":"send_batch"}`, `{"fault":"409","operation":"settlements"}`} {
		if got := s.mustCall("POST", rulesPath, rule, 400); !strings.Contains(got.body, "would never match") {
			t.Errorf("%s: %s", rule, got.body)
		}
	}
}

// A rule with a seed fires for the same requests in every run. Restricting the rule to the spool of those
// requests, as the CLI does, must not change which ones it fires for. A rule stops firing when it reaches
// its count.
func TestCountAndProbability(t *testing.T) {
	fates := func(seed int, more string) string {
		s := newServer(t)
		s.add(fmt.Sprintf(`{"fault":"503","probability":0.5,"count":10,"seed":%d%s}`, seed, more))
		s.add(`{"fault":"500","probability":0.25,"seed":7}`)
		var b strings.Builder
		for range 60 {
			got, err := s.call("POST", sendPath, "x")
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&b, "%d ", got.status)
		}
		if r := s.rules(); r[0].Injected != 10 || r[0].Matched >= 60 || r[1].Injected == 0 || r[1].Injected != r[1].HiddenSuccesses {
			t.Errorf("the rules did %+v", r)
		}
		return b.String()
	}
	if a, b := fates(1, ""), fates(1, `,"spool":"default"`); a != b {
		t.Errorf("one seed drew\n%s and\n%s", a, b)
	}
	if a, b := fates(1, ""), fates(2, ""); a == b {
		t.Errorf("two seeds drew %s", a)
	}
}

// After a delay, the next rule still applies.
func TestDelayThenFault(t *testing.T) {
	s := newServer(t)
	s.add(`{"fault":"delay","delayMs":1}`)
	s.add(`{"fault":"delay","when":"after","delayMs":1}`)
	s.add(`{"fault":"500"}`)
	s.add(`{"fault":"503"}`)
	s.mustCall("POST", sendPath, "x", 500)
	for i, want := range []uint64{1, 1, 1, 0} {
		if got := s.rules()[i].Injected; got != want {
			t.Errorf("rule %d struck %d times, want %d", i+1, got, want)
		}
	}
}

// A delayed request is applied even if its client has disconnected.
func TestADelayOutlivesItsClient(t *testing.T) {
	s := newServer(t)
	s.broker.did = make(chan struct{}, 1)
	s.add(`{"fault":"delay","delayMs":2000}`)
	s.postAndLeave(t, 0, sendPath, "x")
	<-s.broker.did
}

// If the response to a receive is dropped, the message stays leased, as after a real network failure.
func TestALostReceiveKeepsItsLease(t *testing.T) {
	s := newServer(t)
	s.add(`{"fault":"drop","operation":"receive"}`)
	if got, err := s.call("POST", "/v1/spools/default/queues/orders/recv", ""); err == nil {
		t.Fatalf("answered %+v", got)
	}
	if n := s.broker.calls.Load(); n != 0 {
		t.Errorf("%d commands followed the receive", n)
	}
}

func TestRulesTakeAnIdempotencyKeyForTheKeyOfASingleSend(t *testing.T) {
	s := newServer(t)
	s.add(`{"fault":"409","firstOfKey":1}`)
	for _, key := range []string{"a", "b"} {
		s.mustCall("POST", sendPath, "x", 409, "Idempotency-Key", key)
		s.mustCall("POST", sendPath, "x", 201, "Idempotency-Key", key)
	}
}

func TestARuleCountsTheKeysOfItsSends(t *testing.T) {
	const keyed, keyless = `{"payload":"a","dedupString":"k"}`, `{"payload":"b"}`
	for _, tt := range []struct {
		path, body string
		header     []string
		want       keyCounts
	}{
		{sendPath, "x", nil, keyCounts{Keyless: 1}},
		{sendPath, "x", []string{"Spoolraft-Call", "id=a"}, keyCounts{Named: 1}},
		{sendPath, "x", []string{"Spoolraft-Call", "id=a", "Spooler-Dedup-String", "k"}, keyCounts{Keyed: 1}},
		{sendPath + "-batch", `{"items":[` + keyless + `]}`, []string{"Spoolraft-Call", "id=a"}, keyCounts{Named: 1}},
		{sendPath, "x", []string{"Spooler-Dedup-String", "k", "Idempotency-Key", "k"}, keyCounts{Keyed: 1}},
		{sendPath, "x", []string{"Idempotency-Key", "k"}, keyCounts{Keyed: 1}},
		{sendPath + "-batch", `{"items":[` + keyless + `]}`, []string{"Idempotency-Key", "k"}, keyCounts{Keyed: 1}},
		{sendPath + "-batch", `{"items":[` + keyed + `]}`, nil, keyCounts{Keyed: 1}},
		{sendPath + "-batch", `{"items":[` + keyed + "," + keyless + `]}`, nil, keyCounts{Keyless: 1}},
		{"/v1/spools/default/queues/orders/recv", "", nil, keyCounts{}},
	} {
		s := newServer(t)
		s.add(`{"fault":"503"}`)
		s.mustCall("POST", tt.path, tt.body, 503, tt.header...)
		if got := s.rules()[0].keyCounts; got != tt.want {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestABatchOfKeyedSendsGets409InItsItems(t *testing.T) {
	const keyed = `{"items":[{"payload":"x","dedupString":"k"}]}`
	busy := newServer(t)
	busy.broker.code = fsm.CodeDedupInFlight
	want := busy.mustCall("POST", sendPath+"-batch", keyed, 200)
	s := newServer(t)
	s.add(`{"fault":"409","operation":"send"}`)
	if got := s.mustCall("POST", sendPath+"-batch", keyed, 200); got.body != want.body {
		t.Errorf("the response is %s, want %s", got.body, want.body)
	}
	s.mustCall("POST", sendPath+"-batch", `{"items":[{"payload":"x"}]}`, 200)
	if calls := s.broker.calls.Load(); calls != 1 {
		t.Errorf("%d batches were carried out, want the one without a key", calls)
	}
}

// A client shares a first attempt among concurrent sends, and retries each alone.
func TestARuleForSendsCountsAMessageInEitherForm(t *testing.T) {
	const call = "ticket=1-1; id=a"
	s := newServer(t)
	s.add(`{"fault":"503","operation":"send","firstOfKey":2}`)
	s.mustCall("POST", sendPath+"-batch", `{"items":[{"payload":"x","dedupString":"k"},{"payload":"y"},{"payload":"z"}]}`, 503, "Spoolraft-Call", call)
	for payload, header := range map[string][]string{
		"x": {"Spooler-Dedup-String", "k"},
		"y": {"Spoolraft-Call", call + "; items=1"},
		"z": {"Spoolraft-Call", call + "; items=2"},
	} {
		s.mustCall("POST", sendPath, payload, 503, header...)
		if third, err := s.call("POST", sendPath, payload, header...); err != nil || third.status == 503 {
			t.Errorf("the third attempt at %q got %v, %v", payload, third, err)
		}
	}
}
