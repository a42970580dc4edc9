package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestRemoval(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	r.ok(keyedSend("q", "k"))
	lease := r.ok(recv("q"))
	if there := r.want(fsm.CodeQueueReplaced, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", UID: "another"}).Queue; there == nil || there.UID == "" {
		t.Fatalf("the queue that is there is %+v", there)
	}
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	r.want(fsm.CodeQueueDeleting, send("q", "x"))
	r.want(fsm.CodeQueueDeleting, keyedSend("q", "new"))
	if again := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); again.ID != lease.ID {
		t.Fatalf("the repeat of a send that landed names %v", again.ID)
	}
	r.want(fsm.CodeQueueDeleting, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	r.ok(withLease(fsm.OpAck, lease))
	r.want(fsm.CodeQueueNotFound, recv("q"))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	if again := r.ok(keyedSend("q", "k")); again.ID != (fsm.MessageID{Queue: 2, Message: 1}) {
		t.Fatalf("a queue made again answered %v", again.ID)
	}
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.want(fsm.CodeQueueNotFound, send("q", "x"))
}

func TestADrainingQueueIsDeletedWhenItsLastMessageExpires(t *testing.T) {
	r := newRig(t)
	r.create("q", nil)
	r.ok(send("q", "x"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	r.nowMs += 345_600_000
	r.create("q", nil)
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
