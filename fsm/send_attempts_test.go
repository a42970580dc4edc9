package fsm_test

import (
	"strconv"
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
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxDedupKeys: 1}})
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
		r.nowMs += fsm.AttemptWindowSeconds*1000 - 1
		r.want(fsm.CodeDuplicate, attempt(2))
		r.nowMs++
		r.ok(attempt(3))
	}
}

// An import makes a queue forget its oldest attempts, but none within its window.
func TestAttemptsBeyondTheWindowAreBounded(t *testing.T) {
	const surplus = 10
	const sends = fsm.MaxWindowlessAttempts + surplus
	numbered := func(key int, n uint8) fsm.Command {
		c := keyedSend("q", strconv.Itoa(key))
		c.Attempt = n
		return c
	}
	for _, tt := range []struct {
		window uint32
		oldest int
	}{{0, surplus}, {5, 0}} {
		r := newDeliveryRig(t, func(s *fsm.Settings) { s.DedupWindowSeconds = tt.window })
		r.ok(fsm.AdoptRules(fsm.WindowlessAttempts, false))
		for key := range sends {
			r.ok(numbered(key, 1))
		}
		if got, want := r.stats("q").DedupKeys, uint64(sends-tt.oldest); got != want {
			t.Errorf("a queue with a window of %d seconds has %d keys, want %d", tt.window, got, want)
		}
		r.want(fsm.CodeDuplicate, numbered(tt.oldest, 2))
	}
}

func TestARefusedCollisionIsRemembered(t *testing.T) {
	r := newDeliveryRig(t, withWindow)
	r.ok(attempt(1))
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxMessages: 1}})
	r.want(fsm.CodeSpoolFull, attempt(1))
	r.ok(fsm.Command{Op: fsm.OpSetCaps})
	r.ok(attempt(2))
}
