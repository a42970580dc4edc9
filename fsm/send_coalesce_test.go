package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func newCoalescingRig(t *testing.T, how fsm.Coalescing) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("dead", nil)
	r.create("q", func(s *fsm.Settings) {
		s.Coalesce, s.DeadLetterQueue, s.DedupWindowSeconds, s.MaxRetries = how, "dead", 3600, 1
	})
	return r
}

func delayedEdit(group, payload string, seconds uint32) fsm.Command {
	c := grouped("q", group, payload)
	c.DelaySeconds = seconds
	return c
}

func (r *rig) wantNext(payload string) fsm.Result {
	r.t.Helper()
	got := r.ok(recv("q"))
	if got.Payload != payload {
		r.t.Fatalf("received %q, want %q", got.Payload, payload)
	}
	return got
}

func TestASendDuringARunRunsAfterIt(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	first := r.ok(grouped("q", "doc", "1"))
	r.ok(grouped("q", "doc", "2"))
	run := r.wantNext("2")
	r.ok(grouped("q", "doc", "3"))
	r.ok(grouped("q", "doc", "4"))
	r.want(fsm.CodeEmpty, recv("q"))
	r.ok(withLease(fsm.OpAck, run))
	r.wantNext("4")
	r.wantStory(first.ID, "[q replaced]")
	if totals := r.stats("q").Totals; totals.Replaced != 2 || totals.Discarded != 2 {
		t.Errorf("%+v", totals)
	}
}

func TestARepeatedSendReplacesNothing(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	old := grouped("q", "doc", "old")
	old.Keyed = true
	r.ok(old)
	r.ok(grouped("q", "doc", "new"))
	r.want(fsm.CodeDuplicate, old)
	r.wantNext("new")
}

func TestABrokenHandlerMakesDeadLettersThatUndoNothing(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	bad := r.ok(grouped("q", "doc", "bad"))
	for i := range 2 {
		run := r.wantNext("bad")
		r.ok(grouped("q", "doc", fmt.Sprint("good", i)))
		r.ok(withLease(fsm.OpNack, run))
	}
	r.ok(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 10})
	r.moveAll("dead", "q")
	r.wantStory(bad.ID, "[q dead-lettered dead moved q replaced]")
	r.wantNext("good1")
}

func TestWhenAReplacementIsDue(t *testing.T) {
	for _, c := range []struct {
		how           fsm.Coalescing
		first, second uint32 // the delays of two sends that are a second apart
		wantMs        int64
	}{
		{fsm.Throttle, 10, 10, 10_000}, {fsm.Throttle, 10, 2, 3_000}, {fsm.Throttle, 0, 10, 0},
		{fsm.Debounce, 10, 10, 11_000}, {fsm.Debounce, 10, 2, 3_000}, {fsm.Debounce, 0, 10, 11_000},
		{fsm.Debounce, 10, 0, 1_000}, {fsm.Debounce, 0, 0, 0},
	} {
		r := newCoalescingRig(t, c.how)
		r.ok(delayedEdit("doc", "", c.first))
		r.nowMs += 1000
		if got := r.search(r.ok(delayedEdit("doc", "", c.second)).ID)[0].VisibleAtMs - startMs; got != c.wantMs {
			t.Errorf("%+v: due after %d ms", c, got)
		}
	}
}

func TestABusyGroupKeepsItsPlace(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	for _, group := range []string{"busy", "quiet", "busy"} {
		r.nowMs++
		r.ok(grouped("q", group, group))
	}
	r.wantNext("busy")
}

// groupedSends returns a machine, and batches of sends to random ones of 1,000 groups.
func groupedSends(how fsm.Coalescing) (*fsm.Machine, func()) {
	m, random, index := fsm.New(), rand.New(rand.NewPCG(1, 2)), uint64(1)
	settings := fsm.DefaultSettings()
	settings.Coalesce, settings.DeadLetterQueue = how, "dead"
	m.Apply(index, fsm.Batch{NowMs: startMs, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false), {Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "dead"},
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: fsm.FullPatch(settings)},
	}})
	sends, batch := make([]fsm.Command, 1000), make([]fsm.Command, 100)
	for i := range sends {
		sends[i] = grouped("q", fmt.Sprint("doc", i), "reindex this document")
		sends[i].Spool = fsm.DefaultSpool
	}
	var results []fsm.Result
	return m, func() {
		for i := range batch {
			batch[i] = sends[random.IntN(len(sends))]
		}
		index++
		results = m.ApplyInto(results, index, fsm.Batch{NowMs: m.NowMs() + 1, Commands: batch})
	}
}

func TestReplacementsLeaveMemoryFlat(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	m, sendHundred := groupedSends(fsm.Throttle)
	after := func(batches int) int64 {
		for range batches {
			sendHundred()
		}
		return liveBytes() + m.Reserve()
	}
	defer runtime.KeepAlive(m)
	if early, late := after(200), after(2000); late-early > 100<<10 {
		t.Errorf("200,000 replacements take the memory from %d to %d bytes", early, late)
	}
}

// BenchmarkGroupedSends measures a hundred sends, with and without coalescing.
func BenchmarkGroupedSends(b *testing.B) {
	for _, how := range []fsm.Coalescing{0, fsm.Throttle} {
		b.Run("coalesce="+how.String(), func(b *testing.B) {
			_, sendHundred := groupedSends(how)
			for b.Loop() {
				sendHundred()
			}
		})
	}
}

func TestADebouncedGroupThatNeverRunsIsReported(t *testing.T) {
	r := newCoalescingRig(t, fsm.Debounce)
	for second := range 200 {
		if second%4 < 2 { // These groups pause after two sends, and so get to run.
			r.ok(delayedEdit(fmt.Sprint("calm", second/4), "calm", 2))
		}
		r.ok(delayedEdit("busy", "busy", 2))
		if r.nowMs += 1000; second%4 == 3 {
			r.ok(withLease(fsm.OpAck, r.wantNext("calm")))
		}
		if second < 60 && r.stats("q").Starving != (fsm.Starvation{}) {
			t.Fatalf("a group starves after %d seconds", second)
		}
	}
	r.throughSnapshot()
	if got := r.stats("q").Starving; got.Group != "busy" || got.PostponedMs < 190_000 {
		t.Errorf("the queue reports %+v", got)
	}
	if r.patch("q", fsm.FieldPaused, fsm.Settings{Paused: true}); r.stats("q").Starving != (fsm.Starvation{}) {
		t.Error("the sends are blamed for a pause")
	}
	r.patch("q", fsm.FieldPaused, fsm.Settings{})
	r.nowMs += 1000
	if r.wantNext("busy"); r.stats("q").Starving != (fsm.Starvation{}) {
		t.Error("the group still starves while it runs")
	}
}

func TestAGroupDoesNotStarveBehindItsOwnJob(t *testing.T) {
	r := newCoalescingRig(t, fsm.Debounce)
	r.patch("q", fsm.FieldLeaseTimeout|fsm.FieldRetention, fsm.Settings{LeaseTimeoutSeconds: 300, RetentionSeconds: 3600})
	r.ok(grouped("q", "doc", "slow"))
	running := r.wantNext("slow")
	postponeFor := func(seconds int) fsm.Starvation {
		for range seconds {
			r.nowMs += 1000
			r.ok(delayedEdit("doc", "edit", 2))
		}
		return r.stats("q").Starving
	}
	during := postponeFor(100)
	r.ok(withLease(fsm.OpAck, running))
	if after := postponeFor(100); during != (fsm.Starvation{}) || after.PostponedMs != 100_000 {
		t.Errorf("the queue reports %+v during the job, and %+v after it", during, after)
	}
}

func TestSendsForOneDeliveryTimePostponeNothing(t *testing.T) {
	r := newCoalescingRig(t, fsm.Debounce)
	reminder := grouped("q", "meeting", "x")
	reminder.DeliverAtMs = r.nowMs + 201_000
	for range 200 {
		r.nowMs += 1000
		r.ok(reminder)
	}
	if got := r.stats("q").Starving; got != (fsm.Starvation{}) {
		t.Errorf("the queue reports %+v", got)
	}
}

func TestUngroupedMessagesAreLongAgoADayAfterTheirLastDelivery(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	want := func(longAgo bool, when string) {
		t.Helper()
		if r.throughSnapshot(); r.stats("q").UngroupedLongAgo != longAgo {
			t.Errorf("%s, UngroupedLongAgo is %t", when, !longAgo)
		}
	}
	stray := r.ok(send("q", "stray"))
	want(false, "while one is stored")
	r.ok(withHandle(fsm.OpDiscard, stray))
	want(true, "after its discard")
	r.ok(send("q", "plain"))
	r.ok(withLease(fsm.OpAck, r.wantNext("plain")))
	r.nowMs += 86_400_000 - 1
	r.ok(grouped("q", "doc", "x"))
	r.wantNext("x")
	want(false, "within a day of a delivery")
	r.nowMs++
	want(true, "a day after a delivery")
}

func TestAnUpgradeDoesNotMakeUngroupedMessagesLongAgo(t *testing.T) {
	r := newTrailRig(t, fsm.UngroupedTimes-1)
	r.create("unique", func(s *fsm.Settings) { s.Coalesce, s.DeadLetterQueue = fsm.Throttle, "dead" })
	r.ok(send("unique", "plain"))
	r.ok(withLease(fsm.OpAck, r.ok(recv("unique"))))
	before := r.stats("unique").UngroupedLongAgo
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	if after := r.stats("unique").UngroupedLongAgo; before || after {
		t.Errorf("UngroupedLongAgo is %t before the upgrade, and %t after it", before, after)
	}
}
