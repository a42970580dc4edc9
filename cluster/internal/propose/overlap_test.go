package propose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// planner is a batcher without Raft, whose decisions the test triggers one at a time.
type planner struct {
	*Batcher
	outcomes
	now   int64
	slots int
}

func newPlanner(t *testing.T, networkDelay time.Duration) *planner {
	p := &planner{Batcher: testBatcher(), now: 1_000_000}
	p.cfg.NowMs = func() int64 { return p.now }
	p.networkDelay, p.running = networkDelay, true
	p.timer = time.AfterFunc(time.Hour, func() {})
	t.Cleanup(p.stopTimer)
	return p
}

// add queues one send for each of the given sizes. Each send gets the next slot number, starting at 0, by
// which [planner.expect] identifies it.
func (p *planner) add(call uint64, sizes ...int) {
	for _, size := range sizes {
		i := p.item(p.slots, fsm.Command{Op: fsm.OpSend, Payload: strings.Repeat("x", size)})
		i.call.number = call
		if kindOf(i, 0) == kindLarge { // The tests choose the lane by the size of each send, whatever its call.
			i.lane = laneOrdinary
		}
		p.queue.push(i)
		p.slots++
	}
}

// expect checks that the next log entry holds exactly the wanted sends. It identifies each send by its
// slot, the sequence number that [planner.add] gave it. If want is empty, it checks that no entry is due.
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
	p.add(0, MaxBatchBytes/3, MaxBatchBytes/3, MaxBatchBytes/3)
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
	const large = MaxBatchBytes // Two commands of this size reach the limit on bytes in flight.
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
	if q := p.queue; q.bytes != 0 || q.express != 0 {
		t.Errorf("the empty queue counts %d bytes and %d small commands", q.bytes, q.express)
	}
}

// A bundle is one command that carries many sends or acks. A bundle of small commands overtakes large
// commands in the queue, just as the small commands would individually. Bundling must not make them wait
// longer.
func TestABundleOvertakesIfItsCommandsWould(t *testing.T) {
	var q commandQueue
	o := new(outcomes)
	push := func(c fsm.Command, count int) *Item {
		bundle, ok := fsm.Bundled(slices.Repeat([]fsm.Command{c}, count), MaxBatchBytes)
		if !ok {
			t.Fatal("the commands form no bundle")
		}
		i := o.item(len(q.items), bundle)
		q.limiter.assign([]*Item{i})
		q.push(i)
		return i
	}
	push(keyed("q", "large", strings.Repeat("x", largeMessageBytes)), 2)
	acks := push(fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool}, fsm.MaxBundled)
	sends := push(keyed("q", "small", strings.Repeat("x", 100)), fsm.MaxBundled)
	if got := q.takeExpress().items; !slices.Equal(got, []*Item{acks, sends}) {
		t.Errorf("%d bundles overtake, want the two of small commands", len(got))
	}
	if q.express != 0 || !q.hasOrdinary() {
		t.Errorf("%d of the %d remaining bundles count as small", q.express, len(q.items))
	}
}

func TestBundledCommandsCountTowardTheQueuesLimit(t *testing.T) {
	var q commandQueue
	o := new(outcomes)
	fill := func(c fsm.Command, commands int) {
		bundle, _ := fsm.Bundled(slices.Repeat([]fsm.Command{c}, fsm.MaxBundled), MaxBatchBytes)
		for i := o.item(0, bundle); q.fits(i, maxQueueBytes); i = o.item(0, bundle) {
			q.push(i)
		}
		if want := commands / fsm.MaxBundled; len(q.items) != want {
			t.Fatalf("the queue holds %d bundles, want %d", len(q.items), want)
		}
	}
	for range 2 { // The second round checks that taking the commands has freed the queue's capacity.
		fill(keyed("q", "k", ""), maxQueueCommands)
		fill(fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool}, maxQueueCommands+maxBatchCommands)
		q.take()
	}
}
