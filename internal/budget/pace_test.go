package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAKeyWithTooManyRequestsIsPaced(t *testing.T) {
	const crowdKey, otherKey, workTime = 1, 2, 50 * paceStep
	beginWait := func(r *holdingRequest) { r.hold.BeginWait(&r.woken) }
	endWork := func(r *holdingRequest) { r.hold.EndWork() }
	release := func(r *holdingRequest) { r.hold.Release() }
	keep := func(*holdingRequest) {}
	for name, c := range map[string]struct {
		requests      int
		first, later  func(*holdingRequest)
		paced         uint64
		least, atMost time.Duration
	}{
		"it has few requests":            {100, keep, keep, crowdKey, 0, 0},
		"its requests are long polls":    {300, beginWait, keep, crowdKey, 0, 0},
		"its requests need their client": {300, endWork, keep, crowdKey, paceStep, paceStep},
		"its requests end":               {300, keep, release, crowdKey, workTime, workTime + paceStep},
		"its requests begin to respond":  {300, keep, endWork, crowdKey, workTime, workTime + paceStep},
		"its requests last":              {300, keep, keep, crowdKey, maxPacePause, maxPacePause},
		"another key has the requests":   {300, keep, keep, otherKey, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := New(800_000, func() int64 { return 0 })
			other := begin(m, 0, 1000)
			other.hold.Claim(otherKey)
			other.hold.BeginWork()
			for range c.requests {
				r := begin(m, 0, 1000)
				r.hold.Claim(crowdKey)
				r.hold.BeginWork()
				c.first(r)
				time.AfterFunc(workTime, func() { c.later(r) })
			}
			begun := time.Now()
			m.Pace(c.paced)
			if paused := time.Since(begun); paused < c.least || paused > c.atMost {
				t.Errorf("%s: the pause took %v, want %v to %v", name, paused, c.least, c.atMost)
			}
		})
	}
}
