package fsm_test

import (
	"maps"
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
	r.patch("q", fsm.FieldDedupWindow, fsm.Settings{})
	r.ok(attempt(5))
	r.ok(attempt(6))
}

func TestARefusedCollisionIsRemembered(t *testing.T) {
	r := newDeliveryRig(t, withWindow)
	r.ok(attempt(1))
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxMessages: 1}})
	r.want(fsm.CodeSpoolFull, attempt(1))
	r.ok(fsm.Command{Op: fsm.OpSetCaps})
	r.ok(attempt(2))
}

func TestALateAckDeletesUntilTheNextReceive(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	late := func(got fsm.Result) fsm.Command {
		c := withLease(fsm.OpAck, got)
		c.Late = true
		return c
	}
	first, second := r.ok(lasting(recv("q"), 0)), r.ok(lasting(recv("q"), 0))
	if !r.want(fsm.CodeStaleToken, late(first)).Stored || !r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, second)).Stored {
		t.Error("a stored message is reported as gone")
	}
	r.ok(late(second))
	if r.want(fsm.CodeStaleToken, late(second)).Stored {
		t.Error("a deleted message is reported as stored")
	}
}

func TestAPurgeKeepsOnlyTheQueue(t *testing.T) {
	r := newDeliveryRig(t, withWindow)
	r.ok(send("q", "expires"))
	r.nowMs += int64(fsm.DefaultSettings().RetentionSeconds)*1000 - 1
	r.sendGrouped("a1 a2")
	r.ok(keyedSend("q", "k"))
	r.nowMs++
	r.ok(fsm.Command{Op: fsm.OpPurge, Queue: "q"})
	if s := r.stats("q"); s.Total+s.Groups+s.DedupKeys+s.DataBytes != 0 || s.Totals != (fsm.Totals{Added: 4, Discarded: 3, Expired: 1}) {
		t.Errorf("the stats are %s", show(s))
	}
	if got := r.ok(keyedSend("q", "k")); got.ID.Message != 5 {
		t.Errorf("the next message is %v", got.ID)
	}
}

func TestMetadataIsWrittenConditionally(t *testing.T) {
	r := newDeliveryRig(t, nil)
	uid := r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "m", Metadata: &fsm.Metadata{Text: "first"}}).Queue.UID
	write := fsm.Command{Op: fsm.OpUpdateThisQueue, Queue: "m", UID: uid, Metadata: &fsm.Metadata{Text: "second", Revision: 1}}
	r.ok(write)
	write.Patch = fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: true}}
	r.want(fsm.CodeVersionConflict, write)
	got := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "m"}).Queues[0]
	if got.Metadata != (fsm.Metadata{Text: "second", Revision: 2}) || got.Settings.Paused {
		t.Errorf("the queue is %s", show(got))
	}
}

func TestProtocolDataLeavesTheRestOfAnEnvelope(t *testing.T) {
	for _, e := range []fsm.Envelope{{}, envelope("g", nil), fullEnvelope} {
		with := e.WithProtocolData("earlier").WithProtocolData("\x00\xff")
		if with.ProtocolData() != "\x00\xff" || with.Group() != e.Group() || !maps.Equal(with.Attributes(), e.Attributes()) || with.WithProtocolData("") != e {
			t.Errorf("%s became %s", show(e), show(with))
		}
	}
}
