package channel_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/storetest"
	"github.com/spoolraft/spoolraft/fsm"
)

// clock is a fake clock that the test advances.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func newClock() *clock { return &clock{now: time.UnixMilli(1_700_000_000_000)} }

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// machine is a Proposer that applies each command to a local state machine as its own log
// entry.
type machine struct {
	mu    sync.Mutex
	clock *clock
	m     *fsm.Machine
	err   error // if set, Do returns this error instead of a result
	ops   []fsm.Op
}

func newMachine(t *testing.T, c *clock) *machine {
	m := &machine{clock: c, m: fsm.New()}
	for _, cmd := range []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"},
		fsm.AdoptRules(fsm.LastVersion, false),
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in"},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "other"},
	} {
		if r, _ := m.Do(t.Context(), &cmd); r.Code != fsm.CodeOK {
			t.Fatalf("command %d: code %d", cmd.Op, r.Code)
		}
	}
	m.ops = nil
	return m
}

func (m *machine) Do(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ops = append(m.ops, c.Op)
	if m.err != nil {
		return fsm.Result{}, m.err
	}
	b := fsm.Batch{NowMs: m.clock.Now().UnixMilli(), Commands: []fsm.Command{*c}}
	return m.m.Apply(m.m.AppliedIndex()+1, b)[0], nil
}

func (m *machine) messages() uint64 {
	return m.m.Image().Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1}).Sum.Total
}

func TestStores(t *testing.T) {
	t.Run("memory", func(t *testing.T) {
		storetest.Run(t, func(*testing.T) storetest.Harness {
			c := newClock()
			return storetest.Harness{Store: channel.NewMemoryStore(c.Now), Advance: c.Advance}
		})
	})
	t.Run("replicated", func(t *testing.T) {
		storetest.Run(t, func(t *testing.T) storetest.Harness {
			c := newClock()
			return storetest.Harness{Store: channel.NewReplicatedStore(newMachine(t, c)), Advance: c.Advance}
		})
	})
}

// countingStore records the calls to a store of deduplication keys, and can inject failures.
type countingStore struct {
	channel.Store
	mu    sync.Mutex
	calls []string
	err   error
	fails map[string]int // the number of remaining failures for each method
	lost  int            // the number of claim responses that remain to be dropped
}

// fail makes the next calls of a method return an error.
func (s *countingStore) fail(call string, times int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fails = map[string]int{call: times}
}

// lose makes the store drop its responses to the next claims, which are requests to reserve a
// deduplication key. The claims still take effect.
func (s *countingStore) lose(claims int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = claims
}

func (s *countingStore) count(call string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, call)
	if s.fails[call] > 0 {
		s.fails[call]--
		return errors.New("no answer")
	}
	return s.err
}

func (s *countingStore) log() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.calls, " ")
}

func (s *countingStore) Claim(ctx context.Context, c channel.Claim, t channel.Terms) (channel.Decision, error) {
	if err := s.count("claim"); err != nil {
		return channel.Decision{}, err
	}
	d, err := s.Store.Claim(ctx, c, t)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost > 0 {
		s.lost--
		return channel.Decision{}, errors.New("the answer is lost")
	}
	return d, err
}

func (s *countingStore) Settle(ctx context.Context, c channel.Claim, window time.Duration) error {
	return errors.Join(s.count("settle"), s.Store.Settle(ctx, c, window))
}

func (s *countingStore) Release(ctx context.Context, c channel.Claim) error {
	return errors.Join(s.count("release"), s.Store.Release(ctx, c))
}

// stepServer is a fake server for the HTTP requests that the steps of a channel's workflow make.
type stepServer func(r *http.Request) (int, string)

func (a stepServer) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := a(r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body)), Header: http.Header{}, Request: r}, nil
}

// rig is a test fixture: a channel named "in" that keeps its deduplication keys in memory. The test acts
// as the server of the channel's http steps.
type rig struct {
	*testing.T
	clock    *clock
	store    *countingStore
	env      *channel.Env
	channels map[string]*channel.Channel
	runs     int // the number of requests to the server
	server   stepServer
	queued   []channel.Message
	later    []func(context.Context) // background work that the channel has scheduled
}

const (
	dedup    = `"deduplication": {"header": "Idempotency-Key", "window_secs": 60}`
	httpStep = `"steps": [{"http": {"url": "http://server/"}}]`
)

func newRig(t *testing.T, fields ...string) *rig {
	r := &rig{T: t, clock: newClock(), channels: map[string]*channel.Channel{}}
	r.store = &countingStore{Store: channel.NewMemoryStore(r.clock.Now)}
	r.server = func(*http.Request) (int, string) { return 200, "done" }
	owner := byte(0)
	r.env = &channel.Env{
		Now:      r.clock.Now,
		NewOwner: func() fsm.Owner { owner++; return fsm.Owner{owner} },
		HTTP: &http.Client{Transport: stepServer(func(q *http.Request) (int, string) {
			r.runs++
			return r.server(q)
		})},
		Append: func(_ context.Context, m channel.Message) error {
			r.queued = append(r.queued, m)
			return nil
		},
		Channel: func(name string) (*channel.Channel, bool) { ch, ok := r.channels[name]; return ch, ok },
		Later:   func(run func(context.Context)) { r.later = append(r.later, run) },
	}
	r.add("in", fields...)
	return r
}

func (r *rig) add(name string, fields ...string) {
	r.Helper()
	c, err := channel.Parse([]byte("{" + strings.Join(fields, ",") + "}"))
	if err != nil {
		r.Fatal(err)
	}
	r.channels[name] = channel.New(name, c, r.store, r.env)
}

// catchUp runs the scheduled background work.
func (r *rig) catchUp() {
	for _, run := range r.later {
		run(r.Context())
	}
	r.later = nil
}

// keyed returns a delivery whose key header has the given values.
func keyed(values ...string) *channel.Delivery {
	return &channel.Delivery{Header: http.Header{"Idempotency-Key": values}, Body: []byte("body")}
}

func (r *rig) ok(d *channel.Delivery) string {
	r.Helper()
	body, err := r.channels["in"].Deliver(r.Context(), d)
	if err != nil {
		r.Fatal(err)
	}
	return string(body)
}

func (r *rig) refused(d *channel.Delivery, status int, kind string) *channel.Refusal {
	r.Helper()
	_, err := r.channels["in"].Deliver(r.Context(), d)
	var refusal *channel.Refusal
	if !errors.As(err, &refusal) || refusal.Status != status || refusal.Kind != kind {
		r.Fatalf("got %v, want %d %s", err, status, kind)
	}
	return refusal
}
