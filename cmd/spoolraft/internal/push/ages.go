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
	pruned  time.Time
	latest  time.Time // the latest failure
	resumed time.Time // the latest failure that followed a pause, in which nothing can have been held up
	byID    map[string]sighting
}

type sighting struct{ due, last time.Time }

// of returns the age of a message that has just failed, in a run that began at runStart.
func (a *ages) of(d *client.Delivery, runStart time.Time) time.Duration {
	a.prune()
	if time.Since(a.latest) > 2*maxDelay {
		a.resumed = time.Now()
	}
	a.latest = time.Now()
	sinceSend := max(time.Since(d.CreatedAt), 0)
	s, known := a.byID[d.ID]
	// Short-lived workers must not keep a message young for ever.
	mayBeInherited := (d.Retries > 0 || d.Reason != "") && time.Since(a.started) < freeDenialsFor
	switch {
	case known:
	case len(a.byID) >= maxAges:
		return sinceSend
	case mayBeInherited:
		s.due = d.CreatedAt
	case a.resumed.After(runStart):
		s.due = a.resumed
	default:
		s.due = runStart
	}
	a.byID[d.ID] = sighting{s.due, time.Now()}
	return min(time.Since(s.due), sinceSend)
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
