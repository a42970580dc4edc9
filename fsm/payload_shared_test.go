package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

func newSharingRig(t *testing.T, queues ...string) *rig {
	r := newTopicRig(t, queues...)
	r.ok(fsm.AdoptRules(fsm.SharedPayloads, false))
	return r
}

func TestASlowSubscriberKeepsOnlyWhatItNeeds(t *testing.T) {
	const count, size, every = 10_000, 10, 100
	text := func(i int) string { return fmt.Sprintf("%0*d", size, i) }
	r := newSharingRig(t, "purged", "deleted", "slow")
	for i := range count {
		r.ok(publish(text(i)))
	}
	r.ok(fsm.Command{Op: fsm.OpDeleteTopic, Topic: "events"})
	want := func(m *fsm.Machine, payloads uint64) {
		t.Helper()
		moveOut(m, count)
		if got := m.PayloadSizes(); got != (fsm.PayloadSizes{Placed: payloads * size}) {
			t.Fatalf("the sizes are %+v, want %d payloads", got, payloads)
		}
	}
	var kept []fsm.Result
	for i := range count {
		if got := r.ok(recv("slow")); i%every == 0 {
			kept = append(kept, got)
		} else {
			r.ok(withLease(fsm.OpAck, got))
		}
	}
	want(r.m, count)
	before := r.m.Image()
	r.ok(fsm.Command{Op: fsm.OpPurge, Queue: "purged"})
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "deleted"})
	if !r.m.Releasing() {
		t.Error("two entries have visited all messages of their queues")
	}
	for image, payloads := range map[*fsm.Image]uint64{before: count, r.m.Image(): count / every} {
		var saved bytes.Buffer
		if err := snapshot.Write(&saved, image); err != nil {
			t.Fatal(err)
		}
		m, err := snapshot.Read(&saved)
		if err != nil {
			t.Fatal(err)
		}
		want(m, payloads)
	}
	for r.m.Releasing() {
		r.m.Release()
	}
	moveOut(r.m, 1)
	want(r.m, count/every)
	for i, lease := range kept {
		r.ok(withLease(fsm.OpRelease, lease))
		got := r.ok(recv("slow"))
		if err := got.Load(); err != nil || got.Payload != text(i*every) {
			t.Fatalf("message %s has the payload %q: %v", got.ID, got.Payload, err)
		}
		r.ok(withLease(fsm.OpAck, got))
	}
	if want(r.m, 0); r.m.CopyBytes() != 0 {
		t.Errorf("no copy is left, but they count as %d bytes", r.m.CopyBytes())
	}
}

// The scrubber resumes by id, so it would skip payloads that came out of order.
func TestSharedPayloadsAreListedOnceAndInOrder(t *testing.T) {
	r := newSharingRig(t, "a", "b")
	r.ok(publish("first topic"))
	r.ok(send("b", "sent"))
	for _, c := range []fsm.Command{{Op: fsm.OpCreateTopic}, subscribe("a"), subscribe("b"), publish("last topic")} {
		c.Topic = "later"
		r.ok(c)
	}
	moveOut(r.m, 100)
	var ids []string
	for next := r.m.NextStored(nil, fsm.MessageID{}); len(next) > 0; {
		id := next[0].ID
		ids, next = append(ids, id.String()), r.m.NextStored(nil, fsm.MessageID{Queue: id.Queue, Message: id.Message + 1})
	}
	if !slices.Equal(ids, []string{"1-1", "3-2", "4-1"}) {
		t.Errorf("the payloads are %v", ids)
	}
}

func TestPassingOnASharedPayloadGrowsTheState(t *testing.T) {
	r := newSharingRig(t, "a", "b")
	r.create("next", nil)
	r.ok(publish("shared"))
	step := withLease(fsm.OpAckAndSend, r.ok(recv("a")))
	step.Spool, step.Queue, step.Payload = fsm.DefaultSpool, "next", "result"
	empty := r.m.Grows(r.nowMs, &step)
	r.ok(send("next", strings.Repeat("x", 1<<20)))
	long := r.m.Grows(r.nowMs, &step)
	r.ok(withLease(fsm.OpAck, r.ok(recv("b"))))
	if last := r.m.Grows(r.nowMs, &step); empty || !long || last {
		t.Errorf("it grows the state with an empty target: %v, with a long one: %v, for the last copy: %v", empty, long, last)
	}
}
