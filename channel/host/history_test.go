package host_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/channel/redis"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

const (
	oneEnqueue  = `"steps": [{"enqueue": {"queue": "q"}}]}`
	twoEnqueues = `"steps": [{"enqueue": {"queue": "q"}}, {"enqueue": {"queue": "q"}}]}`
)

// startHost gives the test fixture a new [host.Host] to run its channels, as after a restart or on another
// node.
func (r *rig) startHost(n host.Node, open channel.OpenStore) {
	h := host.Start(host.Config{Node: n, Stores: map[string]channel.OpenStore{channel.BackendRedis: open}, Logger: slog.New(slog.DiscardHandler)})
	r.Cleanup(func() { h.Close(context.Background()) })
	r.host = h
}

// useStore configures the channel "in" with a connector, or with the default store for "", and
// waits until the host has loaded it.
func (r *rig) useStore(policy, connector string) {
	r.Helper()
	if connector != "" {
		connector = `, "connector": "` + connector + `"`
	}
	result, _ := r.node.Do(r.Context(), &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in",
		Payload: `{"deduplication": {"header": "Idempotency-Key", "on_backend_error": "` + policy + `"` + connector + `}, ` + r.steps})
	r.awaitLoaded(result.Version)
}

// awaitLoaded waits for a version of the channel "in". It also works in a synctest bubble.
func (r *rig) awaitLoaded(version uint64) {
	r.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(10 * time.Millisecond) {
		r.host.Await("in", version)
		if s, _ := r.host.Status("in"); s.State == host.StateLoaded {
			return
		} else if time.Now().After(deadline) {
			r.Fatalf("the channel is %+v", s)
		}
	}
}

// expect delivers a key, and expects a kind of refusal, or "" for success.
func (r *rig) expect(key, kind string) {
	r.Helper()
	if err := r.deliver("in", key); r.kind(err) != kind {
		r.Errorf("the key %s gives %v, want %q", key, err, kind)
	}
}

func TestKeysSurviveEveryChangeOfStore(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for policy, steps := range map[string]string{"allow": twoEnqueues, "deny": oneEnqueue} {
		r := &rig{T: t, node: newNode(t, false), steps: steps}
		r.startHost(r.node, redis.Open)
		var keys []string
		for _, change := range []string{"default", "database 1", "database 2", "memory", "recreated 3", "default", "database 1"} {
			connector := "store"
			switch kind, database, _ := strings.Cut(change, " "); kind {
			case "default":
				connector = ""
			case "memory":
				r.node.alone.Store(true)
				r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "memory"}`)
			case "recreated":
				r.node.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ConnectorDocument, Name: "store"})
				fallthrough
			default:
				r.node.alone.Store(false)
				r.connector(server.URL() + "/" + database)
			}
			r.useStore(policy, connector)
			for range 2 {
				for _, key := range keys {
					r.expect(key, channel.KindDuplicate)
				}
				r.startHost(r.node, redis.Open)
				r.awaitLoaded(0)
			}
			if change != "memory" { // Add no key while the memory store is in use, because the key would not survive the next restart.
				keys = append(keys, policy+strings.Repeat("k", len(keys)))
				r.expect(keys[len(keys)-1], "")
			}
		}
	}
}

// fakeRedis is a store in memory that fails while down is set.
type fakeRedis struct {
	*channel.MemoryStore
	down, settleFails, closed atomic.Bool
}

var errDown = errors.New("connection refused")

func newFakeRedis() *fakeRedis { return &fakeRedis{MemoryStore: channel.NewMemoryStore(time.Now)} }

func (s *fakeRedis) open(context.Context, string) (channel.RemoteStore, error) {
	s.closed.Store(false)
	return s, nil
}

func (s *fakeRedis) Close() error { s.closed.Store(true); return nil }

func (s *fakeRedis) Lookup(ctx context.Context, c channel.Claim) (channel.Decision, error) {
	if s.down.Load() {
		return channel.Decision{}, errDown
	}
	return s.MemoryStore.Lookup(ctx, c)
}

func (s *fakeRedis) Settle(ctx context.Context, c channel.Claim, window time.Duration) error {
	if s.settleFails.Load() {
		return errDown
	}
	return s.MemoryStore.Settle(ctx, c, window)
}

// newFakeRedisRig returns a fake Redis, and a test fixture whose channel "in" keeps its keys there. The
// channel denies deliveries while that store fails.
func newFakeRedisRig(t *testing.T, steps string) (*rig, *fakeRedis) {
	r, store := &rig{T: t, node: newNode(t, false), steps: steps}, newFakeRedis()
	r.startHost(r.node, store.open)
	r.connector("redis://h:1")
	r.useStore("deny", "store")
	return r, store
}

func TestAFailingPreviousStoreBlocksDenyUntilItsConnectorIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := newFakeRedisRig(t, twoEnqueues)
		r.useStore("deny", "")
		store.down.Store(true)
		r.expect("a", channel.KindStoreDown)
		if s, _ := r.host.Status("in"); !strings.Contains(s.Reason, "connector store is deleted") || !strings.Contains(s.Detail, errDown.Error()) {
			t.Errorf("the status is %+v", s)
		}
		r.node.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ConnectorDocument, Name: "store"})
		synctest.Wait()
		r.expect("a", "")
		if reason := r.host.Degraded()["in"]; !strings.Contains(reason, "not detected") {
			t.Errorf("without the connector the reason is %q", reason)
		}
		time.Sleep(10 * time.Minute)
		if reason := r.host.Degraded()["in"]; reason != "" {
			t.Errorf("after the window the reason is %q", reason)
		}
		r.node.do(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "in"})
		synctest.Wait()
		if histories, _ := r.node.Documents(fsm.KeyStoresDocument); len(histories) != 0 {
			t.Errorf("a deleted channel leaves %v", histories)
		}
	})
}

// A stored channel may have no list of its key stores, and the first attempt to record one may fail.
func TestKeysSurviveAChangeOfStoreAfterALateRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, node: newNode(t, false), steps: twoEnqueues}
		n := &forgetfulNode{node: r.node}
		n.failing.Store(true)
		r.startHost(n, newFakeRedis().open)
		r.connector("redis://h:1")
		r.useStore("deny", "store")
		r.expect("k", "")
		n.failing.Store(false) // No stored configuration changes, so only a retry records the store.
		time.Sleep(10 * time.Second)
		r.useStore("deny", "")
		r.expect("k", channel.KindDuplicate)
	})
}

func TestThePreviousStoreIsClosedAfterTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := newFakeRedisRig(t, twoEnqueues)
		r.useStore("deny", "")
		synctest.Wait()
		store.closed.Store(false)
		time.Sleep(10 * time.Minute)
		if !store.closed.Load() {
			t.Error("the connection is still open")
		}
	})
}

func TestAnExactlyOnceReadingSkipsKeysOfThePreviousStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := newFakeRedisRig(t, oneEnqueue)
		r.expect("old", "")
		started := make(chan channel.Intake, 1)
		r.put(fsm.ChannelDocument, "in", `{"deduplication": {"header": "K"}, "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}, `+r.steps)
		h := host.Start(host.Config{
			Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: store.open}, Logger: slog.New(slog.DiscardHandler),
			Kafka: func(_ *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
				started <- in
				return &topic{in, make(chan struct{})}, nil
			},
		})
		defer h.Close(t.Context())
		in := <-started
		reading, err := in.Read(t.Context(), fsm.Fingerprint{1})
		if err != nil {
			t.Fatal(err)
		}
		errs := in.DeliverAll(t.Context(), reading, []*channel.Delivery{
			{Record: &channel.Record{Key: []byte("old"), Owner: fsm.Owner{1}}},
			{Record: &channel.Record{Key: []byte("new"), Owner: fsm.Owner{2}, Offset: 1}},
		})
		if len(errs) != 2 || r.kind(errs[0]) != channel.KindDuplicate || errs[1] != nil || reading.Next() != 2 {
			t.Errorf("the records give %v, and the position is %d", errs, reading.Next())
		}
	})
}

// laggingNode simulates a node that can reach the leader, but whose local copies of the documents (the
// stored configurations) are no longer updated.
type laggingNode struct {
	*node
	documents map[fsm.DocumentKind][]fsm.DocumentInfo
}

func (n laggingNode) Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return n.documents[kind], nil
}

func TestDenyRejectsAtANodeThatMissedAChangeOfStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := newFakeRedisRig(t, oneEnqueue)
		lagging := laggingNode{r.node, map[fsm.DocumentKind][]fsm.DocumentInfo{}}
		for _, kind := range []fsm.DocumentKind{fsm.ChannelDocument, fsm.ConnectorDocument} {
			lagging.documents[kind], _ = r.node.Documents(kind)
		}
		r.useStore("deny", "")
		r.startHost(lagging, store.open)
		r.awaitLoaded(0)
		r.expect("k", channel.KindStoreDown)
	})
}

func TestASuccessThatRedisMissedIsADuplicateAtEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := newFakeRedisRig(t, twoEnqueues)
		store.settleFails.Store(true)
		r.expect("k", "")
		r.startHost(r.node, newFakeRedis().open) // The new host uses an empty Redis, which does not know the key "k".
		r.awaitLoaded(0)
		r.expect("k", channel.KindDuplicate)
	})
}

// isolatedNode is a node that cannot claim deduplication keys in the cluster's replicated store while its
// isolated field is set.
type isolatedNode struct {
	*node
	isolated atomic.Bool
}

func (n *isolatedNode) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if n.isolated.Load() && c.Op == fsm.OpClaim {
		return fsm.Result{}, fsm.ErrNotApplied
	}
	return n.node.Do(ctx, c)
}

func TestASuccessThatEveryStoreMissedIsSettledWhenTheQuorumReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := newFakeRedisRig(t, twoEnqueues)
		first := &isolatedNode{node: r.node}
		r.startHost(first, store.open)
		r.awaitLoaded(0)
		store.settleFails.Store(true)
		first.isolated.Store(true)
		if err := r.deliver("in", "k"); err == nil {
			t.Fatal("the delivery succeeded although no store settled its key")
		}
		r.expect("k", channel.KindDuplicate)
		first.isolated.Store(false)
		time.Sleep(5 * time.Second)
		r.startHost(r.node, newFakeRedis().open) // The new host uses an empty Redis, which does not know the key "k".
		r.awaitLoaded(0)
		r.expect("k", channel.KindDuplicate)
	})
}

func TestANodeWithoutAQuorumRefusesTheKeysThatItKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, node: newNode(t, false), steps: twoEnqueues}
		n := &isolatedNode{node: r.node}
		r.startHost(n, nil)
		r.useStore("allow", "")
		r.expect("before", "")
		elsewhere := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("running"), Owner: fsm.Owner{1}}
		if _, err := channel.NewReplicatedStore(r.node).Claim(t.Context(), elsewhere, channel.Terms{Window: time.Hour, Lapse: time.Minute}); err != nil {
			t.Fatal(err)
		}
		n.isolated.Store(true)
		r.expect("before", channel.KindDuplicate)
		r.expect("running", channel.KindInFlight)
		r.expect("during", "")
		r.expect("during", channel.KindDuplicate)
		time.Sleep(time.Minute) // This is virtual time.
		r.expect("running", "")
	})
}

func TestARetryLetsTheOwnerOfALapsedClaimSettleFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, node: newNode(t, false), steps: twoEnqueues}
		r.startHost(r.node, nil)
		r.useStore("deny", "")
		store := channel.NewReplicatedStore(r.node)
		claim := func(key string) channel.Claim {
			c := channel.Claim{Channel: "in", Key: fsm.FingerprintOf(key), Owner: fsm.Owner{1}}
			if _, err := store.Claim(t.Context(), c, channel.Terms{Window: time.Hour, Lapse: time.Second}); err != nil {
				t.Fatal(err)
			}
			return c
		}
		late := claim("late")
		claim("abandoned")
		r.expect("late", channel.KindInFlight)
		time.Sleep(time.Minute)
		time.AfterFunc(time.Second, func() { _ = store.Settle(t.Context(), late, time.Hour) })
		r.expect("late", channel.KindDuplicate)
		r.expect("abandoned", "")
	})
}

func TestDrainWaitsForRunningDeliveriesAndRejectsNewOnes(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	r.channel("in", "")
	drained := make(chan bool, 1)
	_, err := r.host.Deliver(t.Context(), "in", &channel.Delivery{Header: http.Header{}, Read: func(int) error {
		go func() { drained <- r.host.Drain() }()
		await.Until(t, "new deliveries are rejected", func() bool { return r.kind(r.deliver("in", "k")) == channel.KindQuarantined })
		if len(drained) > 0 {
			t.Error("Drain returned during a delivery")
		}
		return nil
	}})
	if waited := <-drained; err != nil || !waited {
		t.Errorf("the delivery gives %v, and Drain reports %t", err, waited)
	}
}

func TestRejectedRedisCredentialsAreTheReasonOfAQuarantine(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_REDIS", "wrong")
	r := &rig{T: t, node: newNode(t, false), steps: oneEnqueue}
	r.startHost(r.node, redis.Open)
	r.connector("redis://unknown:${SPOOLRAFT_SECRET_REDIS}@" + redistest.Start(t).Address())
	r.channel("in", "store")
	if s := r.becomes("in", host.StateQuarantined); !strings.Contains(s.Reason, "wrong credentials") || !strings.Contains(s.Detail, "WRONGPASS") {
		t.Errorf("the status is %+v", s)
	}
}
