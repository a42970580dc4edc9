package host_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// waitTimeout bounds every wait. No wait is expected to take this long.
const waitTimeout = time.Minute

// node is a fake cluster member with its own state machine.
type node struct {
	t       *testing.T
	alone   atomic.Bool
	mu      sync.Mutex
	m       *fsm.Machine
	changed chan struct{}
}

func newNode(t *testing.T, alone bool) *node {
	n := &node{t: t, m: fsm.New(), changed: make(chan struct{})}
	n.alone.Store(alone)
	n.do(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	n.do(fsm.AdoptRules(fsm.LastVersion, false))
	n.do(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
	return n
}

func (n *node) do(c fsm.Command) {
	n.t.Helper()
	if r, _ := n.Do(n.t.Context(), &c); r.Code != fsm.CodeOK {
		n.t.Fatalf("command %d: code %d", c.Op, r.Code)
	}
}

func (n *node) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outcomes := make([]fsm.Outcome, len(cs))
	for i := range cs {
		outcomes[i].Result, outcomes[i].Err = n.Do(ctx, &cs[i])
	}
	return outcomes
}

func (n *node) Do(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	revision := n.m.Revision()
	r := n.m.Apply(n.m.AppliedIndex()+1, fsm.Batch{NowMs: time.Now().UnixMilli(), Commands: []fsm.Command{*c}})[0]
	if n.m.Revision() != revision {
		close(n.changed)
		n.changed = make(chan struct{})
	}
	return r, nil
}

func (n *node) Read(_ context.Context, q fsm.Query) (fsm.QueryResult, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.m.ImageAt(time.Now().UnixMilli()).Read(q), nil
}

func (n *node) ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	return n.Read(ctx, q)
}

func (n *node) Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.m.Image().Read(fsm.Query{Kind: fsm.QueryDocuments, Document: kind, Limit: fsm.MaxDocuments}).Documents, n.changed
}

func (n *node) AppliedIndex() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.m.AppliedIndex()
}

func (n *node) ConfirmPermit(context.Context) error { return nil }

func (n *node) Alone() bool       { return n.alone.Load() }
func (n *node) ClusterID() string { return "c" }

// remote is a fake Redis store for deduplication keys. The test can make it unreachable.
type remote struct {
	unreachable atomic.Bool
	full        atomic.Bool // if set, the store responds but fails every attempt to claim a key
	opened      atomic.Int32
	closed      atomic.Int32
	store       *channel.MemoryStore
}

type remoteStore struct {
	*channel.MemoryStore
	r *remote
}

func (s remoteStore) Claim(ctx context.Context, c channel.Claim, t channel.Terms) (channel.Decision, error) {
	if s.r.full.Load() {
		return channel.Decision{}, errors.New("memory is full")
	}
	return s.MemoryStore.Claim(ctx, c, t)
}

func (s remoteStore) Close() error { s.r.closed.Add(1); return nil }

func (r *remote) open(_ context.Context, url string) (channel.RemoteStore, error) {
	if r.unreachable.Load() {
		return nil, errors.New("connection refused")
	}
	r.opened.Add(1)
	return remoteStore{r.store, r}, nil
}

// rig holds a host, its node and the server that its channels' steps call.
type rig struct {
	*testing.T
	node   *node
	host   *host.Host
	remote *remote
	runs   atomic.Int32
	steps  string
}

func newRig(t *testing.T, alone bool) *rig {
	r := &rig{T: t, node: newNode(t, alone), remote: &remote{store: channel.NewMemoryStore(time.Now)}}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { r.runs.Add(1) }))
	t.Cleanup(server.Close)
	r.steps = `"steps": [{"http": {"url": "` + server.URL + `"}}]}`
	r.host = host.Start(host.Config{
		Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: r.remote.open}, Logger: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		r.host.Close(ctx)
	})
	return r
}

func (r *rig) put(kind fsm.DocumentKind, name, document string) {
	r.Helper()
	r.node.do(fsm.Command{Op: fsm.OpPutDocument, Kind: kind, Name: name, Payload: document})
}

// channel configures a channel with the given connector, or with the default store for "".
func (r *rig) channel(name, connector string) {
	r.Helper()
	if connector != "" {
		connector = `, "connector": "` + connector + `"`
	}
	r.put(fsm.ChannelDocument, name, `{"deduplication": {"header": "Idempotency-Key"`+connector+`}, `+r.steps)
}

func (r *rig) deliver(name, key string) error {
	_, err := r.host.Deliver(r.Context(), name, &channel.Delivery{Header: http.Header{"Idempotency-Key": {key}}})
	return err
}

func (r *rig) kind(err error) string {
	if refusal, ok := errors.AsType[*channel.Refusal](err); ok {
		return refusal.Kind
	}
	return ""
}

// becomes waits until a channel is in a state.
func (r *rig) becomes(name, state string) (s host.Status) {
	r.Helper()
	await.UntilState(r, name+" is "+state, func() (bool, any) {
		s, _ = r.host.Status(name)
		return s.State == state, s
	})
	return s
}

func TestADeliveryFindsAChannelThatWasJustPut(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	if got := r.kind(r.deliver("in", "k")); got != channel.KindNotFound {
		t.Errorf("before it was put: %q", got)
	}
	for _, name := range []string{"a", "b", "c"} {
		r.channel(name, "")
		if err := r.deliver(name, "k"); err != nil {
			t.Error(err)
		}
		if got := r.kind(r.deliver(name, "k")); got != channel.KindDuplicate {
			t.Errorf("a repeat gives %q", got)
		}
	}
	r.node.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "a"})
	await.UntilState(r, "the channel is gone", func() (bool, any) {
		err := r.deliver("a", "k")
		return r.kind(err) == channel.KindNotFound, err
	})
}

func TestRule8AnUnusableConnectorQuarantinesItsChannel(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ connector, reason string }{
		"missing":     {"", "does not exist"},
		"wrong type":  {`{"type": "mail", "backend": "raft"}`, "not a valid key store"},
		"memory":      {`{"type": "cache", "backend": "memory"}`, "memory of one node"},
		"unreachable": {`{"type": "cache", "backend": "redis", "url": "redis://h:1"}`, "is unreachable"},
		"no secret":   {`{"type": "cache", "backend": "redis", "url": "${SPOOLRAFT_SECRET_NOT_SET}"}`, "needs a secret"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, false)
			r.remote.unreachable.Store(true)
			if c.connector != "" {
				r.put(fsm.ConnectorDocument, "store", c.connector)
			}
			r.channel("in", "store")
			r.channel("other", "")
			s := r.becomes("in", host.StateQuarantined)
			if !strings.Contains(s.Reason, c.reason) || !strings.Contains(r.host.Quarantined()["in"], c.reason) {
				t.Errorf("the reason is %q", s.Reason)
			}
			var refusal *channel.Refusal
			if err := r.deliver("in", "k"); !errors.As(err, &refusal) || refusal.Status != 503 || refusal.RetryAfter <= 0 {
				t.Errorf("a delivery gives %v", err)
			}
			if err := r.deliver("other", "k"); err != nil || r.runs.Load() != 1 {
				t.Errorf("another channel: %v, %d runs", err, r.runs.Load())
			}
			if r.gauge("spoolraft_channel_quarantined", "in") != 1 || r.gauge("spoolraft_channel_quarantined", "other") != 0 {
				t.Error("the metrics do not tell")
			}
		})
	}
}

// gauge returns the value of the metric with the given label values, or -1 if there is none.
func (r *rig) gauge(name string, labels ...string) float64 {
	r.Helper()
	registry := prometheus.NewRegistry()
	for _, c := range r.host.Collectors() {
		registry.MustRegister(c)
	}
	families, err := registry.Gather()
	if err != nil {
		r.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.Metric {
			values := make([]string, len(m.Label))
			for i, l := range m.Label {
				values[i] = l.GetValue()
			}
			if f.GetName() == name && slices.Equal(values, labels) {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return -1
}

func TestRule8AQuarantinedChannelLoadsByItselfWhenTheCauseIsGone(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	r.channel("in", "store")
	r.becomes("in", host.StateQuarantined)
	r.remote.unreachable.Store(true)
	r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "redis://h:1"}`)
	await.UntilState(r, "the connector is tried", func() (bool, any) {
		s := r.becomes("in", host.StateQuarantined)
		return strings.Contains(s.Reason, "is unreachable"), s
	})
	r.remote.unreachable.Store(false)
	r.becomes("in", host.StateLoaded)
	if err := r.deliver("in", "k"); err != nil {
		t.Error(err)
	}
}

func TestRule8OnASingleNodeAnUnusableConnectorFallsBackToMemory(t *testing.T) {
	t.Parallel()
	r := newRig(t, true)
	r.remote.unreachable.Store(true)
	r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "redis://h:1"}`)
	r.channel("in", "store")
	r.becomes("in", host.StateFallback)
	if r.host.Degraded()["in"] == "" || r.gauge("spoolraft_channel_degraded", "in") != 1 {
		t.Error("the fallback is not reported as degraded")
	}
	if err := r.deliver("in", "k"); err != nil {
		t.Error(err)
	}
	if got := r.kind(r.deliver("in", "k")); got != channel.KindDuplicate {
		t.Errorf("a repeat gives %q", got)
	}
	r.remote.unreachable.Store(false)
	r.becomes("in", host.StateLoaded)
	if got := r.kind(r.deliver("in", "k")); got != channel.KindDuplicate {
		t.Errorf("after the connector has recovered, a repeat gives %q", got)
	}
	await.Until(r, "the connector has the key", func() bool {
		c := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("k")}
		d, _ := r.remote.store.Claim(t.Context(), c, channel.Terms{}) // zero Terms expire at once, so this probe does not itself store the key
		return d.Verdict == channel.Duplicate
	})
}

func TestDenyDoesNotFallBackToMemory(t *testing.T) {
	t.Parallel()
	r := newRig(t, true)
	r.remote.unreachable.Store(true)
	r.connector("redis://h:1")
	r.put(fsm.ChannelDocument, "in", `{"deduplication": {"header": "Idempotency-Key", "connector": "store", "on_backend_error": "deny"}, `+r.steps)
	r.becomes("in", host.StateQuarantined)
	if got := r.kind(r.deliver("in", "k")); got != channel.KindQuarantined || r.runs.Load() != 0 {
		t.Errorf("a delivery gives %q after %d runs", got, r.runs.Load())
	}
	r.remote.unreachable.Store(false)
	r.becomes("in", host.StateLoaded)
	if err := r.deliver("in", "k"); err != nil {
		t.Error(err)
	}
}

func TestAChangeOfOneChannelLeavesTheOthersAlone(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "redis://h:1"}`)
	r.channel("in", "store")
	before := r.becomes("in", host.StateLoaded)
	r.channel("other", "store")
	r.becomes("other", host.StateLoaded)
	if after, _ := r.host.Status("in"); after != before || r.remote.opened.Load() != 1 {
		t.Errorf("it was %+v and is %+v; %d connections", before, after, r.remote.opened.Load())
	}
	r.node.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ConnectorDocument, Name: "store"})
	r.becomes("in", host.StateQuarantined)
	await.UntilState(r, "its connection is closed", func() (bool, any) {
		closed := r.remote.closed.Load()
		return closed == 1, closed
	})
}

// If a library panics or fails on a configuration, the node must report it and keep running its
// other channels.
func TestNoConfigurationCrashesANode(t *testing.T) {
	t.Parallel()
	n := newNode(t, false)
	kafka := func(c *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
		switch c.Topics[0] {
		case "refused":
			return (*topic)(nil), errors.New("no such port") // this returns a non-nil interface that holds a nil pointer
		case "panics":
			panic("no such port")
		default:
			_, err := in.Deliver(t.Context(), nil) // a nil delivery makes the channel itself panic
			if err == nil {
				t.Error("a delivery that panics succeeds")
			}
			if errs := in.DeliverAll(t.Context(), nil, nil); len(errs) != 1 || errs[0] == nil {
				t.Errorf("records that panic end with %v", errs)
			}
			return &topic{in, make(chan struct{})}, nil
		}
	}
	redis := func(context.Context, string) (channel.RemoteStore, error) { panic("negative size") }
	h := host.Start(host.Config{Node: n, Stores: map[string]channel.OpenStore{channel.BackendRedis: redis}, Logger: slog.New(slog.DiscardHandler), Kafka: kafka})
	r := &rig{T: t, node: n, host: h}
	r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "redis://h:1"}`)
	steps := `"steps": [{"enqueue": {"queue": "q"}}]`
	r.put(fsm.ChannelDocument, "keyed", `{"deduplication": {"header": "K", "connector": "store"}, `+steps+`}`)
	for _, topic := range []string{"refused", "panics", "consumed"} {
		r.put(fsm.ChannelDocument, topic, `{`+steps+`, "ingress": {"kafka": {"brokers": ["b:1"], "topic": "`+topic+`", "group": "g"}}}`)
	}
	r.becomes("consumed", host.StateLoaded)
	for name, detail := range map[string]string{"refused": "no such port", "panics": "no such port", "keyed": "negative size"} {
		await.UntilState(r, name+" says why", func() (bool, any) {
			s := r.becomes(name, host.StateQuarantined)
			return strings.Contains(s.Detail, detail), s
		})
		r.node.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: name})
	}
	h.Close(t.Context()) // stop the loaded ingress
}

// Stored channels may predate the rule against literal secrets, which therefore applies only to changes.
func TestAStoredChannelWithALiteralSecretStillRuns(t *testing.T) {
	r := newRig(t, false)
	document := "{" + strings.Replace(r.steps, `"url"`, `"headers": {"Authorization": "Bearer literal"}, "url"`, 1)
	r.put(fsm.ChannelDocument, "old", document)
	r.becomes("old", host.StateLoaded)
	if err := r.deliver("old", "k"); err != nil || r.runs.Load() != 1 {
		t.Errorf("the step ran %d times: %v", r.runs.Load(), err)
	}
	config, err := channel.Parse([]byte(document))
	if err != nil {
		t.Fatal(err)
	}
	if r.host.Check("old", config) == nil {
		t.Error("a change may keep the literal secret")
	}
}

func TestAChannelWaitsForTheSecretsOfItsSignature(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_A", "a")
	t.Setenv("SPOOLRAFT_SECRET_EMPTY", "") // anyone could sign with an empty secret
	r := newRig(t, true)
	for secret, state := range map[string]string{"A": host.StateLoaded, "EMPTY": host.StateQuarantined, "NONE": host.StateQuarantined} {
		r.put(fsm.ChannelDocument, secret, `{"signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_A}", "${SPOOLRAFT_SECRET_`+secret+`}"]}, `+r.steps)
		if s := r.becomes(secret, state); state == host.StateQuarantined && !strings.Contains(s.Detail, "SPOOLRAFT_SECRET_"+secret) {
			t.Errorf("%s: %+v", secret, s)
		}
	}
}

// topic is a fake Kafka ingress.
type topic struct {
	in      channel.Intake
	stopped chan struct{}
}

func (x *topic) Status() channel.KafkaStatus { return channel.KafkaStatus{Lag: 7} }
func (x *topic) Replay(context.Context) channel.Replayed {
	return channel.Replayed{Processed: 2, Remaining: 1}
}
func (x *topic) Stop(context.Context) { close(x.stopped) }

func TestStatusHasTheLag(t *testing.T) {
	t.Parallel()
	n := newNode(t, false)
	h := host.Start(host.Config{Node: n, Logger: slog.New(slog.DiscardHandler), Kafka: func(_ *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
		return &topic{in, make(chan struct{})}, nil
	}})
	defer h.Close(t.Context())
	for want, ingress := range map[int64]string{-1: "", 7: `, "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}`} {
		n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in", Payload: `{"steps": [{"enqueue": {"queue": "q"}}]` + ingress + "}"})
		await.Until(t, "the status has the lag", func() bool {
			s, _ := h.Status("in")
			return s.Lag == want
		})
	}
}

func TestRecordsKeepTheHeaderThatNamesTheirTenant(t *testing.T) {
	t.Parallel()
	n, started := newNode(t, false), make(chan channel.Intake, 1)
	h := host.Start(host.Config{Node: n, Logger: slog.New(slog.DiscardHandler), Kafka: func(_ *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
		started <- in
		return &topic{in, make(chan struct{})}, nil
	}})
	defer h.Close(t.Context())
	n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in",
		Payload: `{"steps": [{"enqueue": {"queue": "q", "tenant_from": "account"}}], "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}}`})
	if got := (<-started).ForwardHeaders; !slices.Contains(got, "Account") {
		t.Errorf("the ingress passes on only the headers %v", got)
	}
}

func TestTokenURLObeysEgressRules(t *testing.T) {
	t.Parallel()
	issuer := httptest.NewServer(http.NotFoundHandler())
	defer issuer.Close()
	for list, allowed := range map[string]bool{"tokens.internal": false, "127.0.0.0/8": true} {
		config := host.Config{Node: newNode(t, false), Logger: slog.New(slog.DiscardHandler)}
		if err := config.Egress.Set(list); err != nil {
			t.Fatal(err)
		}
		started := make(chan channel.Intake, 1)
		config.Kafka = func(_ *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
			started <- in
			return &topic{in, make(chan struct{})}, nil
		}
		h := host.Start(config)
		defer h.Close(t.Context())
		config.Node.(*node).do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in",
			Payload: `{"steps": [{"enqueue": {"queue": "q"}}], "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}}`})
		answer, err := (<-started).HTTP.Get(issuer.URL)
		if err == nil {
			answer.Body.Close()
		}
		if (err == nil) != allowed {
			t.Errorf("with %s: %v", list, err)
		}
	}
}

func TestATopicIsConsumedWhileItsChannelIsLoaded(t *testing.T) {
	t.Parallel()
	n := newNode(t, false)
	started := make(chan *topic, 1)
	h := host.Start(host.Config{Node: n, Logger: slog.New(slog.DiscardHandler), Kafka: func(c *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
		x := &topic{in, make(chan struct{})}
		started <- x
		return x, nil
	}})
	defer h.Close(t.Context())
	n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in", Payload: `{"deduplication": {"header": "K"},
		"steps": [{"enqueue": {"queue": "q"}}], "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}}`})
	x := <-started
	if _, err := x.in.Deliver(t.Context(), &channel.Delivery{Record: &channel.Record{Key: []byte("k")}}); err != nil || x.in.KeyHeader != "K" {
		t.Errorf("a record gives %v", err)
	}
	if _, err := h.Replay(t.Context(), "none"); err == nil {
		t.Error("a channel that is not there has dead letters")
	}
	for replayed, err := h.Replay(t.Context(), "in"); replayed.Processed != 2; replayed, err = h.Replay(t.Context(), "in") {
		if t.Context().Err() != nil {
			t.Fatal(err) // the test timed out while waiting for the host to load the channel
		}
	}
	n.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "in"})
	select {
	case <-x.stopped:
	case <-time.After(waitTimeout):
		t.Error("the topic is consumed without its channel")
	}
}
