package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func moment(elapsed int64) time.Time { return time.Unix(start+elapsed, 0).UTC() }

// ticksAt says, without the package's own search, whether an interval has a tick.
func ticksAt(d Definition, elapsed int64) bool {
	at := moment(elapsed)
	if !d.EndAt.IsZero() && !at.Before(d.EndAt) {
		return false
	}
	if d.StartAt.IsZero() {
		return at.Unix()%int64(d.EverySeconds) == 0
	}
	return !at.Before(d.StartAt) && (at.Unix()-d.StartAt.Unix())%int64(d.EverySeconds) == 0
}

func TestEveryDueTickIsSentOrCounted(t *testing.T) {
	for seed := range uint64(300) {
		r, random := newRig(t), rand.New(rand.NewPCG(seed, 0))
		keepsAll := seed%3 == 0
		var d Definition
		var exists, paused, queueMissing, endWasBackdated bool
		var due []int64
		dropped := 0
		elect := func() {
			dropped += r.total("dropped")
			r.elect()
		}
		toggleQueue := func() {
			r.ok(fsm.Command{Op: map[bool]fsm.Op{true: fsm.OpCreateQueue, false: fsm.OpDeleteQueue}[queueMissing], Queue: "q"})
			queueMissing = !queueMissing
		}
		for range 40 {
			for range []int{0, 1, 7, 50, 200}[random.IntN(5)] {
				r.elapsed++
				if exists && !paused && ticksAt(d, r.elapsed) {
					due = append(due, r.elapsed)
				}
			}
			switch step := random.IntN(9); {
			case step < 2 || !exists:
				d = every(uint32(10 + random.IntN(3)*7))
				d.Missed = []Missed{"all", "latest", "skip"}[random.IntN(3)]
				if keepsAll {
					d.Missed = "all"
				}
				if random.IntN(3) == 0 {
					d.StartAt = moment(r.elapsed + []int64{-1000, 1, 90}[random.IntN(3)])
				}
				if random.IntN(3) == 0 {
					d.EndAt = moment(r.elapsed + random.Int64N(300) - 50)
					endWasBackdated = endWasBackdated || !d.EndAt.After(moment(r.elapsed))
				}
				r.put("s", d)
				exists = true
			case step == 2:
				d.Payload = fmt.Append(nil, r.elapsed)
				r.put("s", d)
			case step == 3:
				paused = !paused
				r.pause(paused)
			case step == 4 && !keepsAll:
				must(t, r.store.Delete(t.Context(), "s"))
				exists = false
				paused = false
			case step == 5:
				toggleQueue()
			case step == 6:
				r.work()
				elect()
			default:
				r.work()
			}
		}
		if queueMissing {
			toggleQueue()
		}
		if paused {
			r.pause(false)
		}
		r.elapsed++ // A blocked schedule is checked again in the next second.
		if exists && ticksAt(d, r.elapsed) {
			due = append(due, r.elapsed)
		}
		r.work()
		elect()
		for i, tick := range r.stored {
			if !slices.Contains(due, tick) || i > 0 && tick <= r.stored[i-1] {
				t.Fatalf("seed %d: the tick %d was not due, or is out of order", seed, tick)
			}
		}
		mayDrop := !keepsAll || endWasBackdated
		if len(r.stored)+dropped != len(due) || dropped > 0 && !mayDrop {
			t.Fatalf("seed %d: of %d due ticks, %d were sent and %d dropped", seed, len(due), len(r.stored), dropped)
		}
	}
}

func TestAnIntervalCountsFromItsStartUntilItsEnd(t *testing.T) {
	r, d := newRig(t), every(100)
	d.StartAt = moment(207)
	d.EndAt = moment(507)
	r.put("s", d)
	if got := r.get().NextTicks(start, 5); !slices.Equal(got, []int64{start + 207, start + 307, start + 407}) {
		t.Errorf("the ticks %v are announced", got)
	}
	r.at(206)
	r.at(207, 207)
	r.at(310, 307)
	r.elapsed = 1000
	if r.get().Ended() {
		t.Error("the schedule has ended before its last tick")
	}
	r.at(1000, 407)
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	if s := r.get(); !s.Ended() || s.Blocked(t.Context(), r, start+1000) != "" {
		t.Error("the schedule has not ended")
	}
}

func TestOnlyARecentStartTicksAtOnce(t *testing.T) {
	for late, want := range map[int64][]int64{0: {0}, 60: {0}, 61: nil} {
		r, d := newRig(t), every(1000)
		d.StartAt = moment(0)
		r.elapsed = late
		r.put("s", d)
		r.at(late, want...)
		r.at(1000, 1000)
	}
}

func TestANewStartTicksLikeThatOfANewSchedule(t *testing.T) {
	r, d := newRig(t), every(1000)
	d.StartAt = moment(0)
	r.put("s", d)
	r.at(0, 0)
	r.elapsed = 330
	d.StartAt = moment(300)
	r.put("s", d)
	r.at(330, 300)
	r.put("s", d) // a retry
	r.at(1299)
	r.at(1300, 1300)
}

func TestABackdatedEndDropsTheTicksThatItExcludes(t *testing.T) {
	r, d := newRig(t), every(10)
	r.put("s", d)
	r.elapsed = 45
	d.EndAt = moment(30)
	r.put("s", d)
	r.at(45, 10, 20)
	if dropped := r.get().DroppedCount; dropped != 2 {
		t.Errorf("%d ticks count as dropped", dropped)
	}
}

func TestCorrectingTheZoneOfANewScheduleIsLikeCreatingItThere(t *testing.T) {
	zones := []string{"UTC", "America/New_York", "Asia/Tokyo", "America/Los_Angeles"}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 2))
		corrected, direct := newRig(t), newRig(t)
		corrected.elapsed = 1800 + 3600*random.Int64N(24)
		direct.elapsed = corrected.elapsed
		d := Definition{Timing: Timing{Cron: fmt.Sprintf("0 %d * * *", random.IntN(24))}, Missed: "all", Queue: "q"}
		for range 3 {
			d.TimeZone = zones[random.IntN(len(zones))]
			corrected.put("s", d)
			corrected.elapsed++
		}
		direct.put("s", d)
		for _, r := range []*rig{corrected, direct} {
			r.elapsed += 2 * day
			r.work()
		}
		if len(direct.stored) != 2 || !slices.Equal(corrected.stored, direct.stored) {
			t.Fatalf("seed %d: the ticks are %v, want %v", seed, corrected.stored, direct.stored)
		}
	}
}

func TestAChangeOfZoneNeitherRepeatsNorSkipsADay(t *testing.T) {
	const days = 6
	offsets := map[string]int64{"UTC": 0, "Europe/Berlin": 1, "America/New_York": -5, "Asia/Tokyo": 9, "America/Los_Angeles": -8}
	zones := []string{"UTC", "Europe/Berlin", "America/New_York", "Asia/Tokyo", "America/Los_Angeles"}
	for seed := range uint64(100) {
		r, random := newRig(t), rand.New(rand.NewPCG(seed, 1))
		d := Definition{Timing: Timing{Cron: fmt.Sprintf("0 %d * * *", random.IntN(24)), TimeZone: "UTC"}, Missed: "all", Queue: "q"}
		r.put("s", d)
		var dates []int64
		for r.elapsed = 1800; r.elapsed < days*86400; r.elapsed += 3600 {
			r.runAndDate(offsets[d.TimeZone], &dates)
			if random.IntN(12) == 0 {
				d.TimeZone = zones[random.IntN(len(zones))]
				r.put("s", d)
				r.runAndDate(offsets[d.TimeZone], &dates)
			}
		}
		if len(dates) < days-1 || !slices.Equal(dates, series(dates[0], dates[len(dates)-1], 1)) {
			t.Fatalf("seed %d: the schedule ran on the days %v", seed, dates)
		}
	}
}

// runAndDate lets the runner work, and appends the local day of each tick that it stores.
func (r *rig) runAndDate(offsetHours int64, dates *[]int64) {
	r.work()
	for _, tick := range r.stored {
		*dates = append(*dates, (start+tick+offsetHours*3600)/86400)
	}
	r.stored = nil
}
