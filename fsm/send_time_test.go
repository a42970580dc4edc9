package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const dayMs = 24 * 3600 * 1000

func deliveryTimeCommands() []namedCommand {
	return []namedCommand{{"send with a delivery time", dueAt(send("wide", "later"), 2_000_000_000_000)}}
}

func dueAt(c fsm.Command, atMs int64) fsm.Command {
	c.DeliverAtMs = atMs
	return c
}

// newOrderRig returns a rig at the latest log version, with the queues "q" and "dead".
func newOrderRig(t *testing.T, change func(*fsm.Settings)) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("dead", nil)
	r.create("q", change)
	return r
}

func TestADistantMessageAndItsFollowersWaitThroughMovesAndRestarts(t *testing.T) {
	for _, days := range []int64{50, 366, 3653} {
		r := newOrderRig(t, nil)
		atMs := r.nowMs + days*dayMs
		r.ok(dueAt(grouped("dead", "g", "head"), atMs))
		r.ok(grouped("dead", "g", "second"))
		r.nowMs += 10 * dayMs
		r.moveAll("dead", "q")
		r.throughSnapshot()
		r.ok(grouped("q", "g", "third"))

		r.nowMs = atMs - 1
		r.want(fsm.CodeEmpty, recv("q"))
		if s := r.stats("q"); s.Total != 3 || s.DeliverableSinceMs != 0 {
			t.Errorf("after %d days, the queue has %d messages, and one has waited for a consumer since %d", days, s.Total, s.DeliverableSinceMs)
		}
		if dueMs, _ := r.m.NextDueMs(); r.prospect().WakeAtMs != atMs || dueMs <= atMs {
			t.Errorf("long polls wake at %d and the leader at %d, for a message that is due at %d", r.prospect().WakeAtMs, dueMs, atMs)
		}
		r.nowMs = atMs
		for _, payload := range []string{"head", "second", "third"} {
			r.ok(withLease(fsm.OpAck, r.wantNext(payload)))
		}
	}
}

func TestADistantMessageBlocksNoEarlierOne(t *testing.T) {
	r := newOrderRig(t, nil)
	r.ok(dueAt(send("q", "next year"), r.nowMs+366*dayMs))
	r.ok(dueAt(send("q", "soon"), r.nowMs+1))
	r.ok(send("q", "now"))
	r.ok(dueAt(send("q", "overdue"), r.nowMs-30*dayMs))
	r.wantNext("now")
	r.wantNext("overdue")
	r.want(fsm.CodeEmpty, recv("q"))
	r.nowMs++
	r.wantNext("soon")
	r.want(fsm.CodeEmpty, recv("q"))
}

func TestManyMessagesComeDueAtOneInstant(t *testing.T) {
	const count = 20_000
	r := newOrderRig(t, nil)
	atMs := r.nowMs + 100*dayMs
	for range count {
		r.ok(dueAt(send("q", ""), atMs))
	}
	r.nowMs = atMs - 1
	r.want(fsm.CodeEmpty, recv("q"))
	r.nowMs = atMs
	if visible, first := r.stats("q").Visible, r.ok(recv("q")).ID.Message; visible != count || first != 1 {
		t.Errorf("%d messages are visible, and message %d comes first", visible, first)
	}
}

func TestARepeatedAckAndSendWithATimeIsRecognized(t *testing.T) {
	r := newOrderRig(t, nil)
	r.ok(send("q", "step"))
	step := dueAt(withLease(fsm.OpAckAndSend, r.wantNext("step")), r.nowMs+dayMs)
	step.Queue, step.Repeatable = "q", true
	sent := r.ok(step)
	r.nowMs += 5_000
	if again := r.want(fsm.CodeDuplicate, step); again.ID != sent.ID {
		t.Errorf("the repeat names message %v, want %v", again.ID, sent.ID)
	}
}

func TestCoalescingWithDeliveryTimes(t *testing.T) {
	for how, wantDays := range map[fsm.Coalescing][3]int64{fsm.Debounce: {20, 30, 10}, fsm.Throttle: {20, 20, 10}} {
		r := newCoalescingRig(t, how)
		r.ok(fsm.AdoptRules(fsm.LastVersion, false))
		for i, days := range [...]int64{20, 30, 10} {
			r.ok(dueAt(grouped("q", "g", ""), r.nowMs+days*dayMs))
			if got := (r.first("q").VisibleAtMs - r.nowMs) / dayMs; got != wantDays[i] {
				t.Errorf("%v: after send %d, the message is due in %d days, want %d", how, i, got, wantDays[i])
			}
		}
	}
}
