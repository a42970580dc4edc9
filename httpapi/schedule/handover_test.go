package schedule

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func (r *rig) get() *Schedule {
	r.t.Helper()
	s, err := r.store.Get(r.t.Context(), "s")
	must(r.t, err)
	return s
}

func TestADroppedTickStaysDropped(t *testing.T) {
	for elections := range 8 {
		r, d := newRig(t), every(3600)
		mayElect := func(step int) {
			if elections>>step&1 == 1 {
				r.elect()
			}
		}
		d.Missed = "skip"
		r.put("s", d)
		r.at(4000)
		if changed := r.get().ChangedAtMs; changed != start*1000 {
			t.Errorf("the drop counts as a change at %d", changed)
		}
		mayElect(0)
		r.writesNothing(func() { r.at(4100) })
		r.wantMetric("dropped", 1-elections&1)
		d.Missed = "all"
		r.put("s", d)
		if changed := r.get().ChangedAtMs; changed != r.nowMs() {
			t.Errorf("the change counts as one at %d", changed)
		}
		mayElect(1)
		r.at(4200)
		mayElect(2)
		r.at(7200, 7200)
	}
}

func TestADropInTheFutureSilencesNoLaterLeader(t *testing.T) {
	r, d := newRig(t), every(3600)
	d.Missed = "skip"
	r.put("s", d)
	r.at(40_000)
	r.elect()
	r.at(3600, 3600)
	r.at(3700)
	r.elect()
	r.at(39_600, 39_600)
}

// electWithOffset makes a node the leader whose rules give the schedule's zone another offset.
func (r *rig) electWithOffset(offset int64) *Schedule {
	r.elect()
	r.runner.load = func(d *fsm.DocumentInfo, index uint64) *Schedule {
		s := load(d, index)
		s.clock.zone = time.FixedZone("Nowhere", int(offset))
		return s
	}
	return r.runner.load(&r.Schedules(fsm.Query{Kind: fsm.QueryDocument, Name: r.get().id})[0], 0)
}

func TestOtherZoneRulesRepeatNoTick(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		r, hour, minute := newRig(t), 12+random.Int64N(6), random.Int64N(60)
		offset, drops := []int64{-7200, -3600, -1800, 900, 3600}[random.IntN(5)], random.IntN(2) == 0
		r.put("s", Definition{Timing: Timing{Cron: fmt.Sprintf("%d %d,%d * * *", minute, hour, hour+6), TimeZone: "UTC"}, Missed: "skip", Queue: "q"})
		first := hour*3600 + minute*60 - start%day
		if drops {
			r.at(first + 100)
		} else {
			r.at(first, first)
		}
		second := first + 6*3600 - offset
		if announced := r.electWithOffset(offset).NextTicks(start+r.elapsed, 1)[0] - start; announced != second {
			t.Fatalf("with the offset %d, the tick %d is announced instead of %d", offset, announced, second)
		}
		r.writesNothing(func() { r.at(max(r.elapsed, first-offset)) })
		r.at(second, second)
		r.electWithOffset(0)
		r.at(max(r.elapsed, second+offset))
		r.at(first+day, first+day)
	}
}

func TestATickFromGosOwnZoneRulesNeedsNoGuess(t *testing.T) {
	c, err := Timing{Cron: "0 */2 * * *", TimeZone: "UTC"}.compile()
	must(t, err)
	for _, offset := range []int{-3600, 3600} {
		if c.zone = time.FixedZone("UTC", offset); c.counterpart(start) != start-int64(offset) {
			t.Errorf("with the offset %d, the tick moves by %d", offset, c.counterpart(start)-start)
		}
	}
}
