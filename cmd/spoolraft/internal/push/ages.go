package push

import (
	"maps"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

const (
	maxAges = 100_000
	// A message that has not come back within forgetAfter has probably ended elsewhere.
	forgetAfter = 2 * time.Hour
)

// ages estimates how long failing messages have been due. A delivery gives only the time of its send, which
// is long ago for a reminder. A message therefore counts as due from the run in which it first fails here.
type ages struct {
	started time.Time // when the worker started
	outage  outage
	byID    map[string]sighting
	pruned  time.Time
}

type sighting struct{ due, last time.Time }

// outage is a series of failures without a pause. Nothing can have been held up before it began.
type outage struct{ began, latest time.Time }

func (o *outage) add(failure time.Time) {
	if failure.Sub(o.latest) > 2*maxDelay {
		o.began = failure
	}
	o.latest = failure
}

// of returns the age of a message that has just failed, in a run that began at runStart.
func (a *ages) of(d *client.Delivery, runStart time.Time) time.Duration {
	now := time.Now()
	a.prune()
	a.outage.add(now)
	sinceSend := max(now.Sub(d.CreatedAt), 0)
	s, known := a.byID[d.ID]
	if !known && len(a.byID) >= maxAges {
		return sinceSend
	}
	if !known {
		s.due = a.dueSince(d, runStart)
	}
	s.last = now
	a.byID[d.ID] = s
	return min(now.Sub(s.due), sinceSend)
}

// dueSince returns the time from which a message counts as due, when it first fails here.
func (a *ages) dueSince(d *client.Delivery, runStart time.Time) time.Time {
	failedBefore := d.Retries > 0 || d.Reason != ""
	workerIsNew := time.Since(a.started) < freeDenialsFor
	switch {
	case failedBefore && workerIsNew: // Short-lived workers must not keep a message young for ever.
		return d.CreatedAt
	case a.outage.began.After(runStart):
		return a.outage.began
	}
	return runStart
}

func (a *ages) forget(d *client.Delivery) { delete(a.byID, d.ID) }

func (a *ages) prune() {
	if a.byID == nil {
		a.byID = map[string]sighting{}
	}
	if time.Since(a.pruned) >= forgetAfter {
		a.pruned = time.Now()
		maps.DeleteFunc(a.byID, func(_ string, s sighting) bool { return time.Since(s.last) >= forgetAfter })
	}
}
