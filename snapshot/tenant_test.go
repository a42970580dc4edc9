package snapshot_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// withTenants adds a queue to m, which must be on log version 28. The queue limits each tenant's
// concurrent leases. It has delivered one message of the tenant "acme" and one message without a tenant.
// It also has a job that discards messages of "acme".
func withTenants(t testing.TB, m *fsm.Machine) *fsm.Machine {
	f := &feeder{t: t, m: m, index: m.AppliedIndex(), nowMs: m.NowMs()}
	s := fsm.DefaultSettings()
	s.TenantConcurrency = 2
	f.create("shared", s)
	for _, tenant := range []string{"acme", "acme", "", ""} {
		c, err := sendCommand("shared", "", "p", 0), error(nil)
		if c.Envelope, err = c.Envelope.WithTenant(tenant); err != nil {
			t.Fatal(err)
		}
		f.do(c)
	}
	f.nowMs += 10
	f.receive("shared")
	ids := fsm.IDRange{Queue: f.receive("shared").Queue, First: 1, Last: 2}
	f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: "shared", Name: "purge", JobOrder: &fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "acme", Range: ids}})
	return f.m
}

// scheduledMachine has tenants with shares, sheltered leases, and suspects of which one is leased.
func scheduledMachine(t testing.TB, rules fsm.Version) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(rules, false))
	f.index, f.nowMs = withTenants(t, f.m).AppliedIndex(), f.m.NowMs()
	for range 3 {
		f.nowMs += 31_000
		f.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "shared", Count: 4, MaxBytes: 1000})
	}
	return f.m
}

// probationMachine has a spared message, priorities, overlapping consumers, a probation with one ack, a job that ends delays, and a key with its group.
func probationMachine(t testing.TB) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.SparedMessages, false))
	f.do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	envelope, err := fsm.Envelope{}.WithTenant("acme")
	if err != nil {
		t.Fatal(err)
	}
	send := fsm.Command{Op: fsm.OpSend, Queue: "q", Envelope: envelope, Priority: 3}
	f.do(send)
	for range 2 {
		f.receive("q")
		f.nowMs += 31_000
	}
	suspect := f.receive("q")
	f.do(send)
	f.do(send)
	refused := f.receive("q")
	f.nowMs += 1000
	f.receive("q")
	f.settle(fsm.OpAck, suspect)
	f.do(fsm.Command{Op: fsm.OpRelease, Token: refused, KeepRetention: true})
	for q := range f.m.Image().Queues() {
		if r := q.Record(); !r.Schedule.Consumers.Several || r.Probation.Acks != 1 {
			t.Fatalf("the queue is %+v", r)
		}
	}
	f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: "q", Name: "now", JobOrder: &fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateDelayed, IncludeLater: true}})
	f.do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "fifo", Patch: fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 300}}})
	f.do(enveloped(t, fsm.Command{Op: fsm.OpSend, Queue: "fifo", Keyed: true, Key: fsm.FingerprintOf("id"), Scope: &fsm.KeyScope{}}, "a"))
	return f.m
}
