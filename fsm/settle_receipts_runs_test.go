package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const receiptPeriodMs = 10_000

// sendAndLease sends messages to a queue, and returns the leases of all that it can deliver.
func (r *rig) sendAndLease(queue string, messages int) (leases []fsm.Token) {
	for range messages {
		r.ok(send(queue, ""))
	}
	for _, d := range r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: queue, Count: fsm.MaxReceiveCount}).Deliveries {
		leases = append(leases, leaseOf(d))
	}
	return leases
}

func countRuns(m *fsm.Machine) int { return len(slices.Collect(m.Image().ReceiptRuns)) }

// settlementsOf returns settlements of one lease that differ from each other. The first is a plain ack.
func settlementsOf(lease fsm.Token) []fsm.Command {
	all := []fsm.Command{
		{Op: fsm.OpAck}, {Op: fsm.OpDiscard}, {Op: fsm.OpRelease}, {Op: fsm.OpRelease, DelaySeconds: 1}, {Op: fsm.OpNack},
		{Op: fsm.OpAckAndSend, Queue: "out", Payload: "a"}, {Op: fsm.OpAckAndSend, Queue: "out", Payload: "b"},
	}
	for i := range all {
		all[i].Token, all[i].Repeatable = lease, true
	}
	return all
}

// Leases of two queues are settled in any order, mostly alike, through restores and the upgrade that introduces runs.
func TestOnlyTheSettlementThatHappenedIsRecognized(t *testing.T) {
	for seed := range uint64(10) {
		dice := rand.New(rand.NewPCG(seed, 0))
		r := newRig(t)
		r.ok(fsm.AdoptRules(fsm.ReceiptRuns-1, true))
		for _, name := range []string{"a", "b", "out"} {
			r.create(name, func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 3600, 100 })
		}
		var leases []fsm.Token
		sent := make(map[fsm.Command]fsm.MessageID)
		firstMs := r.nowMs
		for round := range 6 {
			if round == int(seed%3) {
				r.ok(fsm.AdoptRules(fsm.ReceiptRuns, false))
			}
			granted := append(r.sendAndLease("a", 40), r.sendAndLease("b", 40)...)
			leases = append(leases, granted...)
			for _, i := range dice.Perm(len(granted))[10:] { // Ten leases are never settled.
				ways := settlementsOf(granted[i])
				c := ways[max(dice.IntN(3*len(ways))-2*len(ways), 0)]
				sent[c] = r.ok(c).ID
				r.nowMs += dice.Int64N(200)
			}
			if dice.IntN(2) == 0 {
				r.restore()
			}
		}
		r.nowMs = firstMs + repeatWindowMs - 1
		r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "a"})
		r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "b"})
		for _, lease := range leases {
			for _, c := range settlementsOf(lease) {
				id, happened := sent[c]
				if !happened {
					r.want(fsm.CodeStaleToken, c)
				} else if got := r.want(fsm.CodeDuplicate, c); got.ID != id {
					t.Fatalf("seed %d: the repeat of %s names the message %v instead of %v", seed, show(c), got.ID, id)
				}
			}
		}
	}
}

func TestAcksInAnyOrderLeaveOneRun(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(fsm.AdoptRules(fsm.ReceiptRuns, false))
	leases := r.sendAndLease("q", fsm.MaxReceiveCount)
	var half *fsm.Image
	var runsOfHalf []fsm.ReceiptRunRecord
	for done, i := range rand.New(rand.NewPCG(1, 0)).Perm(len(leases)) {
		if done == len(leases)/2 {
			half = r.m.Image()
			runsOfHalf = slices.Collect(half.ReceiptRuns)
		}
		r.ok(settlementsOf(leases[i])[0])
		r.nowMs++
	}
	if runs := countRuns(r.m); runs != 1 {
		t.Errorf("%d acks left %d runs", len(leases), runs)
	}
	if !slices.Equal(slices.Collect(half.ReceiptRuns), runsOfHalf) {
		t.Error("later acks have changed an image")
	}
}

func TestARunLastsForTheWindowAfterItsPeriod(t *testing.T) {
	for _, outageMs := range []int64{0, 3_600_000} {
		r := newDeliveryRig(t, nil)
		r.ok(fsm.AdoptRules(fsm.ReceiptRuns, false))
		r.nowMs += receiptPeriodMs - 1
		leases := r.sendAndLease("q", 2)
		earlier, later := settlementsOf(leases[0])[0], settlementsOf(leases[1])[0]
		r.ok(earlier)
		r.nowMs++
		r.ok(later)
		r.ok(fsm.Command{Op: fsm.OpResume, AtMs: r.nowMs + outageMs})
		r.restore()

		r.nowMs += outageMs + repeatWindowMs - 1
		r.want(fsm.CodeDuplicate, earlier)
		r.nowMs += receiptPeriodMs
		r.want(fsm.CodeDuplicate, later)
		if dueMs, _ := r.m.NextDueMs(); dueMs != r.nowMs+1 {
			t.Errorf("after an outage of %d ms, the receipts are due in %d ms", outageMs, dueMs-r.nowMs)
		}
		r.nowMs++
		r.want(fsm.CodeStaleToken, earlier)
		r.want(fsm.CodeStaleToken, later)
		if runs := countRuns(r.m); runs != 0 {
			t.Errorf("after an outage of %d ms, %d runs remain", outageMs, runs)
		}
	}
}

func TestReceiptRunMemory(t *testing.T) {
	const n = 20_000
	ack := func(int) fsm.Command { return fsm.Command{Op: fsm.OpAck} }
	for _, tt := range []struct {
		name    string
		limit   float64
		command func(i int) fsm.Command
	}{
		{"acks", 0.5, ack},
		{"acks with a discard among each hundred", 1, func(i int) fsm.Command {
			if i%100 == 0 {
				return fsm.Command{Op: fsm.OpDiscard}
			}
			return ack(i)
		}},
		{"ack-and-sends", 20, func(i int) fsm.Command {
			return fsm.Command{Op: fsm.OpAckAndSend, Queue: "dead", Payload: strconv.Itoa(i)}
		}},
	} {
		l := newLoad(t)
		l.apply(fsm.AdoptRules(fsm.ReceiptRuns, false))
		l.fill(n, 0)
		l.each(n, func(int) fsm.Command { return recv("q") })
		l.each(n, func(i int) fsm.Command {
			c := tt.command(i)
			c.Token, c.Repeatable = fsm.Token{Sort: fsm.Lease, Queue: 1, Message: uint64(i + 1), Moves: 1}, true
			return c
		})
		liveBytes() // The garbage in a sync.Pool survives one collection.
		freed := -l.growth(func() {
			l.m.Apply(l.m.AppliedIndex()+1, fsm.Batch{NowMs: l.m.NowMs() + repeatWindowMs + receiptPeriodMs})
		})
		if t.Logf("%s: %.2f bytes each", tt.name, freed/n); freed/n > tt.limit || countRuns(l.m) > 0 {
			t.Errorf("%s: the limit is %.1f, and %d runs remain", tt.name, tt.limit, countRuns(l.m))
		}
	}
}

// BenchmarkRepeatableAcks measures a thousand sends, their receive and their repeatable acks, at 100,000 messages a
// second of log time. The receipts therefore begin to expire after 12,000 rounds.
func BenchmarkRepeatableAcks(b *testing.B) {
	for _, shuffled := range []bool{false, true} {
		b.Run(fmt.Sprint("shuffled=", shuffled), func(b *testing.B) {
			l := newLoad(b)
			l.apply(fsm.AdoptRules(fsm.LastVersion, false))
			sends := slices.Repeat([]fsm.Command{send("q", "")}, fsm.MaxReceiveCount)
			acks := make([]fsm.Command, len(sends))
			dice := rand.New(rand.NewPCG(1, 0))
			for b.Loop() {
				l.m.Apply(l.m.AppliedIndex()+1, fsm.Batch{NowMs: l.m.NowMs() + 7})
				l.apply(sends...)
				got := l.apply(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: fsm.MaxReceiveCount})[0].Deliveries
				if shuffled {
					dice.Shuffle(len(got), func(i, j int) { got[i], got[j] = got[j], got[i] })
				}
				for i, d := range got {
					acks[i] = fsm.Command{Op: fsm.OpAck, Token: leaseOf(d), Repeatable: true}
				}
				l.apply(acks...)
			}
		})
	}
}
