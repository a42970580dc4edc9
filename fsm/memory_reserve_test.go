package fsm_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const yearMs = 1000 * fsm.MaxRetentionSeconds

// churn moves every message of a backlog through one state after another. The machine compresses its
// message tables, so the test uses random delays and lease lengths, and ends the leases in random order.
// The tables then compress badly, and take as much memory as a client can make them take.
type churn struct {
	*load
	random *rand.Rand
	stepMs int64 // the time between entries
	queues []string
	tokens []fsm.Token
}

func (c *churn) do(cs ...fsm.Command) []fsm.Result {
	c.m.Apply(c.m.AppliedIndex()+1, fsm.Batch{NowMs: c.m.NowMs() + c.stepMs})
	return c.apply(cs...)
}

// leaseAll advances the clock by the longest possible delay, and then leases every message that can be
// received.
func (c *churn) leaseAll() {
	c.m.Apply(c.m.AppliedIndex()+1, fsm.Batch{NowMs: c.m.NowMs() + 1000*fsm.MaxDelaySeconds})
	c.tokens = c.tokens[:0]
	for _, queue := range c.queues {
		for c.m.Receivable(fsm.DefaultSpool, queue, 0).Code == fsm.CodeOK {
			receive := fsm.Command{Op: fsm.OpReceiveMany, Queue: queue, Count: 128, MaxBytes: fsm.MaxPayloadBytes, PerGroup: 128}
			for _, d := range c.do(receive)[0].Deliveries {
				c.tokens = append(c.tokens, leaseOf(d))
			}
		}
	}
}

// settleAll applies a command to every lease, in random order.
func (c *churn) settleAll(command func() fsm.Command) {
	c.random.Shuffle(len(c.tokens), func(i, j int) { c.tokens[i], c.tokens[j] = c.tokens[j], c.tokens[i] })
	batch := make([]fsm.Command, 0, 50)
	for i, token := range c.tokens {
		batch = append(batch, command())
		if batch[len(batch)-1].Token = token; len(batch) == cap(batch) || i == len(c.tokens)-1 {
			c.do(batch...)
			batch = batch[:0]
		}
	}
}

// This test takes a backlog through every message state. [fsm.Machine.Reserve] estimates how much more
// memory the stored messages may need as they change state. The heap size plus that reserve must never be
// higher than it was right after the messages were accepted.
func TestReserveCoversEveryState(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	const n = 12_800
	payloads := strings.Repeat("x", 20_000)
	for _, tt := range []struct {
		name                    string
		queues, groups, tenants int
	}{
		{"one queue", 1, 0, 0}, {"small queues", 128, 0, 0}, {"tiny queues", n / 4, 0, 0}, {"interleaved groups", 1, 100, 0}, {"a group each", 1, n, 0},
		{"interleaved tenants", 1, 0, 100}, {"a tenant each", 1, 0, n}, {"tiny queues with tenants", n / 4, 0, n}, {"compressed", 1, 0, 0},
		{"priorities", 1, 0, 0}, {"priorities and tiny queues", n / 4, 0, 0}, {"priorities and groups", 1, n, 0}, {"priorities and tenants", 1, 0, 100},
		{"tenants with interleaved groups", 1, 100, 10}, {"a tenant and a group each", 1, n, n}, {"priorities, tenants and groups", 1, n, 100},
	} {
		c := &churn{load: newLoad(t), random: rand.New(rand.NewPCG(1, 2)), tokens: make([]fsm.Token, 0, n)}
		c.stepMs = yearMs / 20 / int64(n/50+tt.queues)
		prioritized := strings.HasPrefix(tt.name, "priorities")
		latest := tt.tenants > 0 || tt.name == "compressed" || prioritized
		if latest {
			c.apply(fsm.AdoptRules(fsm.LastVersion, false))
		}
		for i := range tt.queues {
			c.queues = append(c.queues, strconv.Itoa(i))
			c.apply(fsm.Command{Op: fsm.OpCreateQueue, Queue: c.queues[i], Patch: fsm.FullPatch(fsm.Settings{
				LeaseTimeoutSeconds: fsm.MaxLeaseTimeoutSeconds, MaxRetries: fsm.MaxMaxRetries, RetentionSeconds: fsm.MaxRetentionSeconds,
				RetryBackoff: fsm.Backoff{InitialSeconds: fsm.MaxDelaySeconds, MaxSeconds: fsm.MaxDelaySeconds},
			})})
		}
		for i := range n {
			if i%50 == 0 {
				c.do()
			}
			s := send(c.queues[i%tt.queues], payloads[:c.random.IntN(1+len(payloads)*(i%64/63))])
			if tt.groups > 0 {
				s.Envelope = envelope(strconv.Itoa(i%tt.groups), nil)
			}
			if tt.tenants > 0 {
				s = inTenant(s, tenantNumber(i%tt.tenants))
			}
			if prioritized {
				s.Priority = uint8(1 + i%fsm.MaxPriority)
			}
			if latest {
				s = *s.Compressed()
			}
			c.apply(s)
		}
		c.spill()
		seconds := func(most uint32) uint32 { return 1 + c.random.Uint32N(most) }
		reserved, grown := float64(c.m.Reserve()), 0.0
		for _, step := range []struct {
			name    string
			command func() fsm.Command // nil means a receive
		}{
			{"leased", nil},
			{"delayed", func() fsm.Command { return fsm.Command{Op: fsm.OpRelease, DelaySeconds: seconds(fsm.MaxDelaySeconds)} }},
			{"leased again", nil},
			{"backing off", func() fsm.Command { return fsm.Command{Op: fsm.OpNack} }},
			{"leased a third time", nil},
			{"renewed", func() fsm.Command {
				return fsm.Command{Op: fsm.OpRenew, HasLease: true, LeaseSeconds: fsm.MaxLeaseTimeoutSeconds/2 + seconds(fsm.MaxLeaseTimeoutSeconds/2)}
			}},
			{"failed", func() fsm.Command { return fsm.Command{Op: fsm.OpFail} }},
		} {
			grown += c.growth(func() {
				if step.command == nil {
					c.leaseAll()
				} else {
					c.settleAll(step.command)
				}
			})
			t.Logf("%s, %s: grown by %.1f bytes per message, with %.1f of %.1f left in reserve", tt.name, step.name, grown/n, float64(c.m.Reserve())/n, reserved/n)
			if len(c.tokens) != n || grown > reserved {
				t.Errorf("%s, %s: %d messages have grown by %.0f bytes, but %.0f were reserved", tt.name, step.name, len(c.tokens), grown, reserved)
			}
		}
	}
}

func TestRationKeepsConsumersWorking(t *testing.T) {
	l := newLoad(t)
	want := func(name string, count uint32, c fsm.Command) {
		t.Helper()
		c.Spool = fsm.DefaultSpool
		if got := l.m.Ration(0, &c); got != count {
			t.Errorf("%s may handle %d messages, want %d", name, got, count)
		}
	}
	const all, n = fsm.MaxReceiveCount, 1_200
	lease := func(op fsm.Op, message uint64) fsm.Command {
		return fsm.Command{Op: op, Token: fsm.Token{Sort: fsm.Lease, Queue: 1, Message: message, Moves: 1}, Repeatable: true}
	}
	l.fill(n, 0)
	l.each(n, func(i int) fsm.Command { return keyedRecv("q", strconv.Itoa(i)) })
	want("a keyed receive beyond the share", 0, keyedRecv("q", "new"))
	want("a replay", all, keyedRecv("q", "1"))
	want("a plain receive", all, recv("q"))

	l.onFirstLease(n-1, fsm.Command{Op: fsm.OpFail, Repeatable: true})
	want("a keyed receive", all-1, keyedRecv("q", "new"))
	deadLetter := fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 900}
	l.apply(deadLetter)
	want("a move", 100, deadLetter)
	redrive := fsm.Command{Op: fsm.OpOpenJob, Queue: "dead", Name: "back", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true}}
	want("a job", all, redrive)
	l.apply(redrive)
	want("a redrive", all-300, fsm.Command{Op: fsm.OpWork, Queue: "dead"})
	redrive.Name = "second"
	l.apply(redrive)
	want("a repeated job", all, redrive)
	redrive.Name = "third"
	want("a third job for 900 messages", 0, redrive)

	l.apply(fsm.Command{Op: fsm.OpCreateQueue, Queue: "busy"})
	for range 50 {
		l.each(all, func(int) fsm.Command { return send("busy", "") })
		got := l.apply(fsm.Command{Op: fsm.OpReceiveMany, Queue: "busy", Count: all})[0].Deliveries
		l.each(all, func(i int) fsm.Command { return fsm.Command{Op: fsm.OpAck, Token: leaseOf(got[i]), Repeatable: true} })
	}
	want("a keyed receive among the receipts of acks", all-1, keyedRecv("q", "new"))
	l.apply(send("busy", ""))
	for i := range 25_000 {
		got := l.apply(keyedRecv("busy", strconv.Itoa(i)))[0]
		l.apply(fsm.Command{Op: fsm.OpRelease, Token: fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}, Repeatable: true})
	}
	want("a keyed receive among receipts that freed nothing", 0, keyedRecv("q", "new"))
	want("a repeatable nack", 0, lease(fsm.OpNack, n))
	want("a repeated fail", all, lease(fsm.OpFail, 1))
	want("a repeatable ack", all, lease(fsm.OpAck, n))
	l.apply(fsm.Command{Op: fsm.OpAck, Token: lease(fsm.OpAck, n).Token})
	want("a keyed receive after an ack", all, keyedRecv("q", "new"))
}

// A cluster that is out of memory still accepts an ack-and-send that replaces a message with another of
// the same size, so such commands must not make the state grow. Here one message in 250 fails and stays in
// the queue, while the others are replaced. A failed message must not keep the memory of the replaced
// messages around it from being freed.
func TestAckAndSendLeavesLittleBehind(t *testing.T) {
	const n, failing = 2_000, 250
	l := newLoad(t)
	l.fill(n, 0)
	failed := 0
	grown := l.growth(func() {
		for ; failed < 400; failed++ {
			got := l.apply(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: failing})[0].Deliveries
			l.each(failing, func(i int) fsm.Command {
				if i == 0 {
					return fsm.Command{Op: fsm.OpFail, Token: leaseOf(got[i])}
				}
				return fsm.Command{Op: fsm.OpAckAndSend, Token: leaseOf(got[i]), Queue: "q"}
			})
		}
	}) / float64(failed)
	if t.Logf("%.0f bytes per failed message", grown); grown > 500 {
		t.Error("the limit is 500")
	}
}
