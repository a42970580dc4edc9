package snapshot_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// withTenants adds a limited queue to a machine on version 28. Its named and unnamed tenants have
// each been served once, and it has a job for one of them.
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
	f.receive("shared")
	f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: "shared", Name: "purge", JobOrder: &fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "acme"}})
	return f.m
}
