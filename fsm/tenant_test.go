package fsm_test

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func sendAs(tenant string) fsm.Command { return withTenant(send("q", ""), tenant) }

// tenantRig starts a machine whose queue "q" has the given lease limit per tenant, and one message for
// each given tenant.
func tenantRig(t *testing.T, limit uint32, tenants ...string) *rig {
	return tenantRigAt(t, fsm.LastVersion, limit, tenants...)
}

func tenantRigAt(t *testing.T, rules fsm.Version, limit uint32, tenants ...string) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(rules, false))
	r.create("q", func(s *fsm.Settings) { s.TenantConcurrency, s.RetentionSeconds = limit, 60 })
	for _, tenant := range tenants {
		r.ok(sendAs(tenant))
	}
	return r
}

func (r *rig) prospect() fsm.Prospect { return r.m.Receivable(fsm.DefaultSpool, "q", r.nowMs) }

func TestOneConsumerServesTenantsInRotation(t *testing.T) {
	for _, rules := range []fsm.Version{fsm.Tenants, fsm.FairShares, fsm.SpareSlots} {
		r := tenantRigAt(t, rules, 0, "a", "a", "a", "", "", "", "b", "b", "c")
		var served []string
		for range 9 {
			r.nowMs++
			got := r.ok(recv("q"))
			served = append(served, got.Envelope.Tenant())
			r.ok(withLease(fsm.OpAck, got))
		}
		if got, want := strings.Join(served, ","), "a,,b,c,a,,b,a,"; got != want {
			t.Errorf("the rotation is %q, want %q", got, want)
		}
	}
}

func TestANewcomerPassesABacklog(t *testing.T) {
	r := tenantRig(t, 0)
	for range 100_000 {
		r.ok(sendAs("large"))
	}
	r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 9, MaxBytes: 1 << 20})
	r.ok(sendAs("small"))
	if got := r.ok(recv("q")).Envelope.Tenant(); got != "small" {
		t.Errorf("the next grant went to %q", got)
	}
}

// A queue looks empty while its only tenant is at the lease limit. Every way of bringing the tenant below
// the limit must make a message receivable again.
func TestAFreeSlotWakesConsumers(t *testing.T) {
	settle := func(op fsm.Op) func(*rig, fsm.Result) {
		return func(r *rig, leased fsm.Result) { r.ok(withLease(op, leased)) }
	}
	sleep := func(r *rig, _ fsm.Result) { r.nowMs = max(r.nowMs, r.prospect().WakeAtMs) }
	for _, tt := range []struct {
		name         string
		leaseSeconds uint32
		free         func(*rig, fsm.Result)
	}{
		{"ack", 30, settle(fsm.OpAck)}, {"nack", 30, settle(fsm.OpNack)}, {"fail", 30, settle(fsm.OpFail)},
		{"higher limit", 30, func(r *rig, _ fsm.Result) { r.ok(limitTenants("q", 2)) }},
		{"end of the lease", 30, sleep}, {"end of retention", 600, sleep},
	} {
		for _, tenant := range []string{"", "acme"} {
			r := tenantRig(t, 1, tenant)
			if tt.name == "end of retention" { // It ends only leases from before fsm.ShelteredLeases.
				r = tenantRigAt(t, fsm.Tenants, 1, tenant)
			}
			leased := r.ok(fsm.Command{Op: fsm.OpReceive, Queue: "q", HasLease: true, LeaseSeconds: tt.leaseSeconds})
			r.nowMs += 10_000
			r.ok(sendAs(tenant))
			if p := r.prospect(); p.Code != fsm.CodeEmpty || p.WakeAtMs <= r.nowMs {
				t.Fatalf("%s, tenant %q: long polls would spin on %+v", tt.name, tenant, p)
			}
			if tt.free(r, leased); r.prospect().Code != fsm.CodeOK || r.do(recv("q")).Code != fsm.CodeOK {
				t.Errorf("%s, tenant %q: long polls would sleep through the free slot", tt.name, tenant)
			}
		}
	}
}

func TestAsManyConsumersWakeAsSlotsAreFree(t *testing.T) {
	r := tenantRig(t, 3, "a", "a", "a", "a", "b", "c", "", "")
	if got := r.prospect().Visible; got != 7 {
		t.Errorf("%d consumers would be woken, want 7", got)
	}
}

func TestARestoreFreesAllSlots(t *testing.T) {
	r := tenantRig(t, 1, "acme", "acme")
	r.patch("q", fsm.FieldLeaseTimeout, fsm.Settings{})
	r.ok(recv("q"))
	r.want(fsm.CodeEmpty, recv("q"))
	r.m.Succeed("next", fsm.Secret{8})
	r.ok(recv("q"))
	r.want(fsm.CodeEmpty, recv("q"))
}

func TestALateRenewalNeedsAFreeSlot(t *testing.T) {
	r := tenantRig(t, 1, "acme", "acme")
	late := withLease(fsm.OpRenew, r.ok(recv("q")))
	late.Late, late.NoFailedState = true, true
	r.nowMs += 30_000
	second := r.ok(recv("q"))
	r.want(fsm.CodeStaleToken, late)
	r.ok(withLease(fsm.OpAck, second))
	r.ok(late)
}

// Before log version 28, the MessageGroupId of a message in an SQS standard queue is opaque data in the
// message's envelope. The SQS API now uses that id as the tenant, but a message that was stored earlier
// must not get a tenant after an upgrade.
func TestEarlierMessagesBelongToTheUnnamedTenant(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.DeliveryOptions, false))
	r.create("q", nil)
	for i := range 2 {
		c := send("q", "")
		c.Envelope = c.Envelope.WithProtocolData("g\x01" + strconv.Itoa(i))
		r.ok(c)
	}
	r.want(fsm.CodeInvalidCommand, sendAs("acme"))
	r.ok(fsm.AdoptRules(fsm.Tenants, false))
	r.ok(limitTenants("q", 1))
	first := r.ok(recv("q"))
	r.want(fsm.CodeEmpty, recv("q"))
	r.ok(withLease(fsm.OpAck, first))
	if got := r.ok(recv("q")); got.Envelope.ProtocolData() != "g\x011" || r.stats("q").Tenants != 0 {
		t.Errorf("the second message is %s", show(got))
	}
}

func TestTenantIDsWrapAround(t *testing.T) {
	r := tenantRig(t, 0, "first", "second")
	fsm.ExhaustTenantIDs(r.m, "q")
	r.ok(sendAs("last"))
	r.ok(sendAs("wrapped"))
	if got := r.stats("q").Tenants; got != 4 {
		t.Errorf("the queue has %d tenants, want 4", got)
	}
}

// A listing of the largest backlogs takes a shortcut if the queue has many more tenants than the query's
// limit: it skips most tenants without sorting them. The test creates 500 tenants, so that the small
// limits use that shortcut. Many tenants have equal backlogs, and the listing must order those by name.
func TestTheLargestBacklogsAreListed(t *testing.T) {
	r := tenantRig(t, 0)
	for i := range 500 {
		for range 1 + i%7*(i%3) {
			r.ok(sendAs(tenantNumber(i)))
		}
	}
	query := fsm.Query{Kind: fsm.QueryTenants, Spool: fsm.DefaultSpool, Queue: "q", Limit: 1000}
	want := r.m.ImageAt(r.nowMs).Read(query).Tenants
	slices.SortStableFunc(want, func(a, b fsm.TenantInfo) int { return cmp.Compare(b.Waiting, a.Waiting) })
	for _, limit := range []int{1, 10, 100, 500} {
		query.Largest, query.Limit = true, limit
		if got := r.m.ImageAt(r.nowMs).Read(query).Tenants; !slices.Equal(got, want[:limit]) {
			t.Errorf("the %d largest backlogs are %v, want %v", limit, got, want[:limit])
		}
	}
}

func TestAnEmptyQueueWithALimitWakesNobody(t *testing.T) {
	if p := tenantRig(t, 1).prospect(); p.Code != fsm.CodeEmpty || p.WakeAtMs != 0 {
		t.Errorf("long polls would spin on %+v", p)
	}
}

func TestJobsOfDifferentTenantsTakeTurns(t *testing.T) {
	for _, perSecond := range []uint32{0, 1} {
		r := tenantRig(t, 0, append(slices.Repeat([]string{"large"}, 50), "small", "small", "small")...)
		r.create("parked", nil)
		for i, order := range []fsm.JobOrder{
			{Action: fsm.ActionMove, To: "parked", Tenant: "large", PerSecond: perSecond},
			{Action: fsm.ActionMove, To: "parked", Tenant: "large"}, // This job and the last must wait for the first.
			{Action: fsm.ActionMove, To: "parked", Tenant: "small"},
			{Action: fsm.ActionMove, To: "parked"},
		} {
			r.ok(fsm.Command{Op: fsm.OpOpenJob, Queue: "q", Name: strconv.Itoa(i), JobOrder: &order})
		}
		for range 8 {
			r.nowMs++
			tasks, _ := r.m.NextTasks(0, r.nowMs)
			for _, c := range tasks {
				c.Count = 1
				r.ok(c)
			}
		}
		if left := r.stats("q"); left.Tenants != 1 || left.Total+r.stats("parked").Total != 53 || r.job("1").Done+r.job("3").Done > 0 {
			t.Errorf("at %d per second, the jobs left %+v", perSecond, left)
		}
	}
}
