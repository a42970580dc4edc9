package fsm_test

import (
	"cmp"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var (
	overloadSeeds = flag.Uint64("overload-seeds", 0, "how many workloads TestOverload tries; 0 leaves that to the tier")
	poolRules     = flag.Uint("pool-rules", uint(fsm.LastVersion), "the log version under which simulated workers run, to compare schedulers")
)

func perSecond(n, burst uint64) fsm.RateLimit {
	return fsm.RateLimit{IntervalMicros: 1_000_000 / n, Burst: burst}
}

// TestOverload offers more work than the workers can do, for six times the retention. Jobs have mixed
// lengths, workers crash, and the machine is restored from snapshots.
func TestOverload(t *testing.T) {
	worstPassed, worstWaitMs, worstShare := 0, int64(0), 1.0
	for seed := range cmp.Or(*overloadSeeds, uint64(testtier.Cases(2, 8))) {
		p := newPool(t, seed, 2+int(seed%3), 4, func(s *fsm.Settings) {
			s.LeaseTimeoutSeconds, s.RetentionSeconds, s.DeadLetterExpired, s.TenantConcurrency = 5, 60, true, uint32(seed&1*3)
			if seed&2 != 0 {
				s.RecvRateLimit = perSecond(10, 1+seed%5)
			}
		})
		if p.tickMs = 20; seed&4 != 0 {
			p.batch = 1
		}
		p.addBusy(400, "a", "b", "c", "")
		p.addBusy(60, "quick")
		p.addBusy(3000, "slow")
		for second := range 360 {
			for range 3 {
				p.ok(sendAs("a"))
				p.ok(sendAs("slow"))
			}
			if p.run(1000); p.dice.IntN(20) == 0 {
				p.crash(&p.workers[0])
			}
			if second%70 == 69 {
				p.restore()
			}
		}
		for name, c := range p.tenants {
			worstPassed, worstWaitMs = max(worstPassed, c.worstPassed), max(worstWaitMs, c.worstWaitMs)
			if limit := int(p.settings.TenantConcurrency); c.worstPassed > 64*len(p.tenants) || limit > 0 && c.peak > limit {
				t.Errorf("seed %d: %q waited for %d grants and ran %d handlers at once", seed, name, c.worstPassed, c.peak)
			}
		}
		share, expired := p.evenness("a", "b", "c", ""), p.stats("q").Totals.FailedByExpiry
		if worstShare = min(worstShare, share); share < 0.9 || p.lostAcks > 0 || expired == 0 {
			t.Errorf("seed %d: the smallest share is %.2f of the largest, %d acks failed and %d messages expired", seed, share, p.lostAcks, expired)
		}
	}
	t.Logf("worst wait: %d grants, %d ms; worst share among similar tenants: %.1f%% of the largest", worstPassed, worstWaitMs, 100*worstShare)
}

func (r *rig) restore() {
	image := r.m.Image()
	b := fsm.NewBuilder(image.Header())
	fill(r.t, b, image)
	var err error
	if r.m, err = b.Finish(); err != nil {
		r.t.Fatal(err)
	}
}

func TestSimilarTenantsGetSimilarShares(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", ""}
	for _, tt := range []struct {
		slots, batch, orphans int
		jobMs                 int64
		sequential            bool
		rate                  fsm.RateLimit
	}{
		{slots: 1, batch: 1, jobMs: 20}, {slots: 4, batch: 1, jobMs: 200}, {slots: 10, batch: 10}, {slots: 50, batch: 50, jobMs: 500},
		{slots: 10, batch: 10, jobMs: 20, sequential: true}, {slots: 27, batch: 27, jobMs: 1, sequential: true},
		{slots: 8, batch: 8, jobMs: 100, orphans: 3}, {slots: 16, batch: 16, jobMs: 100, orphans: 16},
		{slots: 50, batch: 10, jobMs: 100, rate: perSecond(50, 10)}, {slots: 50, batch: 10, jobMs: 100, orphans: 16, rate: perSecond(50, 1)},
	} {
		p := newPool(t, 1, 1, tt.slots, func(s *fsm.Settings) { s.RecvRateLimit = tt.rate })
		p.batch, p.sequential = tt.batch, tt.sequential
		p.addBusy(tt.jobMs, "a")
		for range tt.orphans {
			p.nowMs += 20
			p.ok(recv("q"))
		}
		for p.addBusy(tt.jobMs, names[1:]...); p.grants < 3000; {
			p.run(100)
		}
		p.atLeast(0.9, p.evenness(names...), "the smallest share with %+v", tt)
	}
}

// The lease is taken while the others wait, so that it looks like the start of a hang.
func TestAnOrphanedLeaseCostsItsTenantNoShare(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", ""}
	for _, tt := range []struct{ slots, tenants, orphans int }{{2, 2, 1}, {2, 3, 1}, {3, 6, 1}, {4, 6, 1}, {4, 6, 4}, {4, 2, 4}} {
		p := newPool(t, 1, 1, tt.slots, nil)
		p.addBusy(100, names[:tt.tenants]...)
		for range tt.orphans {
			p.ok(recv("q"))
		}
		p.run(60_000)
		p.atLeast(0.9, p.evenness(names[:tt.tenants]...), "the smallest share with %+v", tt)
	}
}

// To the machine, this is the same as two slots of which one hangs. So the tenant waits, but only for its lease.
func TestAnOrphanedLeaseKeepsItsTenantFromTheOnlySlot(t *testing.T) {
	p := newPool(t, 1, 1, 1, func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 30 })
	p.addBusy(100, "a", "b")
	p.ok(recv("q"))
	p.run(31_000)
	p.atLeast(1, float64(min(p.tenants["a"].grants, p.tenants["b"].grants)), "the jobs of each tenant")
}

func TestAScarceRateIsSharedByCount(t *testing.T) {
	p := newPool(t, 1, 1, 50, func(s *fsm.Settings) { s.RecvRateLimit = perSecond(5, 1) })
	p.addBusy(0, "quick")
	p.addBusy(5000, "slow")
	p.run(30_000)
	p.atLeast(0.9, p.evenness("quick", "slow"), "the smaller share")
}

func TestSlowJobsLeaveTimeForQuickOnes(t *testing.T) {
	for _, tt := range []struct {
		slots, slow int
		slowMs      int64
		rate        fsm.RateLimit
	}{
		{slots: 4, slow: 8, slowMs: 1000}, {slots: 1, slow: 1, slowMs: 1000}, {slots: 10, slow: 1, slowMs: 2000}, {slots: 60, slow: 2, slowMs: 2000},
		{slots: 10, slow: 1, slowMs: 30_000}, {slots: 4, slow: 8, slowMs: 1000, rate: perSecond(200, 1)},
	} {
		p := newPool(t, 1, 1, tt.slots, func(s *fsm.Settings) { s.RecvRateLimit = tt.rate })
		p.addBusy(40, "quick")
		for i := range tt.slow {
			p.addBusy(tt.slowMs, strconv.Itoa(i))
		}
		for end := p.nowMs + 10*tt.slowMs; p.grants < 6000 || p.nowMs < end; {
			p.run(1000)
		}
		p.atLeast(0.75, p.timeShare("quick"), "the quick tenant's time with %+v", tt)
		p.atLeast(0.75, p.timeShare("0"), "a slow tenant's time")
	}
}

// At the price of its earlier jobs, the tenant would have every slot within a second.
func TestJobsThatBeginToHangTakeSlotsOnlySlowly(t *testing.T) {
	p := newPool(t, 1, 1, 16, nil)
	p.addBusy(100, "well", "hung")
	p.run(2000)
	p.tenants["hung"].jobMs = 120_000
	p.run(30_000)
	p.atLeast(4, float64(p.tenants["well"].running), "the slots of the other tenant")
}

func TestATrickleOfHangingJobsLeavesSlotsToOthers(t *testing.T) {
	p := newPool(t, 1, 1, 16, nil)
	p.addBusy(100, "well")
	p.add("hung", 120_000)
	for range 30 {
		p.ok(sendAs("hung"))
		p.run(1000)
	}
	p.atLeast(7, float64(p.tenants["well"].running), "the slots of the other tenant")
}

func TestHangingTenantsLeaveTheLastSlot(t *testing.T) {
	for _, tt := range []struct {
		workers, slots int
		hung           []string
		rate           fsm.RateLimit
	}{
		{1, 2, []string{"a"}, fsm.RateLimit{}}, {2, 1, []string{""}, fsm.RateLimit{}}, {1, 4, []string{"a"}, fsm.RateLimit{}},
		{1, 4, []string{"a"}, perSecond(8, 1)}, {1, 3, []string{"a", "b"}, fsm.RateLimit{}}, {2, 2, []string{"a", "b", ""}, fsm.RateLimit{}},
	} {
		p := newPool(t, 1, tt.workers, tt.slots, func(s *fsm.Settings) { s.RecvRateLimit = tt.rate })
		p.tickMs = 25
		p.addBusy(200, append([]string{"well"}, tt.hung...)...)
		p.run(4000)
		for _, name := range tt.hung {
			p.tenants[name].jobMs = 60_000
		}
		well := p.tenants["well"]
		p.run(150_000)
		// Where several tenants hang, one that has no lease competes for the last slot on equal terms.
		p.atLeast(450, float64(well.grants), "%+v: after waits of up to %d ms, the other tenant's jobs", tt, well.worstWaitMs)
		if len(tt.hung) == 1 && well.worstWaitMs > 2000 {
			t.Errorf("%+v: the other tenant had no slot for %d ms", tt, well.worstWaitMs)
		}
	}
}

func TestALoneTenantUsesAllSlots(t *testing.T) {
	p := newPool(t, 1, 2, 2, nil)
	p.addBusy(60_000, "alone")
	p.run(5)
	p.atLeast(4, float64(p.tenants["alone"].running), "its slots")
}

// Neither live leases nor one long job may put a tenant behind the backlogs of the others.
func TestTheWaitDoesNotDependOnBacklogs(t *testing.T) {
	for _, tt := range []struct {
		busy, leases, bound int
		longJob             bool
	}{{2, 1, 16, false}, {8, 1, 32, false}, {8, 40, 32, false}, {1, 1, 2 * 64, true}} {
		p := newPool(t, 1, tt.busy, 1, nil)
		small := p.add("small", 20)
		var leased fsm.Result
		for range tt.leases {
			p.ok(sendAs("small"))
			leased = p.ok(recv("q"))
		}
		p.nowMs += 200_000
		for i := range tt.busy {
			p.addBusy(20, strconv.Itoa(i))
		}
		p.run(200)
		if p.ok(sendAs("small")); tt.longJob {
			p.ok(withLease(fsm.OpAck, leased))
		}
		for p.grants = 0; small.grants == 0; p.run(1) {
			if p.grants > tt.bound {
				t.Errorf("%+v: the message still waits", tt)
				break
			}
		}
		t.Logf("%+v: %d grants", tt, p.grants)
	}
}

func TestNewcomersDoNotStarveABacklog(t *testing.T) {
	p := newPool(t, 1, 1, 1, nil)
	p.addBusy(100, "old")
	for p.grants < 500 {
		for len(p.tenants) < 5+p.grants-p.tenants["old"].grants { // Four newcomers are always waiting.
			name := strconv.Itoa(len(p.tenants))
			p.add(name, 100)
			p.ok(sendAs(name))
		}
		p.run(1)
	}
	p.atLeast(0.9, float64(p.tenants["old"].grants)/100, "its share")
}

func TestTheWaitOfATenantWithALeaseIsReported(t *testing.T) {
	r := tenantRig(t, 2, "acme", "acme", "acme")
	for _, want := range []int64{r.nowMs, 0} { // The second lease reaches the limit.
		r.ok(recv("q"))
		if r.nowMs += 5000; r.stats("q").QuietSinceMs != want {
			t.Errorf("it waits since %d, want %d", r.stats("q").QuietSinceMs, want)
		}
	}
}

func TestAFatalMessageFailsAlone(t *testing.T) {
	for _, kind := range []string{"one worker", "four workers", "SQS in parallel", "SQS in sequence", "tenants", "groups", "backlog"} {
		for _, retries := range []uint32{1, 2, 10} {
			for fatal := 0; fatal < 16; fatal += 3 {
				p := newPool(t, uint64(fatal), 1, 16, func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 30, retries })
				if p.tickMs, p.sequential = 250, kind == "SQS in sequence"; strings.HasPrefix(kind, "SQS") {
					p.kind, p.batch = overSQS, 10
				}
				if kind == "four workers" {
					p.workers = make([]worker, 4)
				}
				sent := uint64(16)
				if kind == "backlog" {
					sent = 400
				}
				for i := range int(sent) {
					c := send("q", map[int]string{fatal: "fatal"}[i])
					switch kind {
					case "tenants":
						c = withTenant(c, fmt.Sprint(i))
					case "groups":
						c.Envelope = envelope(fmt.Sprint(i), nil)
					}
					p.add(c.Envelope.Tenant(), 2000)
					p.ok(c)
				}
				p.run(600_000)
				if got := p.stats("q").Totals; got.Acked != sent-1 || got.Failed != 1 {
					t.Errorf("%s, %d retries, fatal message %d: %d failed and %d were acked", kind, retries, fatal, got.Failed, got.Acked)
				}
			}
		}
	}
}

// Consumers that let leases expire during an outage make every message a suspect.
func TestManySuspectsAreDelayedOnlyBriefly(t *testing.T) {
	p := newPool(t, 1, 1, 500, func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
	p.add("", 4000)
	for range 500 {
		p.ok(sendAs(""))
	}
	p.tickMs = 200
	p.run(1)
	p.crash(&p.workers[0])
	p.run(10_000 + 2*10_000 + 9000) // The leases expire, the suspects wait for two more, and the last jobs run.
	p.atLeast(500, float64(p.stats("q").Totals.Acked), "acks")
}

func TestABacklogOfSuspectsIsDeliveredInBatches(t *testing.T) {
	p := newPool(t, 1, 0, 0, func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 10 })
	for range 50 {
		p.ok(sendAs(""))
	}
	receive := fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 50, MaxBytes: 1 << 20}
	for range 2 {
		p.ok(receive)
		p.nowMs += 10_000
	}
	first := p.ok(receive).Deliveries[0]
	p.do(receive) // This postpones the others.
	p.ok(fsm.Command{Op: fsm.OpAck, Token: leaseOf(first)})
	p.nowMs += 10_000
	p.atLeast(49, float64(len(p.ok(receive).Deliveries)), "the messages in one response")
}
