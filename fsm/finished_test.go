package fsm_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// resultCommands returns commands that need log version 35.
func resultCommands() []namedCommand {
	lease := fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 2, Moves: 1}
	withResult := fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: lease, HasResult: true, Payload: "31 rows", Repeatable: true}
	bundle := mustBundle(fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: lease}, withResult)
	return []namedCommand{
		{"keep results", fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "jobs", Patch: keepResults(86_400)}},
		{"report progress", fsm.Command{Op: fsm.OpReport, Spool: fsm.DefaultSpool, Token: lease, Payload: "50%"}},
		{"ack with a result", withResult},
		{"ack many with a result", throughTheLog(fsm.Batch{Commands: []fsm.Command{bundle}}, false).Commands[0]},
	}
}

func newResultRig(t *testing.T) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("q", func(s *fsm.Settings) {
		s.ResultRetentionSeconds = 3600
		s.DedupWindowSeconds = 60
	})
	return r
}

func ackWith(got fsm.Result, result string) fsm.Command {
	c := withLease(fsm.OpAck, got)
	c.HasResult = true
	c.Payload = result
	return c
}

func TestAStatusIsFoundByEachKindOfReference(t *testing.T) {
	r := newResultRig(t)
	sent := r.ok(keyedSend("q", "march"))
	got := r.ok(recv("q"))
	r.ok(ackWith(got, "31 rows"))
	byKey := fsm.Ref{Queue: "q", Key: fsm.FingerprintOf("march")}
	for _, ref := range []fsm.Ref{{ID: sent.ID}, {ID: fsm.MessageID(got.StableID), Stable: true}, byKey} {
		if s := r.m.Status(fsm.DefaultSpool, ref); s.First != sent.ID || s.Stage != fsm.StageSucceeded || s.Output != "31 rows" {
			t.Errorf("%+v has the status %s", ref, show(s))
		}
	}

	r.ok(fsm.Command{Op: fsm.OpCreateSpool, Spool: "other"})
	if s := r.m.Status("other", fsm.Ref{ID: sent.ID}); s.Code != fsm.CodeMessageNotFound || s.Output != "" {
		t.Errorf("another spool sees %s", show(s))
	}
	r.nowMs += 60_000
	r.ok(send("q", "later"))
	if s := r.m.Status(fsm.DefaultSpool, byKey); s.Code != fsm.CodeMessageNotFound {
		t.Errorf("after its window, the key has the status %s", show(s))
	}
}

func TestOnePurgeOfTheQueueLeavesResultsAndRemovesAnyAmountOfProgress(t *testing.T) {
	const reporting = 30_000
	r := newResultRig(t)
	finished := r.ok(send("q", "first"))
	r.ok(ackWith(r.ok(recv("q")), "31 rows"))
	reporter := func() fsm.Ref {
		sent := r.ok(send("q", "x"))
		report := withLease(fsm.OpReport, r.ok(recv("q")))
		report.Payload = "50%"
		r.ok(report)
		return fsm.Ref{ID: sent.ID}
	}
	var purged fsm.Ref
	for range reporting {
		purged = reporter()
	}
	r.ok(fsm.Command{Op: fsm.OpPurge, Queue: "q"})
	later := reporter()
	if dueMs, ok := r.m.NextDueMs(); !ok || dueMs > r.nowMs {
		t.Fatal("the sweep has no progress left to remove")
	}
	original := r.m
	r.restore()
	for name, m := range map[string]*fsm.Machine{"the machine": original, "its snapshot": r.m} {
		if s := m.Status(fsm.DefaultSpool, purged); s.Stage != fsm.StageGone || s.HasOutput {
			t.Errorf("in %s, a purged message has the status %s", name, show(s))
		}
		fsm.SetSweepLimit(m, reporting)
		m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: r.nowMs})
		for ref, want := range map[fsm.Ref]string{{ID: finished.ID}: "31 rows", later: "50%"} {
			if s := m.Status(fsm.DefaultSpool, ref); s.Output != want {
				t.Errorf("in %s, a message has the status %s, want the output %q", name, show(s), want)
			}
		}
		r.m = m
		if got := r.unswept("q"); got.Total != 1 || got.Finished != 1 || got.OutputBytes != uint64(len("31 rows"+"50%")) {
			t.Errorf("in %s, the queue has %s", name, show(got))
		}
	}
}

func TestAJobThatBeganBeforeTheSettingNeverSeemsToHaveNoResult(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("q", func(*fsm.Settings) {})
	for range 3 {
		r.ok(send("q", ""))
	}
	dropped := r.ok(recv("q"))
	stored := r.ok(recv("q"))
	r.ok(fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: keepResults(60)})
	r.nowMs++
	later := r.ok(recv("q"))
	r.ok(withLease(fsm.OpRenew, dropped))
	r.ok(withLease(fsm.OpAck, dropped))
	r.ok(ackWith(stored, "31 rows"))
	r.ok(withLease(fsm.OpAck, later))
	for id, want := range map[fsm.MessageID]fsm.Stage{dropped.ID: fsm.StageGone, stored.ID: fsm.StageSucceeded, later.ID: fsm.StageSucceeded} {
		if s := r.m.Status(fsm.DefaultSpool, fsm.Ref{ID: id}); s.Stage != want {
			t.Errorf("%v has the status %s, want the stage %d", id, show(s), want)
		}
	}
}

func TestEveryStageOfATenantsJobHasATenant(t *testing.T) {
	for _, c := range []struct {
		tenant, group, want string
		code                fsm.Code
	}{{"", "", "acme", fsm.CodeOK}, {"globex", "", "globex", fsm.CodeOK}, {"acme", "printer", "acme", fsm.CodeOK}, {"", "printer", "acme", fsm.CodeGroupNeedsTenant}} {
		r := newResultRig(t)
		ref := fsm.Ref{ID: r.ok(inTenant(send("q", ""), "acme")).ID}
		next := withLease(fsm.OpAckAndSend, r.ok(recv("q")))
		next.Queue = "q"
		next.Envelope = envelope(c.group, nil)
		r.want(c.code, inTenant(next, c.tenant))
		s := r.m.Status(fsm.DefaultSpool, ref)
		if continued := s.ID != s.First; continued != (c.code == fsm.CodeOK) || s.Tenant != c.want {
			t.Errorf("%+v: the job is %s", c, show(s))
		}
	}
}

func TestAStageThatEntersAQueueWithResultsHasItsTenant(t *testing.T) {
	r := newResultRig(t)
	r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "plain"})
	r.ok(inTenant(send("plain", ""), "acme"))
	next := withLease(fsm.OpAckAndSend, r.ok(recv("plain")))
	next.Queue = "q"
	if s := r.m.Status(fsm.DefaultSpool, fsm.Ref{ID: r.ok(next).ID}); s.Tenant != "acme" {
		t.Errorf("the next stage is %s", show(s))
	}
}

func TestALongChainOfStagesIsFollowedInSteps(t *testing.T) {
	r := newResultRig(t)
	ref := fsm.Ref{ID: r.ok(send("q", "")).ID}
	for range 250 {
		next := withLease(fsm.OpAckAndSend, r.ok(recv("q")))
		next.Queue = "q"
		r.ok(next)
	}
	r.ok(ackWith(r.ok(recv("q")), "done"))
	reads := 1
	s := r.m.Status(fsm.DefaultSpool, ref)
	for ; !s.Ended(); reads++ {
		s = r.m.Status(fsm.DefaultSpool, fsm.Ref{ID: s.ID})
	}
	if reads != 3 || s.Output != "done" {
		t.Errorf("%d reads gave %s", reads, show(s))
	}
}

func TestResultsHoldBackOnlyProducers(t *testing.T) {
	r := newResultRig(t)
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 3, MaxDataBytes: 3}})
	for range 3 {
		r.ok(send("q", "x"))
	}
	for range 3 {
		next := withLease(fsm.OpAckAndSend, r.ok(recv("q")))
		next.Queue, next.Payload = "q", "y"
		r.ok(next)
		r.ok(ackWith(r.ok(recv("q")), strings.Repeat("r", 1000)))
	}
	if s := r.stats("q"); s.Total != 0 || s.Finished != 6 || s.OutputBytes != 3000 {
		t.Errorf("the queue has %s", show(s))
	}
	r.want(fsm.CodeSpoolFull, send("q", "x"))
	r.nowMs += 3_600_000
	r.ok(send("q", "x"))
}

func TestAResultGrowsTheStateOnlyBeyondWhatItFrees(t *testing.T) {
	r := newResultRig(t)
	r.ok(send("q", "1234"))
	got := r.ok(recv("q"))
	report := withLease(fsm.OpReport, got)
	report.Payload = "12"
	if !r.m.Grows(r.nowMs, &report) {
		t.Error("a first report does not grow the state")
	}
	r.ok(report)
	if r.m.Grows(r.nowMs, &report) || r.m.Grows(r.nowMs, new(ackWith(got, "123456"))) || !r.m.Grows(r.nowMs, new(ackWith(got, "1234567"))) {
		t.Error("the limit is not the size of the payload and the progress")
	}
}

// Nothing can refuse a plain ack or an expiry, so the row that it leaves must fit into the memory of its message.
func TestAFinishedMessageFitsItsReserve(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	const n = 51_200
	for _, shape := range []struct{ tenants, groups int }{{0, 0}, {100, 0}, {n, 0}, {0, n / 128}, {0, n}, {n, n}} {
		tenants := shape.tenants
		c := &churn{load: newLoad(t), random: rand.New(rand.NewPCG(1, 2)), queues: []string{"q"}, stepMs: 1_000, tokens: make([]fsm.Token, 0, n)}
		c.apply(fsm.AdoptRules(fsm.LastVersion, false))
		c.apply(fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.FullPatch(fsm.Settings{ResultRetentionSeconds: fsm.MaxRetentionSeconds})})
		for i := range n {
			s := send("q", "")
			if shape.groups > 0 {
				s.Envelope = envelope(tenantNumber(i%shape.groups), nil)
			}
			if tenants > 0 {
				s = inTenant(s, tenantNumber(i%tenants))
			}
			c.apply(s)
		}
		c.spill()
		reserved := float64(c.m.Reserve())
		grown := c.growth(func() {
			c.leaseAll()
			c.settleAll(func() fsm.Command { return fsm.Command{Op: fsm.OpAck} })
		})
		t.Logf("%+v: grown by %.1f bytes per message, of %.1f in reserve", shape, grown/n, reserved/n)
		if grown > reserved {
			t.Errorf("with %+v, finished messages outgrow their reserve", shape)
		}
	}
}
