package host_test

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/channel/redis"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/proxy"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

// relay returns a stable address in front of a server, like that of a managed Redis, for the named caller.
func relay(t *testing.T, network *proxy.Mesh, caller string, server *redistest.Server) string {
	address, err := network.Listen(caller, "primary", server.Address(), proxy.As(caller))
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// traffic sends deliveries to a channel from several concurrent clients, each delivery with a new
// deduplication key. It records the result of each delivery.
type traffic struct {
	mu    sync.Mutex
	keys  []string          // in the order in which their deliveries began
	kinds map[string]string // the error kind of each response; "" for success
	runs  map[string]int
}

func (tr *traffic) ServeHTTP(_ http.ResponseWriter, q *http.Request) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.runs[q.Header.Get("K")]++
}

func (tr *traffic) runsOf(key string) int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.runs[key]
}

func (tr *traffic) start(r *rig, clients int) (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for i := 0; !stopped.Load(); i++ {
				key := fmt.Sprint(client, "-", i)
				tr.mu.Lock()
				tr.keys = append(tr.keys, key)
				tr.mu.Unlock()
				kind := r.kind(r.deliver("in", key))
				tr.mu.Lock()
				tr.kinds[key] = kind
				tr.mu.Unlock()
			}
		})
	}
	return func() { stopped.Store(true); wg.Wait() }
}

// progress returns how many deliveries have begun, and the responses so far.
func (tr *traffic) progress() (begun int, finished map[string]string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.keys), maps.Clone(tr.kinds)
}

// flow waits until n more deliveries have begun.
func (tr *traffic) flow(t *testing.T, n int) {
	before, _ := tr.progress()
	await.Until(t, "deliveries continue", func() bool { now, _ := tr.progress(); return now >= before+n })
}

// TestAReplicaIsPromotedUnderLoad checks what docs/guides/channels.md says about a Redis failover. A
// deduplication key is lost if the primary had stored it but not yet replicated it, so the channel
// processes a repeat of that delivery again. This happens whether the channel allows or denies deliveries
// while Redis is down.
func TestAReplicaIsPromotedUnderLoad(t *testing.T) {
	for _, policy := range []string{"allow", "deny"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			const clients = 8
			network := proxy.New(1)
			t.Cleanup(network.Close)
			primary := redistest.Start(t, "--repl-diskless-sync-delay", "0")
			address, port, _ := net.SplitHostPort(relay(t, network, "replica", primary))
			replica := redistest.Start(t, "--replicaof", address, port)
			admin := dialRedis(t, replica)
			writer := dialRedis(t, primary)
			replicate := func(marker string) {
				await.Until(t, "the replica has caught up", func() bool {
					_, err := writer.Do("SET", marker, 1)
					exists, _ := redigo.Bool(admin.Do("EXISTS", marker))
					return err == nil && exists
				})
			}
			replicate("connected")

			tr := &traffic{kinds: map[string]string{}, runs: map[string]int{}}
			server := httptest.NewServer(tr)
			defer server.Close()
			r := &rig{T: t, node: newNode(t, false)}
			r.host = host.Start(host.Config{Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: redis.Open}, Logger: slog.New(slog.DiscardHandler)})
			defer r.host.Close(t.Context())
			r.connector("redis://" + relay(t, network, "node", primary))
			r.put(fsm.ChannelDocument, "in", `{"deduplication": {"header": "Idempotency-Key", "connector": "store", "on_backend_error": "`+policy+`"},
				"steps": [{"http": {"url": "`+server.URL+`", "key_header": "K"}}]}`)
			r.becomes("in", host.StateLoaded)

			stop := tr.start(r, clients)
			defer stop()
			tr.flow(t, 100)
			_, replicated := tr.progress()
			replicate("caught up")
			network.Set(proxy.Link{From: "primary", To: "replica"}, proxy.Condition{Cut: true})
			if err := r.deliver("in", "lost"); err != nil {
				t.Fatal(err)
			}
			tr.flow(t, 100)
			primary.Kill()
			killed, _ := tr.progress()
			for _, want := range map[string][]string{"allow": {"", channel.KindDuplicate}, "deny": {channel.KindStoreDown, channel.KindStoreDown}}[policy] {
				if got := r.kind(r.deliver("in", "outage")); got != want {
					t.Errorf("during the outage a delivery gives %q, want %q", got, want)
				}
			}
			if _, err := admin.Do("REPLICAOF", "NO", "ONE"); err != nil {
				t.Fatal(err)
			}
			network.Retarget("node", replica.Address())
			await.Until(t, "the new primary is in use", func() bool { return r.host.Degraded()["in"] == "" })
			tr.flow(t, 100)
			stop()

			if policy == "allow" { // keys that were not checked during the outage are written to the new primary in the background
				await.Until(t, "the unchecked keys are stored", func() bool {
					return stored(admin, "outage") && !slices.ContainsFunc(tr.keys[killed:], func(key string) bool { return !stored(admin, key) })
				})
			}
			tr.repeatAll(r, replicated, killed)
			if err := r.deliver("in", "lost"); err != nil || tr.runsOf("lost") != 2 {
				t.Errorf("a key that was not replicated gives %v after %d runs", err, tr.runsOf("lost"))
			}
			if want := map[string]int{"allow": 1}[policy]; tr.runsOf("outage") != want {
				t.Errorf("a key that was delivered twice during the outage ran %d times, want %d", tr.runsOf("outage"), want)
			}
		})
	}
}

// repeatAll repeats every delivery, and checks that the channel processes one a second time only if the
// failover may have lost its key. A key may be lost only if both of these hold:
//
//   - The key is not in replicated, which holds the deliveries that finished before the replica last
//     caught up.
//   - The delivery's index is below killed, the number of deliveries that began before the primary died.
func (tr *traffic) repeatAll(r *rig, replicated map[string]string, killed int) {
	var rejected, twice int
	for i, key := range tr.keys {
		_ = r.deliver("in", key)
		runs := tr.runsOf(key)
		if tr.kinds[key] != "" {
			rejected++
		}
		if runs > 1 {
			twice++
			if _, safe := replicated[key]; safe || i >= killed {
				r.Errorf("delivery %d (%q) ran %d times; replicated: %t, the primary was killed at %d", i, tr.kinds[key], runs, safe, killed)
			}
		}
	}
	r.Logf("%d deliveries, %d rejected, %d at risk, %d ran twice", len(tr.keys), rejected, killed-len(replicated), twice)
}

func dialRedis(t *testing.T, server *redistest.Server) redigo.Conn {
	c, err := redigo.Dial("tcp", server.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func stored(c redigo.Conn, key string) bool {
	fingerprint := fsm.FingerprintOf(key)
	value, _ := redigo.String(c.Do("GET", fmt.Sprintf("spoolraft:in:%x", fingerprint[:])))
	return strings.HasSuffix(value, " settled")
}
