package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func attempt(n uint8) fsm.Command {
	c := keyedSend("q", "invocation")
	c.Attempt = n
	return c
}

func withWindow(s *fsm.Settings) { s.DedupWindowSeconds = 3_600 }

func TestAttemptsAreStoredWhenInDoubt(t *testing.T) {
	for _, tt := range []struct {
		attempts           []uint8
		stored, collisions uint64
	}{
		{[]uint8{1, 2}, 1, 0}, {[]uint8{2, 1, 16}, 1, 0}, {[]uint8{2}, 1, 0},
		{[]uint8{1, 1}, 2, 1}, {[]uint8{1, 2, 2}, 2, 1}, {[]uint8{1, 1, 2}, 3, 2},
		{[]uint8{0, 1}, 2, 0}, // A send without an attempt number never duplicates a send with one, even if their keys are equal.
	} {
		r := newDeliveryRig(t, withWindow)
		collisions := uint64(0)
		for _, n := range tt.attempts {
			c := attempt(n)
			c.Spool = fsm.DefaultSpool
			grows := r.m.Grows(r.nowMs, &c)
			got := r.do(c)
			if got.Collision {
				collisions++
			}
			if grows != (got.Code == fsm.CodeOK) || !grows && got.ID.Message != 1 {
				t.Errorf("attempts %v: %d grows the state: %t, but its result is %s", tt.attempts, n, grows, show(got))
			}
		}
		if stored := r.stats("q").Total; stored != tt.stored || collisions != tt.collisions {
			t.Errorf("attempts %v: %d stored and %d collisions, want %d and %d", tt.attempts, stored, collisions, tt.stored, tt.collisions)
		}
	}
}

func TestAttemptsAreNeverRefusedForTheirKey(t *testing.T) {
	r := newDeliveryRig(t, withWindow)
	r.ok(attempt(1))
	r.nowMs += fsm.AttemptWindowSeconds*1000 - 1
	r.want(fsm.CodeDuplicate, attempt(2))
	r.nowMs++
	r.ok(keyedSend("q", "the last that fits"))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxDedupKeys: 1}})
	r.ok(attempt(3))
	r.ok(attempt(4))
	r.patch("q", fsm.FieldDedupWindow, fsm.Settings{}) // Under these older rules, the keys need a window.
	r.ok(attempt(5))
	r.ok(attempt(6))
}

func TestAttemptsOutlastTheWindow(t *testing.T) {
	for _, window := range []uint32{0, 5, 300, 3_600} {
		r := newDeliveryRig(t, func(s *fsm.Settings) { s.DedupWindowSeconds = window })
		r.ok(fsm.AdoptRules(fsm.WindowlessAttempts, false))
		r.ok(attempt(1))
		r.want(fsm.CodeDuplicate, attempt(2))
		r.nowMs += fsm.AttemptWindowSeconds*1000 - 1
		r.want(fsm.CodeDuplicate, attempt(3))
		r.ok(attempt(2))
		r.ok(attempt(4))
	}
}

func TestAttemptsWithoutAWindowUseNoQuota(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(fsm.AdoptRules(fsm.WindowlessAttempts, false))
	r.create("keyed", withWindow)
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxDedupKeys: 1}})
	r.ok(attempt(1))
	r.ok(keyedSend("keyed", "the only one"))
	r.want(fsm.CodeDuplicate, attempt(2))
}

func TestARefusedCollisionIsRemembered(t *testing.T) {
	r := newDeliveryRig(t, withWindow)
	r.ok(attempt(1))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 1}})
	r.want(fsm.CodeSpoolFull, attempt(1))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas})
	r.ok(attempt(2))
}
