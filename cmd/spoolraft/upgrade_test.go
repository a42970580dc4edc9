package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

var everyMix = flag.Bool("every-mix", false, "make TestUpgrade try every combination of old and new nodes, with rollbacks")

// TestUpgrade upgrades a cluster of the latest release node by node under load, and rolls one node back on the
// way. The release's features must work throughout. Once all nodes are upgraded, the new features must work.
// If there is a new log version, the cluster must then adopt it and refuse a rollback.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	if len(newFeatures) > 0 && !adoptsLogVersion() {
		t.Fatalf("the latest release has log version %d, so newFeatures must move to releasedFeatures", fsm.LastVersion)
	}
	old := releasedProgram(t)
	r := newRollout(t, newClusterFrom(t, old))
	r.uses(releasedFeatures, "before the upgrade")
	replacements := []int{0, 1, 0, 2, 0} // Each step switches one node to the other version.
	if *everyMix {
		replacements = []int{0, 1, 0, 2, 1, 0, 1}
	}
	for _, i := range replacements {
		m := r.members[i]
		r.replace(m, map[string]string{old: binary, binary: old}[m.program])
		r.works(r.mix())
		r.lacksNewFeatures(old)
	}
	r.uses(newFeatures, "when all nodes are upgraded")
	r.keepsTraces()
	r.keepsReceipts()
	r.works("with new features")
	if adoptsLogVersion() {
		r.refusesToGoBack(old)
	}
	r.nothingLost()
	r.keepsPayloads()
}

// rollout is a cluster whose nodes change their version under load.
type rollout struct {
	t       *testing.T
	members []*member
	any     *api.Client // a client for all nodes
	leases  []*api.Delivery

	mu      sync.Mutex
	ids     map[string]string // the ids of the messages in the queue "orders", by key
	sending sync.RWMutex      // Producers hold the read lock for each send. The write lock pauses them.
	stop    func()            // stops the producers
}

// newRollout stores messages, takes leases, and starts producers that send through all nodes.
func newRollout(t *testing.T, members []*member) *rollout {
	r := &rollout{t: t, members: members, any: clientOf(t, members...), ids: map[string]string{}}
	for _, queue := range []string{"orders", "steps", "leased", "features", "dead"} {
		lease := 3600
		if queue == "steps" {
			lease = 5 // The lease is short, so that a message is soon redelivered if a receive's response is lost.
		}
		if _, err := r.any.CreateQueue(t.Context(), queue, api.Settings{DedupWindowSeconds: new(3600), LeaseTimeoutSeconds: &lease}); err != nil {
			t.Fatal(err)
		}
	}
	for n := 0; len(r.leases) < 4*len(members); n++ {
		if _, err := r.any.Send(t.Context(), "leased", api.Message{Key: fmt.Sprint(n)}); err != nil {
			t.Fatal(err)
		}
		// If the response to this receive is lost, the message stays leased and the loop sends another message.
		if d, _ := r.any.Receive(t.Context(), "leased", 0); d != nil {
			r.leases = append(r.leases, d)
		}
	}
	r.load()
	return r
}

func clientOf(t testing.TB, members ...*member) *api.Client {
	t.Helper()
	var nodes []string
	for _, m := range members {
		nodes = append(nodes, "http://"+m.http)
	}
	c, err := api.New(api.Config{Nodes: nodes, Key: "any"})
	if err != nil {
		t.Fatal(err)
	}
	nodesOfClients.Store(c, nodes)
	return c
}

// nodesOfClients has the addresses of each result of [clientOf], which a client does not reveal.
var nodesOfClients sync.Map

// inSpool returns a client for another spool at the same nodes.
func inSpool(c *api.Client, spool string) (*api.Client, error) {
	nodes, _ := nodesOfClients.Load(c)
	return api.New(api.Config{Nodes: nodes.([]string), Key: "any", Spool: spool})
}

// load starts one producer per node. Each producer sends to its own node first, and fails over to the
// others.
func (r *rollout) load() {
	done := make(chan struct{})
	var producers sync.WaitGroup
	for i, m := range r.members {
		c := clientOf(r.t, slices.Concat(r.members[i:], r.members[:i])...)
		producers.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-done:
					return
				case <-time.After(poll):
				}
				key := fmt.Sprintf("%s-%d", m.id, n)
				r.sending.RLock()
				sent, err := c.Send(r.t.Context(), "orders", api.Message{Key: key, Payload: orderPayload(key)})
				r.sending.RUnlock()
				switch {
				case r.t.Context().Err() != nil: // The test has already failed.
					return
				case err != nil:
					r.t.Errorf("send %s: %v", key, err)
					return
				}
				r.mu.Lock()
				r.ids[key] = sent.ID
				r.mu.Unlock()
			}
		})
	}
	r.stop = sync.OnceFunc(func() {
		close(done)
		producers.Wait()
	})
	r.t.Cleanup(r.stop)
}

// mix describes which nodes run the current build.
func (r *rollout) mix() string {
	var upgraded []string
	for _, m := range r.members {
		if m.program == binary {
			upgraded = append(upgraded, m.id)
		}
	}
	return strings.Join(upgraded, " and ") + " upgraded"
}

// replace restarts a node with another version.
func (r *rollout) replace(m *member, program string) {
	r.t.Helper()
	if code := m.proc.signal(syscall.SIGTERM); code != 0 {
		r.t.Errorf("%s ended with code %d", m.id, code)
	}
	m.program = program
	m.start()
	m.awaitReady()
}

// works transfers leadership to one node of each running version in turn. Under each leader, it checks
// that every node serves requests.
func (r *rollout) works(state string) {
	r.t.Helper()
	leaders := map[string]*member{}
	for _, m := range r.members {
		leaders[m.program] = m
	}
	for _, program := range slices.Sorted(maps.Keys(leaders)) {
		leader := leaders[program]
		await.UntilState(r.t, state+": the lead is with "+leader.id, func() (bool, string) {
			to, err := r.any.TransferLead(r.t.Context(), leader.id)
			return to == leader.id, fmt.Sprint(err)
		})
		for _, m := range r.members {
			r.cycle(m, fmt.Sprintf("%s, %s leads, at %s", state, leader.id, m.id))
		}
		r.uses(releasedFeatures, "with "+state+" under "+leader.id)
	}
	r.ack(state)
	r.agree(state)
	r.t.Log(state)
}

// ack acks one of the messages that were leased before the upgrade began.
func (r *rollout) ack(state string) {
	r.t.Helper()
	d := r.leases[0]
	r.leases = r.leases[1:]
	if err := r.any.Ack(r.t.Context(), d.Lease); err != nil && !errors.Is(err, api.StaleToken) { // The client retries an ack whose response was lost, and the retry may get StaleToken.
		r.t.Errorf("%s: ack of a lease from the start: %v", state, err)
	}
	left, err := r.any.Messages(r.t.Context(), "leased", api.MessageList{})
	if err != nil || slices.ContainsFunc(left.Items, func(x api.MessageInfo) bool { return x.ID == d.ID }) {
		r.t.Errorf("%s: %s is there after its ack: %+v, %v", state, d.ID, left.Items, err)
	}
}

// cycle sends, receives and acks at one node, and checks that an earlier key is still
// deduplicated.
func (r *rollout) cycle(m *member, state string) {
	r.t.Helper()
	ctx, c := r.t.Context(), clientOf(r.t, m)
	if _, err := c.Send(ctx, "steps", api.Message{Key: state, Traceparent: someTrace}); err != nil {
		r.t.Fatalf("%s: send: %v", state, err)
	}
	received := false
	await.UntilState(r.t, state+": receive and ack", func() (bool, string) {
		d, err := c.Receive(ctx, "steps", 0)
		if err == nil && d != nil {
			received = true
			err = c.Ack(ctx, d.Lease) // If this response is lost, the message is either gone or redelivered.
		}
		left, bad := c.Messages(ctx, "steps", api.MessageList{})
		return received && bad == nil && len(left.Items) == 0, fmt.Sprintf("%v, %v, left: %+v", err, bad, left.Items)
	})
	r.mu.Lock()
	known := maps.Clone(r.ids)
	r.mu.Unlock()
	for key, id := range known { // Pick any one key.
		again, err := c.Send(ctx, "orders", api.Message{Key: key, Payload: orderPayload(key)})
		if err != nil || again.ID != id || !again.Duplicate {
			r.t.Errorf("%s: %s again: %+v, %v; want %s", state, key, again, err, id)
		}
		return
	}
}

// agree waits until all nodes report a hash of their state at the same log index, and fails the test if
// the hashes differ. The argument state labels the failure messages.
func (r *rollout) agree(state string) {
	r.t.Helper()
	r.sending.Lock()
	defer r.sending.Unlock()
	await.UntilState(r.t, state+": the states of all nodes after one entry", func() (bool, string) {
		o, err := r.any.Cluster(r.t.Context())
		if err != nil {
			return false, err.Error()
		}
		hashes := map[uint64][]string{}
		for _, n := range o.Nodes {
			if n.Diverged {
				r.t.Fatalf("%s: %s has another state than the leader", state, n.Name)
			}
			hashes[n.StateIndex] = append(hashes[n.StateIndex], n.StateHash)
		}
		for _, same := range hashes {
			if len(same) == len(r.members) {
				if len(slices.Compact(same)) != 1 {
					r.t.Fatalf("%s: the states differ: %+v", state, o.Nodes)
				}
				return true, ""
			}
		}
		return false, fmt.Sprintf("%+v", o.Nodes)
	})
}

// keepsReceipts checks that the upgraded cluster recognizes repeated requests. It sends a receive with the
// same receive key to every node, and then the same nack to every node. The receive and the nack must each
// take effect only once.
func (r *rollout) keepsReceipts() {
	r.t.Helper()
	ctx := r.t.Context()
	sent, err := r.any.Send(ctx, "steps", api.Message{Key: "receipts"})
	if err != nil {
		r.t.Fatal(err)
	}
	var leases []string
	for _, m := range r.members {
		d, err := clientOf(r.t, m).ReceiveWith(ctx, "steps", api.ReceiveOptions{Key: "receipts", LeaseFor: time.Hour})
		if err != nil || d == nil || d.ID != sent.ID {
			r.t.Fatalf("a keyed receive at %s: %+v, %v", m.id, d, err)
		}
		leases = append(leases, d.Lease)
	}
	for i, m := range r.members {
		if err := clientOf(r.t, m).Settle(ctx, api.Settle{Lease: leases[i], Op: api.OpNack, Reason: "once", Backoff: new(time.Duration)}); err != nil {
			r.t.Errorf("a repeatable nack at %s: %v", m.id, err)
		}
	}
	if found, err := r.any.Find(ctx, sent.ID); err != nil || len(found) != 1 || found[0].Retries != 1 || found[0].Reason != "once" {
		r.t.Errorf("after one nack and its repeats: %+v, %v", found, err)
	}
}

// lacksNewFeatures checks that upgraded nodes reject the new features while some nodes still run the old
// program. Each error must name those old nodes.
func (r *rollout) lacksNewFeatures(old string) {
	r.t.Helper()
	var want []string
	for _, m := range r.members {
		if m.program == old {
			want = append(want, m.id)
		}
	}
	if len(want) == 0 {
		return
	}
	await.UntilState(r.t, "refusals that name "+strings.Join(want, " and "), func() (bool, string) {
		answers := make(chan string)
		calls := 0
		for _, m := range r.members {
			if m.program == old {
				continue
			}
			for feature, use := range newFeatures {
				calls++
				go func() {
					if err := use(r.t, clientOf(r.t, m)); err != nil && strings.Contains(err.Error(), "Upgrade "+strings.Join(want, ", ")+",") {
						answers <- ""
					} else {
						answers <- fmt.Sprintf("a %s at %s: %v\n", feature, m.id, err)
					}
				}()
			}
		}
		state := ""
		for range calls {
			state += <-answers
		}
		if strings.Contains(state, "<nil>") {
			r.t.Fatalf("an older node may have met what it does not know: %s", state)
		}
		return state == "", state
	})
}

// uses waits until each of the features works.
func (r *rollout) uses(some features, when string) {
	r.t.Helper()
	for feature, use := range some {
		await.UntilState(r.t, "a "+feature+" "+when, func() (bool, string) {
			err := use(r.t, r.any)
			return err == nil, fmt.Sprint(err)
		})
	}
}

// someTrace is the trace context of the test's sends.
const someTrace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

func (r *rollout) keepsTraces() {
	r.t.Helper()
	for _, m := range r.members {
		await.UntilState(r.t, "a trace that goes through the queue at "+m.id, func() (bool, string) {
			c := clientOf(r.t, m)
			_, unsent := c.Send(r.t.Context(), "steps", api.Message{Traceparent: someTrace})
			d, err := c.Receive(r.t.Context(), "steps", time.Second)
			if unsent != nil || err != nil || d == nil {
				return false, fmt.Sprint(unsent, err)
			}
			err = c.Ack(r.t.Context(), d.Lease)
			return err == nil && d.Traceparent == someTrace, fmt.Sprintf("%q, %v", d.Traceparent, err)
		})
	}
}

// refusesToGoBack checks that the older version refuses to start on a directory whose log it
// cannot read.
func (r *rollout) refusesToGoBack(old string) {
	r.t.Helper()
	m := r.members[0]
	await.UntilState(r.t, m.id+" records the new log version", func() (bool, string) {
		id, err := storage.LoadIdentity(m.data, m.id)
		return err == nil && id.LogVersion == fsm.LastVersion, fmt.Sprint(id, err)
	})
	m.proc.signal(syscall.SIGTERM)
	m.program = old
	m.start()
	select {
	case <-m.proc.ended:
	case <-time.After(waitLimit):
		r.t.Fatalf("%s runs the older version", m.id)
	}
	if said := m.proc.stderr.String(); m.proc.cmd.ProcessState.ExitCode() == 0 || !strings.Contains(said, "run the version that wrote it") {
		r.t.Errorf("the older version ended with %v and said %s", m.proc.cmd.ProcessState, said)
	}
	m.program = binary
	m.start()
	m.awaitReady()
	r.works("after an attempt to go back")
}

// nothingLost stops the producers and compares the stored messages with the acknowledged sends.
func (r *rollout) nothingLost() {
	r.t.Helper()
	r.stop()
	ctx := r.t.Context()
	stored := map[string]bool{}
	for after := ""; ; {
		page, err := r.any.Messages(ctx, "orders", api.MessageList{Limit: 1000, After: after})
		if err != nil {
			r.t.Fatal(err)
		}
		for _, x := range page.Items {
			stored[x.ID] = true
		}
		if after = page.Next; after == "" {
			break
		}
	}
	for key, id := range r.ids {
		if !stored[id] {
			r.t.Errorf("%s, answered as %s, is lost", key, id)
		}
		delete(stored, id)
	}
	if len(stored) > 0 {
		r.t.Errorf("%d messages were stored twice: %v", len(stored), slices.Collect(maps.Keys(stored)))
	}
	for len(r.leases) > 0 {
		r.ack("at the end")
	}
	r.t.Logf("%d keyed sends", len(r.ids))
}
