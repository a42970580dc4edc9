package cluster

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/await"
)

// planner is a batcher without Raft, whose decisions the test triggers one at a time.
type planner struct {
	*batcher
	outcomes
	now   int64
	slots int
}

func newPlanner(t *testing.T, networkDelay time.Duration) *planner {
	p := &planner{batcher: testBatcher(), now: 1_000_000}
	p.nowMs, p.mayOverlap = func() int64 { return p.now }, func() bool { return true }
	p.networkDelay, p.running = networkDelay, true
	p.timer = time.AfterFunc(time.Hour, func() {})
	t.Cleanup(p.stopTimer)
	return p
}

// add queues sends of the given sizes. Their slots count from 0.
func (p *planner) add(call uint64, sizes ...int) {
	for _, size := range sizes {
		i := p.item(p.slots, fsm.Command{Op: fsm.OpSend, Payload: strings.Repeat("x", size)})
		i.call.number = call
		p.queue.push(i)
		p.slots++
	}
}

// expect checks which slots the next entry has, or that there is none.
func (p *planner) expect(t *testing.T, why string, want ...int) {
	t.Helper()
	var got []int
	if next := p.next(); next != nil {
		next.stampMs, p.proposing, p.storing = p.stamp(), false, false
		for _, i := range next.items {
			got = append(got, i.slot)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s: the next entry has %v, want %v", why, got, want)
	}
}

func TestOnlyLargeEntriesOverlapOnAFastNetwork(t *testing.T) {
	p := newPlanner(t, 0)
	p.add(0, 10)
	p.expect(t, "nothing is in flight", 0)
	p.add(0, 10)
	p.expect(t, "a small entry waits")
	p.queue.drain()
	p.add(0, maxBatchBytes/3, maxBatchBytes/3, maxBatchBytes/3)
	p.expect(t, "a full entry does not wait", 2, 3)
	p.expect(t, "the rest waits")
	p.add(0, 10)
	p.expect(t, "a fair share does not wait if it is large enough", 4, 5)
}

func TestAnEntryBehindOthersHasAFairShare(t *testing.T) {
	p := newPlanner(t, 2*time.Millisecond)
	p.add(0, 10, 10, 10, 10)
	p.expect(t, "nothing is in flight", 0, 1, 2, 3)
	p.add(0, 10, 10)
	p.expect(t, "two commands wait behind four")
	p.add(0, 10)
	p.expect(t, "three do not", 4, 5, 6)
	p.add(0, 10, 10)
	p.expect(t, "two commands wait behind seven")
	p.inFlight = p.inFlight[1:]
	p.expect(t, "the end of an entry makes room", 7, 8)
	p.add(0, 10, 10)
	p.networkDelay = 10 * time.Millisecond
	p.expect(t, "a slower network has more shares", 9, 10)
}

func TestALargeCommandWaitsForThoseThatOvertookIt(t *testing.T) {
	const large = baseWindowBytes
	p := newPlanner(t, 0)
	p.add(0, large, large, 10)
	p.expect(t, "small commands go first", 2)
	p.expect(t, "the large command waits")
	p.add(0, 10)
	p.expect(t, "further small commands do not prolong its wait")
	p.inFlight = nil
	p.expect(t, "it is the turn of the large command", 0)
	p.expect(t, "small commands need no room in the window", 3)
	p.inFlight = p.inFlight[1:]
	p.expect(t, "the next large command waits although the window is empty")
	p.networkDelay = slowRoundTrip
	p.expect(t, "on a slow network it does not", 1)
}

func TestEntriesOverlapOnASlowNetwork(t *testing.T) {
	p := newPlanner(t, maxEntriesInFlight*entryShareTime)
	p.add(0, 10)
	p.expect(t, "nothing is in flight", 0)
	p.add(0, 10)
	p.storing = true
	p.expect(t, "the leader's fsync is in progress")
	p.storing = false
	p.mayOverlap = func() bool { return false }
	p.expect(t, "the cluster has an older version")
	p.mayOverlap = func() bool { return true }
	p.now += fsm.MaxOverlapMs + 1
	p.expect(t, "OpResume would not cover the oldest entry")
	if got, want := p.stamp(), p.inFlight[0].stampMs+fsm.MaxOverlapMs; got != want {
		t.Errorf("an entry that was decided on before a pause has the time %d, want %d", got, want)
	}
	p.now--
	for slot := 1; slot < maxEntriesInFlight; slot++ {
		p.expect(t, "the network is slow", slot)
		p.add(0, 10)
	}
	p.expect(t, "too many entries are in flight")
}

func TestSmallCommandsOvertakeLargeOnes(t *testing.T) {
	const large = baseWindowBytes * 3 / 4
	p := newPlanner(t, slowRoundTrip)
	p.add(0, large, large, large)
	p.expect(t, "nothing is in flight", 0)
	p.add(7, 10, large, 10)
	p.add(0, 10)
	p.expect(t, "small commands go first, but a call keeps its order", 3, 6)
	p.add(0, 10)
	p.expect(t, "small commands do not starve large ones", 1)
	p.expect(t, "small commands need no room in the window", 7)
	p.add(0, 10)
	p.expect(t, "a few entries overtake at a time", 8)
	p.add(0, 10)
	p.expect(t, "no more entries overtake")
	p.inFlight = nil
	p.expect(t, "it is the turn of a large command", 2)
	p.inFlight = nil
	p.expect(t, "small commands go first also when nothing is in flight", 9)
	p.expect(t, "the call keeps its order", 4)
	p.inFlight = nil
	p.expect(t, "the call keeps its order", 5)
	if q := p.queue; q.bytes != 0 || q.small != 0 {
		t.Errorf("the empty queue counts %d bytes and %d small commands", q.bytes, q.small)
	}
}

// overlapping makes a leader overlap entries as it would on a slow network. Only the test
// advances its clock.
type overlapping struct {
	t       *testing.T
	n       *Node
	now     atomic.Int64
	results []chan error
}

func overlapAt(t *testing.T, n *Node) *overlapping {
	await.Until(t, "nothing is in flight", n.batcher.idle)
	o, b := &overlapping{t: t, n: n}, n.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	o.now.Store(b.nowMs())
	b.nowMs, b.roundTrip = o.now.Load, func() time.Duration { return time.Hour }
	b.networkDelay = time.Hour
	return o
}

// send advances the clock and starts the next keyed send. It waits until the batcher has the
// given numbers of entries in flight and commands queued.
func (o *overlapping) send(afterMs int64, inFlight, queued int) {
	o.now.Add(afterMs)
	cmd, result := keyed("q", key(len(o.results)), "x"), make(chan error, 1)
	o.results = append(o.results, result)
	go func() {
		_, err := o.n.attempt(within(o.t), &cmd)
		result <- err
	}()
	await.Until(o.t, "the batcher has the send", func() bool {
		b := o.n.batcher
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.inFlight) == inFlight && len(b.queue.items) == queued && !b.proposing
	})
}

// stallFollowers makes the fsyncs of b and c hang, which does not depose a.
func stallFollowers(disks map[string]*gatedFS) (release func()) {
	<-disks["b"].gate
	<-disks["c"].gate
	return func() {
		disks["b"].gate <- nil
		disks["c"].gate <- nil
	}
}

// TestKeysOfAllEntriesInFlightSurviveAnOutage commits three entries after their keys' window
// has passed. Their senders could not retry earlier, so every key must still be known.
func TestKeysOfAllEntriesInFlightSurviveAnOutage(t *testing.T) {
	t.Parallel()
	c, disks := newGatedCluster(t)
	a := c.nodes["a"]
	mustDo(t, a, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 2}}})
	c.settled()
	o := overlapAt(t, a)
	release := stallFollowers(disks)
	o.send(0, 1, 0)
	o.send(100, 2, 0)
	o.send(fsm.MaxOverlapMs-100, 3, 0)
	o.send(3000, 3, 1)
	for i := range o.results {
		cmd := keyed("q", key(i), "x")
		if r, err := a.attempt(within(t), &cmd); err != nil || r.Code != fsm.CodeDedupInFlight {
			t.Errorf("retry %d during the outage: %+v, %v", i, r, err)
		}
	}
	release()
	for i, result := range o.results {
		if err := <-result; err != nil {
			t.Errorf("send %d: %v", i, err)
		}
	}
	for i := range o.results {
		if r := mustDo(t, a, keyed("q", key(i), "x")); r.Code != fsm.CodeDuplicate {
			t.Errorf("retry %d after the outage: %+v", i, r)
		}
	}
	c.settled()
}

// TestLeadershipLostWithSeveralEntriesInFlight expects an unknown outcome for each entry, and a
// rejection only for the command that is in no log.
func TestLeadershipLostWithSeveralEntriesInFlight(t *testing.T) {
	t.Parallel()
	c, disks := newGatedCluster(t)
	a := c.nodes["a"]
	c.settled()
	o := overlapAt(t, a)
	release := stallFollowers(disks)
	const inFlight = 3
	for i := range inFlight {
		o.send(10, i+1, 0)
	}
	o.send(fsm.MaxOverlapMs, inFlight, 1)
	c.fabric.isolate("a", "b", "c")
	release()
	for i, result := range o.results {
		want := fsm.ErrUnknown
		if i == inFlight {
			want = fsm.ErrNotApplied
		}
		if err := <-result; !errors.Is(err, want) {
			t.Errorf("send %d: %v, want %v", i, err, want)
		}
	}
	await.Until(t, "nothing is in flight", a.batcher.idle)
	c.leader("a")
	c.fabric.heal()
	for i := range o.results {
		if r := retryUntilKnown(t, c.leader(), keyed("q", key(i), "x")); r.Code != fsm.CodeOK && r.Code != fsm.CodeDuplicate {
			t.Errorf("retry %d: %+v", i, r)
		}
	}
	if s := stats(t, a, "q"); s.Total != inFlight+1 {
		t.Errorf("%d messages, want %d", s.Total, inFlight+1)
	}
	c.settled()
}

// TestAnEntryWaitsForTheFsyncOfTheOneBefore hangs the leader's fsync. The log can repair only its
// last write after a power cut, so the next entry must not be written yet.
func TestAnEntryWaitsForTheFsyncOfTheOneBefore(t *testing.T) {
	t.Parallel()
	c, disks := newGatedCluster(t)
	a := c.nodes["a"]
	c.settled()
	index, first := hold(t, c, disks["a"])
	second := make(chan error, 1)
	go func() {
		_, err := a.batcher.catchUp() // catchUp does not wait for the batcher's entries.
		second <- err
	}()
	await.Until(t, "both followers have the first entry", func() bool {
		return c.nodes["b"].raft.Load().LastIndex() >= index && c.nodes["c"].raft.Load().LastIndex() >= index
	})
	if last, err := a.store.Log.LastIndex(); err != nil || last != index {
		t.Errorf("the log ends with entry %d, want %d: %v", last, index, err)
	}
	for name, n := range c.nodes {
		if got := n.replica.index.Load(); got >= index {
			t.Errorf("%s has applied %d before the leader has fsynced %d", name, got, index)
		}
	}
	disks["a"].gate <- nil
	if err := errors.Join(<-first, <-second); err != nil {
		t.Error(err)
	}
	c.settled()
}
