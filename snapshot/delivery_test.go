package snapshot_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

func enveloped(t testing.TB, c fsm.Command, group string) fsm.Command {
	var err error
	if c.Envelope, err = fsm.NewEnvelope(group, map[string]string{"tenant": "acme"}); err != nil {
		t.Fatal(err)
	}
	return c
}

// do applies a command in the default spool.
func (f *feeder) do(c fsm.Command) fsm.Result {
	f.t.Helper()
	c.Spool = fsm.DefaultSpool
	return f.apply(c)[0]
}

func leaseOf(d fsm.Delivery) fsm.Token {
	return fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
}

// deliveryMachine returns the machine from adoptingMachine, with additional state that uses everything
// that version 4 of the snapshot format added.
func deliveryMachine(t testing.TB) *fsm.Machine {
	f := &feeder{t: t, m: adoptingMachine(t), nowMs: startMs + 3_000}
	f.index = f.m.AppliedIndex()
	f.m.Succeed("cluster-2", fsm.Secret{4, 5, 6})
	f.apply(fsm.AdoptRules(fsm.DeliveryOptions, false))
	s := fsm.DefaultSettings()
	f.create("dead", s)
	s.RetryBackoff, s.DeadLetterQueue, s.UnlimitedRetries = fsm.Backoff{InitialSeconds: 2, MaxSeconds: 300}, "dead", true
	f.create("jobs", s)
	for _, group := range []string{"a", "a", "a", "b", "b", "", "c", "c"} {
		f.do(enveloped(t, sendCommand("jobs", "", "in "+group, 0), group))
	}
	got := f.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "jobs", Count: 7, MaxBytes: 1_000, PerGroup: 3, ReceiveKey: fsm.FingerprintOf("r")}).Deliveries
	f.nowMs += 500
	f.do(fsm.Command{Op: fsm.OpAck, Token: leaseOf(got[0]), Repeatable: true})
	f.do(fsm.Command{Op: fsm.OpNack, Token: leaseOf(got[2]), Reason: "timeout"})
	f.do(fsm.Command{Op: fsm.OpFail, Token: leaseOf(got[3]), Reason: "no such account"})
	f.do(fsm.Command{Op: fsm.OpDeadLetter, Queue: "jobs", Count: 1})
	f.do(fsm.Command{Op: fsm.OpAckAndSend, Token: leaseOf(got[5]), Queue: "dead", Payload: "next", Repeatable: true})
	f.do(fsm.Command{Op: fsm.OpFail, Token: leaseOf(got[6])})
	f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: "jobs", Name: "again", RestartRetention: true, JobOrder: &fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed}})
	f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: "dead", Name: "back", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true, PerSecond: 1}})
	f.nowMs += 300
	f.do(fsm.Command{Op: fsm.OpWork, Queue: "dead", Count: 10})
	return f.m
}

// largestMachine returns a machine that holds a message with the largest payload and with every optional
// part at its maximum length.
func largestMachine(t testing.TB) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.DeliveryOptions, false))
	from, reason := strings.Repeat("q", fsm.MaxNameBytes), strings.Repeat("r", fsm.MaxReasonBytes)
	s := fsm.DefaultSettings()
	f.create("dead", s)
	s.DeadLetterQueue = "dead"
	f.create(from, s)
	c := enveloped(t, sendCommand(from, "", "", 0), strings.Repeat("g", fsm.MaxGroupBytes))
	c.Payload = strings.Repeat("x", fsm.MaxPayloadBytes-c.Envelope.Len())
	c.Trace = fsm.ParseTraceContext("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	f.do(c)
	f.do(fsm.Command{Op: fsm.OpFail, Token: f.receive(from), Reason: reason})
	f.do(fsm.Command{Op: fsm.OpDeadLetter, Queue: from, Count: 1})
	f.do(fsm.Command{Op: fsm.OpNack, Token: f.receive("dead"), Reason: reason})
	f.do(fsm.Command{Op: fsm.OpReceive, Queue: "dead", ReceiveKey: fsm.FingerprintOf("r")})
	return f.m
}

// A client can repeat a receive or an ack at a node that started from a snapshot.
func TestRepeatsSurviveARestore(t *testing.T) {
	original := deliveryMachine(t)
	restored, err := snapshot.Read(bytes.NewReader(write(t, original)))
	if err != nil {
		t.Fatal(err)
	}
	replay := fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: "jobs", Count: 1, ReceiveKey: fsm.FingerprintOf("r")}
	live := restored.Apply(1_000, fsm.Batch{Commands: []fsm.Command{replay}})[0].Deliveries
	if len(live) != 2 || live[0].ID.Message != 2 || live[1].ID.Message != 5 || live[1].Envelope.Group() != "b" {
		t.Fatalf("the replay returned %+v", live)
	}
	ack := fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: leaseOf(live[0]), Repeatable: true}
	ack.Token.Message = 1
	if got := restored.Apply(1_001, fsm.Batch{Commands: []fsm.Command{ack}})[0]; got.Code != fsm.CodeDuplicate {
		t.Errorf("the repeated ack has code %d", got.Code)
	}
}

// A restore from a backup calls [fsm.Machine.Succeed], which skips a range of message ids so that the new
// cluster reuses none of the old cluster's ids. Storing these gaps requires snapshot format 4, so a
// snapshot must use that format even if the cluster has not upgraded to the matching log version,
// [fsm.DeliveryOptions].
func TestGapsNeedVersion4(t *testing.T) {
	m := smallMachine(t)
	m.Succeed("cluster-2", fsm.Secret{4})
	data := write(t, m)
	if version := binary.LittleEndian.Uint32(data[8:]); version != 4 {
		t.Errorf("it is written as version %d", version)
	}
	restored, err := snapshot.Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range slices.Collect(restored.Image().Queues()) {
		if r := q.Record(); len(r.Gaps) != 1 || r.Gaps[0].To != r.NextMessage {
			t.Errorf("queue %s has the gaps %v", r.Name, r.Gaps)
		}
	}
}
