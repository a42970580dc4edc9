package snapshot_test

import (
	"bytes"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// wanderer sends a message to the queue "first", and then moves the message between queues in every
// possible way. After each move, it calls the callback with the name of the queue that now holds the
// message.
func wanderer(t testing.TB, rules fsm.Version, moved func(m *fsm.Machine, queue string)) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(rules, false))
	s := fsm.DefaultSettings()
	f.create("dead", s)
	s.DeadLetterQueue = "dead"
	f.create("first", s)
	f.create("second", s)
	f.send("first", "", "wanderer", 0)
	move := func(from, name, to string, order fsm.JobOrder) {
		f.nowMs += 10
		f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: from, Name: name, JobOrder: &order})
		f.do(fsm.Command{Op: fsm.OpWork, Queue: from, Count: 10})
		moved(f.m, to)
	}
	deadLetter := func(from string) {
		f.nowMs += 10
		f.do(fsm.Command{Op: fsm.OpFail, Token: f.receive(from)})
		f.do(fsm.Command{Op: fsm.OpDeadLetter, Queue: from, Count: 1})
		moved(f.m, "dead")
	}
	deadLetter("first")
	move("dead", "redrive", "first", fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true})
	move("first", "move", "second", fsm.JobOrder{Action: fsm.ActionMove, To: "second"})
	deadLetter("second")
	move("dead", "again", "second", fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true})
	return f.m
}

// birthMachine returns a state machine with a moved message. The message records its birth: where and when
// it was first stored. Format version 5 added the birth to message records.
func birthMachine(t testing.TB) *fsm.Machine {
	return wanderer(t, fsm.PayloadIdentity, func(*fsm.Machine, string) {})
}

// A message's original id and creation time (its [fsm.Birth]) must survive every move between queues and
// every snapshot. Before log version [fsm.PayloadIdentity], a message records only the queue where it last
// failed, so those original values are lost after some moves.
func TestABirthOutlastsEveryMove(t *testing.T) {
	want := fsm.Birth{ID: fsm.MessageID{Queue: 2, Message: 1}, AtMs: startMs}
	for rules, moves := range map[fsm.Version]int{fsm.PayloadIdentity: 5, fsm.DeliveryOptions: 3} {
		found := 0
		wanderer(t, rules, func(m *fsm.Machine, queue string) {
			restored, err := snapshot.Read(bytes.NewReader(write(t, m)))
			if err != nil {
				t.Fatal(err)
			}
			id, ok := restored.Image().Locator().Find(want.ID)
			if !ok {
				return
			}
			found++
			_, in := restored.QueueOf(id)
			if got, _ := restored.Image().BirthOf(id); got != want || in != queue {
				t.Errorf("version %d: the message is in %q and not in %q, or has the birth %v", rules, in, queue, got)
			}
		})
		if found != moves {
			t.Errorf("version %d: the message was found after %d moves, want %d", rules, found, moves)
		}
	}
}
