package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
)

// Documents and the methods below let a localBroker host channels.
func (b *localBroker) Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.ImageAt(b.nowMs).Read(fsm.Query{Kind: fsm.QueryDocuments, Document: kind, Limit: fsm.MaxDocuments}).Documents, b.changed
}

func (b *localBroker) AppliedIndex() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.index
}

func (b *localBroker) Alone() bool       { return false }
func (b *localBroker) ClusterID() string { return "c" }

// fakeChannels runs a delivery's checks, but no steps.
type fakeChannels struct{}

func (fakeChannels) Deliver(_ context.Context, _ string, d *channel.Delivery) ([]byte, error) {
	for _, check := range []func() error{d.Authenticate, d.CheckOrigin, func() error { return d.Read(channel.DefaultMaxBodyBytes) }} {
		if err := check(); err != nil {
			return nil, err
		}
	}
	return d.Body, nil
}

func (fakeChannels) Replay(_ context.Context, name string) (channel.Replayed, error) {
	if name != "payments" {
		return channel.Replayed{}, host.ErrNoTopic
	}
	return channel.Replayed{Processed: 3, Repeats: 2, Failed: 1, Remaining: 4, Stopped: errors.New("no leader")}, nil
}
func (fakeChannels) Status(string) (host.Status, bool)               { return host.Status{}, false }
func (fakeChannels) Quarantined() map[string]string                  { return nil }
func (fakeChannels) Degraded() map[string]string                     { return nil }
func (fakeChannels) OwnCall(string) bool                             { return false }
func (fakeChannels) Check(string, *channel.Config) error             { return nil }
func (fakeChannels) CheckConnector(string, *channel.Connector) error { return nil }
func (fakeChannels) Outcomes(string) host.Outcomes                   { return host.Outcomes{} }
func (fakeChannels) Await(string, uint64)                            {}

// channelServer is an API server that runs channels, together with a backend HTTP server that the channels
// call when they process a delivery. Each such call is a "step".
type channelServer struct {
	*Server
	steps  string // the URL of the server for steps
	status atomic.Int32
	runs   atomic.Int32
	during func() // called each time that a step runs
}

func newChannelServer(t *testing.T, change ...func(*Config)) *channelServer {
	c := &channelServer{}
	c.status.Store(200)
	steps := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c.runs.Add(1)
		if c.during != nil {
			c.during()
		}
		w.WriteHeader(int(c.status.Load()))
		fmt.Fprint(w, "charged")
	}))
	t.Cleanup(steps.Close)
	c.steps = steps.URL
	b := newLocalBroker()
	channels := host.Start(host.Config{Node: b, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { channels.Close(context.Background()) })
	c.Server = newTestServer(t, b, append(change, func(config *Config) { config.Channels = channels })...)
	return c
}

const (
	testChannel  = "/v1/channels/payments"
	testDelivery = testChannel + "/deliver"
)

// put configures the test channel with one HTTP step. The parameter more holds additional JSON members.
func (c *channelServer) put(t *testing.T, more string) {
	t.Helper()
	wantStatus(t, do(c, "PUT", testChannel, `{"deduplication": {"header": "Idempotency-Key"}, "steps": [{"http": {"url": "`+c.steps+`"}}]`+more+`}`), 200)
}

// spreadingBroker records whether a request has waited for all nodes.
type spreadingBroker struct {
	*localBroker
	hasSpread bool
}

func (b *spreadingBroker) Uninformed(context.Context) []string {
	b.hasSpread = true
	return nil
}

// awaitedChannels calls a function when a request waits for a channel to load.
type awaitedChannels struct {
	fakeChannels
	onAwait func()
}

func (c awaitedChannels) Await(string, uint64) { c.onAwait() }

// A follower cannot load a channel before it knows of the commit, and only the wait for all nodes makes the leader
// announce that at once.
func TestAChannelSpreadsBeforeItsPutWaitsForItToLoad(t *testing.T) {
	t.Parallel()
	b, spreadFirst := &spreadingBroker{localBroker: newLocalBroker()}, false
	s := newTestServer(t, b, func(config *Config) {
		config.Channels = awaitedChannels{onAwait: func() { spreadFirst = b.hasSpread }}
	})
	wantStatus(t, do(s, "PUT", testChannel, `{"deduplication": {"header": "X-Id"}, "steps": [{"enqueue": {"queue": "jobs"}}]}`), 200)
	if !spreadFirst {
		t.Error("the put did not wait for all nodes and then for its own channel")
	}
}

func TestDeliveries(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t)
	key := header{"Idempotency-Key", "k"}
	wantProblem(t, do(c, "POST", testDelivery, "x", key...), 404, "channel_not_found")
	c.put(t, "")
	c.status.Store(500)
	wantProblem(t, do(c, "POST", testDelivery, "x", key...), 502, "step_failed")
	c.status.Store(201)
	c.during = func() {
		w := do(c, "POST", testDelivery, "x", key...)
		if w.Code != 409 || w.Header().Get("Retry-After") == "" || !strings.Contains(w.Body.String(), "in_flight") {
			t.Errorf("during the first: %d %s", w.Code, w.Body)
		}
	}
	w := do(c, "POST", testDelivery, "x", key...)
	if w.Code != 200 || w.Body.String() != "charged" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	c.during = nil
	wantProblem(t, do(c, "POST", testDelivery, "x", key...), 409, "duplicate")
	wantProblem(t, do(c, "POST", testDelivery, "x", "Idempotency-Key", ""), 400, "invalid_dedup_key")
	if c.runs.Load() != 2 {
		t.Errorf("%d runs", c.runs.Load())
	}
	status := fields(t, do(c, "GET", testChannel+"/status", ""))
	if claims := status["claims"].(map[string]any); status["store"] != "raft" || claims["settled"] != 1.0 || claims["releasedTotal"] != 1.0 {
		t.Errorf("status %v", status)
	}
}

func TestDeliveryChecks(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t, func(config *Config) { config.AnyKey, config.Keys = false, parseTestKeys(t) })
	w := do(c, "PUT", testChannel, `{"steps": [{"http": {"url": "`+c.steps+`"}}], "max_body_bytes": 3}`, "Authorization", "Bearer admin-key")
	wantStatus(t, w, 200)
	send := "Bearer send-key"
	for _, test := range []struct {
		name, target, body string
		h                  header
		status             int
		kind               string
	}{
		{"no key", testDelivery, "x", header{"Authorization", ""}, 401, "unauthenticated"},
		{"no key, no channel", "/v1/channels/none/deliver", "x", header{"Authorization", ""}, 401, "unauthenticated"},
		{"no key, bad name", "/v1/channels/a.b/deliver", "x", header{"Authorization", ""}, 401, "unauthenticated"},
		{"wrong scope", testDelivery, "x", header{"Authorization", "Bearer read-key"}, 403, ""},
		{"another site", testDelivery, "x", header{"Authorization", send, "Sec-Fetch-Site", "cross-site"}, 403, "cross_origin"},
		{"bad name", "/v1/channels/a.b/deliver", "x", header{"Authorization", send}, 400, ""},
		{"a queue's header", testDelivery, "x", header{"Authorization", send, headerDedupString, "k"}, 400, "unknown_header"},
		{"a parameter", testDelivery + "?a=b", "x", header{"Authorization", send}, 400, ""},
		{"large", testDelivery, "four", header{"Authorization", send}, 413, "payload_too_large"},
	} {
		w := do(c, "POST", test.target, test.body, test.h...)
		if w.Code != test.status {
			t.Errorf("%s: %d, want %d", test.name, w.Code, test.status)
			continue
		}
		wantProblem(t, w, test.status, test.kind)
	}
	if c.runs.Load() != 0 {
		t.Errorf("%d runs", c.runs.Load())
	}
	wantStatus(t, do(c, "POST", testDelivery, "x", "Authorization", send), 200)
}

// TestWebhooks checks that a webhook needs its signature, and that an API key cannot replace
// it.
func TestWebhooks(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", "It's a Secret to Everybody")
	c := newChannelServer(t, func(config *Config) { config.AnyKey, config.Keys = false, parseTestKeys(t) })
	const signature, good, body = "X-Hub-Signature-256", "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17", "Hello, World!"
	// This node does not know the channel yet.
	wantProblem(t, do(c, "POST", testDelivery, body, "Authorization", "", signature, good), 503, "channel_quarantined")
	const config = `{"steps": [{"enqueue": {"queue": "orders"}}], "max_body_bytes": 13, "signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_HOOK}"]}}`
	wantStatus(t, do(c, "PUT", testQueue, "{}", "Authorization", "Bearer admin-key"), 201)
	wantStatus(t, do(c, "PUT", testChannel, config, "Authorization", "Bearer admin-key"), 200)
	wantStatus(t, do(c, "POST", testDelivery, body, "Authorization", "", signature, good), 200)
	wantProblem(t, do(c, "POST", testDelivery, body, "Authorization", "Bearer send-key"), 401, "invalid_signature")
	wantProblem(t, do(c, "POST", testDelivery, "Hello, World?", "Authorization", "", signature, good), 401, "invalid_signature")
	wantProblem(t, do(c, "POST", testDelivery, body+"!", "Authorization", "", signature, good), 413, "payload_too_large")
	wantProblem(t, do(c, "POST", testDelivery, body, "Authorization", "", signature, good, "Sec-Fetch-Site", "cross-site"), 403, "cross_origin")
	wantStatus(t, do(c, "PUT", testChannel, strings.Replace(config, "{", `{"deduplication": {"header": "X-GitHub-Delivery"}, `, 1), "Authorization", "Bearer admin-key"), 200)
	// A repeated delivery must get 200 instead of the usual 409 for a duplicate, because a webhook provider
	// would retry a 409 for days.
	for range 2 {
		wantStatus(t, do(c, "POST", testDelivery, body, "Authorization", "", signature, good, "X-GitHub-Delivery", "1"), 200)
	}
	if queued := fields(t, do(c, "GET", testQueue, "", "Authorization", "Bearer read-key"))["stats"].(map[string]any)["total"]; queued != 2.0 {
		t.Errorf("%v messages are queued", queued)
	}
	if answer := do(c, "GET", testChannel, "", "Authorization", "Bearer admin-key"); strings.Contains(answer.Body.String(), "Everybody") {
		t.Error("the secret is shown")
	}
}

// TestStepResponsesAreForwarded checks that a channel forwards the response that its HTTP step received
// to the channel's own caller, if the step is configured to do so.
func TestStepResponsesAreForwarded(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t)
	status := http.StatusCreated
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/charges/1")
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("X-Internal", "1")
		w.WriteHeader(status)
		if status != http.StatusNoContent {
			fmt.Fprint(w, "charged")
		}
	}))
	defer provider.Close()
	step := `{"http": {"url": "` + provider.URL + `", "answer": {"headers": ["location", "content-type"]}}}`
	put := func(steps string) {
		wantStatus(t, do(c, "PUT", testChannel, `{"deduplication": {"header": "Idempotency-Key"}, "steps": [`+steps+`]}`), 200)
	}
	deliver := func(key string, status int, location string) {
		t.Helper()
		w := do(c, "POST", testDelivery, "x", "Idempotency-Key", key)
		if w.Code != status || w.Header().Get("Location") != location || w.Header().Get("X-Internal") != "" {
			t.Errorf("%d %v", w.Code, w.Header())
		}
		if want := map[string]string{"/charges/1": "text/plain", "": "application/octet-stream"}[location]; status < 204 && w.Header().Get("Content-Type") != want {
			t.Errorf("the type is %s", w.Header().Get("Content-Type"))
		}
	}
	put(step)
	deliver("1", 201, "/charges/1")
	deliver("1", 409, "")
	status = http.StatusNoContent
	deliver("2", 204, "/charges/1")
	status = http.StatusPaymentRequired
	deliver("3", 502, "")
	status = http.StatusAccepted
	put(step + `, {"http": {"url": "` + c.steps + `"}}`) // The last step now provides the response.
	deliver("4", 200, "")
}

func TestAWebhookReachesAQueueWithItsHeaders(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", "It's a Secret to Everybody")
	c := newChannelServer(t)
	wantStatus(t, do(c, "PUT", testQueue, "{}"), 201)
	// With the first configuration, the delivery has no key and takes an ordinary send. The second has GitHub's key.
	for _, more := range []string{`"deduplication": {"header": "Absent"}, `, ""} {
		wantStatus(t, do(c, "PUT", testChannel, `{`+more+`"steps": [{"enqueue": {"queue": "orders"}}], "signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_HOOK}"]}}`), 200)
		wantStatus(t, do(c, "POST", testDelivery+"?shop=1", "Hello, World!", "Content-Type", "application/json", "X-GitHub-Event", "push", "X-GitHub-Delivery", "1",
			"X-Hub-Signature-256", "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"), 200)
		w := do(c, "POST", testQueue+"/recv?waitSeconds=0", "")
		if got, want := w.Header().Get("Spooler-Attributes"), `{"content-type":"application/json","x-github-delivery":"1","x-github-event":"push"}`; got != want {
			t.Errorf("the message has the attributes %s, want %s", got, want)
		}
	}
}

func TestIdempotencyKeyOptions(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t)
	wantStatus(t, do(c, "PUT", testChannel, `{"deduplication": {"header": "Idempotency-Key", "required": true, "quoted_keys": true, "compare_body": true},
		"steps": [{"http": {"url": "`+c.steps+`", "answer": {"final_statuses": [303, 402]}}}]}`), 200)
	wantProblem(t, do(c, "POST", testDelivery, "12 EUR"), 400, "invalid_dedup_key")
	wantStatus(t, do(c, "POST", testDelivery, "12 EUR", "Idempotency-Key", `"a"`), 200)
	wantProblem(t, do(c, "POST", testDelivery, "12 EUR", "Idempotency-Key", "a"), 409, "duplicate")
	wantProblem(t, do(c, "POST", testDelivery, "900 EUR", "Idempotency-Key", "a"), 422, "key_reused")
	c.status.Store(402)
	if w := do(c, "POST", testDelivery, "12 EUR", "Idempotency-Key", "b"); w.Code != 402 || w.Body.String() != "charged" {
		t.Errorf("a final status gives %d %s", w.Code, w.Body)
	}
	wantProblem(t, do(c, "POST", testDelivery, "12 EUR", "Idempotency-Key", "b"), 402, "final_status")
	c.status.Store(303)
	wantStatus(t, do(c, "POST", testDelivery, "12 EUR", "Idempotency-Key", "c"), 303)
	wantProblem(t, do(c, "POST", testDelivery, "12 EUR", "Idempotency-Key", "c"), 409, "duplicate")
	if c.runs.Load() != 3 {
		t.Errorf("the server was called %d times, want 3", c.runs.Load())
	}
}

func TestReplayingDeadLetters(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, newLocalBroker())
	got := fields(t, do(s, "POST", testChannel+"/replay", ""))
	if want := map[string]any{"processed": 3.0, "repeats": 2.0, "failed": 1.0, "remaining": 4.0, "stopped": "no leader"}; !reflect.DeepEqual(got, want) {
		t.Errorf("%v", got)
	}
	wantProblem(t, do(s, "POST", "/v1/channels/other/replay", ""), 400, "")
	wantProblem(t, do(newChannelServer(t), "POST", testChannel+"/replay", ""), 404, "channel_not_found")
}

func TestConfiguringChannels(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t)
	for _, test := range []struct{ target, body, path string }{
		{testChannel, `{"steps": [], "x": 1}`, "$.steps"},
		{testChannel, `{"steps": [{"enqueue": {"queue": "q", "x": 1}}]}`, "$.steps[0].enqueue.x"},
		{testChannel, `{"deduplication": {"header": ""}, "steps": [{"enqueue": {"queue": "q"}}]}`, "$.deduplication.header"},
		{testChannel, `{"deduplication": {"header": "Spooler-Lease"}, "steps": [{"enqueue": {"queue": "q"}}]}`, "$.deduplication.header"},
		{"/v1/connectors/store", `{"type": "cache", "backend": "redis", "url": "redis://:secret@h"}`, "$.url"},
		{"/v1/connectors/store", `{"type": "queue", "backend": "raft"}`, "$.type"},
	} {
		got := wantProblem(t, do(c, "PUT", test.target, test.body), 400, "invalid_config")
		if path := got.Details.(map[string]any)["path"]; path != test.path {
			t.Errorf("%s: path %v, want %s", test.body, path, test.path)
		}
	}
	wantProblem(t, do(c, "GET", testChannel, ""), 404, "channel_not_found")
	wantProblem(t, do(c, "DELETE", "/v1/connectors/store", ""), 404, "connector_not_found")
	wantProblem(t, do(c, "GET", testChannel+"/status", ""), 404, "channel_not_found")

	c.put(t, `, "timeout_ms": 5`)
	wantStatus(t, do(c, "PUT", "/v1/channels/other", `{"deduplication": {"header": "K", "connector": "store"}, "steps": [{"enqueue": {"queue": "q"}}]}`), 200)
	if got := fields(t, do(c, "GET", "/v1/channels/other", "")); got["state"] != "quarantined" || got["reason"] == "" {
		t.Errorf("%v", got)
	}
	wantProblem(t, do(c, "POST", "/v1/channels/other/deliver", ""), 503, "channel_quarantined")
	if ready := fields(t, do(c, "GET", "/readyz", "")); ready["ready"] != true || len(ready["quarantined"].(map[string]any)) != 1 {
		t.Errorf("%v", ready)
	}
	first := fields(t, do(c, "GET", "/v1/channels?limit=1", ""))
	if first["next"] != "other" || len(first["items"].([]any)) != 1 {
		t.Errorf("%v", first)
	}
	if rest := fields(t, do(c, "GET", "/v1/channels?after=other", "")); rest["next"] != nil || len(rest["items"].([]any)) != 1 {
		t.Errorf("%v", rest)
	}
	wantStatus(t, do(c, "PUT", "/v1/connectors/store", `{"type": "cache", "backend": "raft"}`), 200)
	wantStatus(t, do(c, "GET", "/v1/connectors/store", ""), 200)
	wantStatus(t, do(c, "GET", "/v1/connectors", ""), 200)
	wantStatus(t, do(c, "DELETE", "/v1/connectors/store", ""), 204)
	wantStatus(t, do(c, "DELETE", testChannel, ""), 204)
}

// TestPutThatCannotBeReadBack stores a channel, and makes the server's attempt to read it back fail. The
// response must not claim that nothing was changed.
func TestPutThatCannotBeReadBack(t *testing.T) {
	for name, readErr := range map[string]error{"no answer": fsm.ErrNotApplied, "gone": nil} {
		t.Run(name, func(t *testing.T) {
			b := &fakeBroker{answer: fsm.QueryResult{Code: fsm.CodeDocumentNotFound}}
			b.onDo = func(fsm.Command) (fsm.Result, error) {
				b.err = readErr
				return fsm.Result{Version: 1}, nil
			}
			s := newTestServer(t, b, func(c *Config) { c.Channels = fakeChannels{} })
			wantProblem(t, do(s, "PUT", "/v1/connectors/store", `{"type":"cache","backend":"raft"}`), 500, "operation_unconfirmed")
		})
	}
}

func TestMaxBodyBytesMayExceedThePayloadLimit(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t, func(config *Config) { config.MaxPayloadBytes = 4 })
	c.put(t, `, "max_body_bytes": 8`)
	wantStatus(t, do(c, "POST", testDelivery, "12345678"), 200)
	wantProblem(t, do(c, "POST", testDelivery, "123456789"), 413, "payload_too_large")
}

func TestErrorsAboutAKeyLinkToTheGuide(t *testing.T) {
	t.Parallel()
	c := newChannelServer(t)
	wantStatus(t, do(c, "PUT", testChannel, `{"deduplication": {"header": "K", "compare_body": true}, "steps": [{"http": {"url": "`+c.steps+`"}}]}`), 200)
	for _, request := range []struct {
		key, body string
		status    int
	}{{"k", "a", 200}, {"k", "a", 409}, {"k", "b", 422}, {"", "a", 400}} {
		w := do(c, "POST", testDelivery, request.body, "K", request.key)
		if linked := w.Header().Get("Link") == keyRulesLink; w.Code != request.status || linked != (w.Code != 200) {
			t.Errorf("%+v gives %d with %v", request, w.Code, w.Header())
		}
	}
}
