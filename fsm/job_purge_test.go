package fsm_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func purgeOf(tenant string) fsm.Command {
	c := job("purge-"+tenant, fsm.ActionDiscard, fsm.AnyState, "")
	c.Tenant = tenant
	return c
}

func slowMove() fsm.Command {
	c := job("move", fsm.ActionMove, fsm.AnyState, "to")
	c.PerSecond = 1
	return c
}

func TestATenantsPurgePassesAMove(t *testing.T) {
	r := tenantRig(t, 0, "gone", "other", "gone")
	r.create("to", nil)
	r.ok(slowMove())
	r.ok(purgeOf("gone"))
	r.nowMs += 1_000
	r.work(10)
	if purge, move := r.job("purge-gone"), r.job("move"); purge.Done != 2 || move.Done != 1 || move.Status != fsm.JobDone {
		t.Errorf("the purge is %+v, and the move %+v", purge, move)
	}
}

func TestAPurgeCountsWhatAReceiveDiscardsAndSparesLaterMessages(t *testing.T) {
	r := tenantRig(t, 0, "gone", "gone", "gone")
	r.ok(purgeOf("gone"))
	later := r.ok(sendAs("gone"))
	if got := r.ok(recv("q")); got.ID != later.ID {
		t.Errorf("received %v, want %v", got.ID, later.ID)
	}
	r.work(10)
	if j := r.job("purge-gone"); j.Done != 3 || j.Status != fsm.JobDone {
		t.Errorf("the purge is %+v", j)
	}
}

func TestAReceiveDiscardsABoundedNumber(t *testing.T) {
	r := tenantRig(t, 0, slices.Repeat([]string{"gone"}, 1_001)...)
	r.ok(purgeOf("gone"))
	r.want(fsm.CodeEmpty, recv("q"))
	if left := r.stats("q").Total; left != 1 {
		t.Errorf("%d messages are left", left)
	}
}

// However large the purged backlogs are, the other tenants get all that they would get without them.
func TestALargePurgeHoldsUpNoOtherTenant(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		purged := []string{"gone", "left", "quit"}[:1+random.IntN(3)]
		var kept []string
		for range 12 {
			kept = append(kept, []string{"a", "b", ""}[random.IntN(3)])
		}
		r := tenantRig(t, 0, slices.Concat(slices.Repeat(purged, 14_000/len(purged)), kept)...)
		for _, tenant := range purged {
			r.ok(purgeOf(tenant))
		}
		var got []string
		for range kept {
			got = append(got, r.ok(recv("q")).Envelope.Tenant())
		}
		r.want(fsm.CodeEmpty, recv("q"))
		slices.Sort(got)
		slices.Sort(kept)
		if !slices.Equal(got, kept) {
			t.Errorf("seed %d: the receives served %q, want %q", seed, got, kept)
		}
	}
}

func TestALargePurgeHoldsUpNoOtherQueue(t *testing.T) {
	r := tenantRig(t, 0, slices.Repeat([]string{"gone"}, 11_000)...)
	r.create("other", nil)
	r.ok(fsm.Command{Op: fsm.OpSend, Queue: "other"})
	r.ok(purgeOf("gone"))
	r.ok(sendAs("kept"))
	first, second := recv("q"), recv("other")
	first.Spool = fsm.DefaultSpool
	second.Spool = fsm.DefaultSpool
	r.batch([]fsm.Command{first, second}) // Both must succeed.
}

func TestAPurgeForAllTenantsNeverPassesAMove(t *testing.T) {
	r := tenantRigAt(t, fsm.PromptPurges-1, 0, "a", "b")
	r.create("to", nil)
	r.ok(slowMove())
	r.ok(job("waiting", fsm.ActionDiscard, fsm.AnyState, ""))
	r.ok(fsm.AdoptRules(fsm.PromptPurges, false))
	if j := r.job("waiting"); j.Status != fsm.JobStopped {
		t.Errorf("the purge that waited during the upgrade is %+v", j)
	}
	r.want(fsm.CodeJobRunning, purgeOf(""))
	r.ok(fsm.Command{Op: fsm.OpStopJob, Queue: "q", Name: "move"})
	r.ok(purgeOf(""))
}

// Their clients poll, and a poll for a forgotten purge would start it again.
func TestManyPurgesKeepTheirResults(t *testing.T) {
	var tenants []string
	for i := range 100 {
		tenants = append(tenants, strconv.Itoa(i))
	}
	r := tenantRig(t, 0, tenants...)
	for _, tenant := range tenants {
		r.ok(purgeOf(tenant))
		r.work(10)
	}
	for _, tenant := range tenants {
		if j := r.job("purge-" + tenant); j.Done != 1 {
			t.Errorf("the purge is %+v", j)
		}
	}
	r.nowMs += 600_000
	r.ok(purgeOf("later"))
	if a := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "q"}); len(a.Jobs) != 32 {
		t.Errorf("the queue remembers %d jobs", len(a.Jobs))
	}
}

func TestAnImageKeepsItsJobs(t *testing.T) {
	r := tenantRig(t, 0, "gone")
	r.ok(purgeOf("gone"))
	image := r.m.ImageAt(r.nowMs)
	r.want(fsm.CodeEmpty, recv("q"))
	if a := image.Read(fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "q"}); a.Jobs[0].Done != 0 {
		t.Errorf("the image has %+v", a.Jobs[0])
	}
}
