package fsm_test

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// load drives a machine with many commands and adds up their estimated memory costs (see
// [fsm.Command.Footprint]).
type load struct {
	testing.TB
	m         *fsm.Machine
	footprint int
}

// newLoad starts a machine on log version 27 whose queue "q" has the dead-letter queue "dead".
func newLoad(tb testing.TB) *load {
	l := &load{TB: tb, m: started(tb)}
	l.apply(fsm.AdoptRules(fsm.DeliveryOptions, false), fsm.Command{Op: fsm.OpCreateQueue, Queue: "dead"},
		fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue | fsm.FieldLeaseTimeout, To: fsm.Settings{DeadLetterQueue: "dead", LeaseTimeoutSeconds: 3_600}}})
	return l
}

func (l *load) apply(cs ...fsm.Command) []fsm.Result {
	for i := range cs {
		cs[i].Spool = fsm.DefaultSpool
		l.footprint += cs[i].Footprint()
	}
	results := l.m.Apply(l.m.AppliedIndex()+1, fsm.Batch{NowMs: l.m.NowMs() + 1, Commands: cs})
	for i := range results {
		if results[i].Code != fsm.CodeOK {
			l.Fatalf("%s: code %d", show(cs[i]), results[i].Code)
		}
	}
	return results
}

// each applies n commands, in log entries of 100 commands.
func (l *load) each(n int, command func(i int) fsm.Command) {
	batch := make([]fsm.Command, 0, 100)
	for i := range n {
		if batch = append(batch, command(i)); len(batch) == cap(batch) || i == n-1 {
			l.apply(batch...)
			batch = batch[:0]
		}
	}
}

// fill sends n empty messages, spread over a number of groups or without a group.
func (l *load) fill(n, groups int) {
	l.each(n, func(i int) fsm.Command {
		if groups == 0 {
			return send("q", "")
		}
		return grouped("q", strconv.Itoa(i%groups), "")
	})
}

// spill moves all payloads and envelopes out of memory.
func (l *load) spill() {
	for run := range l.m.Image().Oldest() {
		l.m.Move(run, brokenDisk{}, 0)
	}
}

// onFirstLease applies a command to the first lease of each of the first n messages.
func (l *load) onFirstLease(n int, c fsm.Command) {
	l.each(n, func(i int) fsm.Command {
		c.Token = fsm.Token{Sort: fsm.Lease, Queue: 1, Message: uint64(i + 1), Moves: 1}
		return c
	})
}

// growth returns how many bytes f adds to the live heap.
func (l *load) growth(f func()) float64 {
	before := liveBytes()
	f()
	after := liveBytes()
	runtime.KeepAlive(l.m)
	return float64(after - before)
}

// TestBacklogMemory measures waiting messages whose payloads are on disk.
func TestBacklogMemory(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	const n = 51_200
	for _, tt := range []struct {
		name  string
		limit float64
		fill  func(*load)
	}{
		{"plain", 21.9, func(l *load) { l.fill(n, 0) }},
		{"with attributes", 21.9, func(l *load) {
			c := send("q", "")
			c.Envelope = envelope("", map[string]string{"tenant": "acme"})
			l.each(n, func(int) fsm.Command { return c })
		}},
		{"in one group", 40, func(l *load) { l.fill(n, 1) }},
		{"in 100 groups", 40, func(l *load) { l.fill(n, 100) }},
		{"in a group each", 40 + 200, func(l *load) { l.fill(n, n) }},
		{"of one tenant", 35, func(l *load) { l.fillTenants(n, 1) }},
		{"of 100 tenants", 35, func(l *load) { l.fillTenants(n, 100) }},
		{"in 100 groups of 10 tenants", 45, func(l *load) {
			l.apply(fsm.AdoptRules(fsm.LastVersion, false))
			l.each(n, func(i int) fsm.Command { return sendIn(tenantNumber(i%10), strconv.Itoa(i%100), "") })
		}},
		{"of a tenant each", 35 + 100, func(l *load) { l.fillTenants(n, n) }},
	} {
		l := newLoad(t)
		bytes := l.growth(func() { tt.fill(l); l.spill() }) / n
		if t.Logf("%s: %.1f bytes per message", tt.name, bytes); bytes > tt.limit {
			t.Errorf("%s: the limit is %.1f", tt.name, tt.limit)
		}
	}
}

// TestRepeatMemory measures the memory that the machine uses to recognize retried receives and acks. It
// checks that this memory is freed after [fsm.RepeatWindowSeconds].
func TestRepeatMemory(t *testing.T) {
	const n = 20_000
	for _, tt := range []struct {
		name              string
		keyed, repeatable bool
	}{{"ack receipt", false, true}, {"spent receive key", true, false}} {
		l := newLoad(t)
		bytes := l.growth(func() {
			l.fill(n, 0)
			l.each(n, func(i int) fsm.Command {
				if tt.keyed {
					return keyedRecv("q", strconv.Itoa(i))
				}
				return recv("q")
			})
			l.onFirstLease(n, fsm.Command{Op: fsm.OpAck, Repeatable: tt.repeatable})
		})
		if t.Logf("%s: %.1f bytes", tt.name, bytes/n); bytes/n > 48 {
			t.Errorf("%s: the limit is 48", tt.name)
		}
		bytes += l.growth(func() {
			for dueMs, due := l.m.NextDueMs(); due; dueMs, due = l.m.NextDueMs() {
				l.m.Apply(l.m.AppliedIndex()+1, fsm.Batch{NowMs: dueMs})
			}
		})
		if bytes/n > 4 {
			t.Errorf("%s: %.1f bytes remain after the window", tt.name, bytes/n)
		}
	}
}

// Footprint must not underestimate how much a command adds to the heap. A node uses the estimate to decide
// when to measure its heap again, so a low estimate would delay that measurement.
func TestFootprintCoversTheHeap(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	const n = 10_000
	waiting := func(l *load) { l.fill(n, n) }
	receive := func(l *load) { l.each(n, func(int) fsm.Command { return recv("q") }) }
	leased := func(l *load) { waiting(l); receive(l) }
	fail := func(l *load) {
		l.onFirstLease(n, fsm.Command{Op: fsm.OpFail, Reason: "no route to host", Repeatable: true})
	}
	deadLetter := func(l *load) {
		l.each(n/100, func(int) fsm.Command { return fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 100} })
	}
	for _, tt := range []struct {
		name             string
		prepare, measure func(*load)
	}{
		{"groups", func(*load) {}, waiting},
		{"tenants", func(*load) {}, func(l *load) { l.fillTenants(n, n) }},
		{"dead letters with long tenant names", func(l *load) {
			l.apply(fsm.AdoptRules(fsm.LastVersion, false))
			l.each(n, func(i int) fsm.Command { return sendAs(fmt.Sprintf("%0128d", i)) })
			receive(l)
			fail(l)
		}, deadLetter},
		{"ordered sends", func(*load) {}, func(l *load) {
			l.each(n, func(i int) fsm.Command {
				c := grouped("q", strconv.Itoa(i), payload)
				c.Spool, c.Keyed, c.Key, c.DelaySeconds = fsm.DefaultSpool, true, fsm.FingerprintOf(strconv.Itoa(i)), 60
				return fsm.SendInOrder([]fsm.Command{c})
			})
		}},
		{"receive keys", waiting, func(l *load) { l.each(n, func(i int) fsm.Command { return keyedRecv("q", strconv.Itoa(i)) }) }},
		{"receipts and reasons", leased, fail},
		{"receipts of ack-and-sends", leased, func(l *load) { l.onFirstLease(n, fsm.Command{Op: fsm.OpAckAndSend, Queue: "dead", Repeatable: true}) }},
		{"dead letters", func(l *load) { leased(l); fail(l) }, deadLetter},
	} {
		l := newLoad(t)
		tt.prepare(l)
		l.footprint = 0
		reserve := l.m.Reserve()
		heap := l.growth(func() { tt.measure(l) }) - float64(max(0, reserve-l.m.Reserve()))
		if t.Logf("%s: heap %.0f bytes each, footprint %d", tt.name, heap/n, l.footprint/n); heap > float64(l.footprint) {
			t.Errorf("%s: the footprint is too small", tt.name)
		}
	}
}

// cycle sends a message, receives one and acks it.
func (l *load) cycle(c fsm.Command) {
	l.apply(c)
	l.apply(withLease(fsm.OpAck, l.apply(recv("q"))[0]))
}

// BenchmarkReceiveBehindBlocked measures a send, a receive and an ack in a queue that also has one blocked
// group. The size of that group must not affect the time.
func BenchmarkReceiveBehindBlocked(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint("blocked=", n), func(b *testing.B) {
			l := newLoad(b)
			l.fill(n, 1)
			l.apply(withLease(fsm.OpFail, l.apply(recv("q"))[0]))
			c := grouped("q", "free", "")
			for b.Loop() {
				l.cycle(c)
			}
		})
	}
}

// BenchmarkReceiveAmongGroups measures a send, a receive and an ack in two kinds of queue. One has many
// ready groups of one message each. The other has 100 interleaved groups whose payloads are on disk. The
// time does not include disk reads.
func BenchmarkReceiveAmongGroups(b *testing.B) {
	for _, tt := range []struct{ messages, groups int }{{100_000, 100_000}, {1_000_000, 1_000_000}, {1_000_000, 100}} {
		b.Run(fmt.Sprintf("messages=%d,groups=%d", tt.messages, tt.groups), func(b *testing.B) {
			l := newLoad(b)
			l.fill(tt.messages, tt.groups)
			l.spill()
			for i := 0; b.Loop(); i++ {
				l.cycle(grouped("q", strconv.Itoa(i%tt.groups), ""))
			}
		})
	}
}

// BenchmarkDeliveryCycle measures a send, a receive and an ack of a 256-byte message in a queue with a
// backlog of 1,000 messages. It runs once without message groups and once with 100 groups.
func BenchmarkDeliveryCycle(b *testing.B) {
	for _, groups := range []int{0, 100} {
		b.Run(fmt.Sprint("groups=", groups), func(b *testing.B) {
			l := newLoad(b)
			l.fill(1_000, groups)
			sends := []fsm.Command{send("q", payload)}
			for i := range groups {
				sends = append(sends[:i], grouped("q", strconv.Itoa(i), payload))
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				l.cycle(sends[i%len(sends)])
			}
		})
	}
}
