package health

import "time"

const (
	firstRest   = time.Minute
	longestRest = 32 * time.Minute
	// retriesPerRest sets the pause after a failed attempt, which has held up writes for some seconds.
	retriesPerRest = 20
)

// Backoff remembers a node's attempts to give way, so that leadership does not keep circling if the trouble
// follows it. The zero value means that there was none.
type Backoff struct {
	last time.Time
	term uint64
	rest time.Duration
}

// After returns the backoff after one more attempt. The rest doubles, unless the previous one ended long ago.
func (b Backoff) After(now time.Time, term uint64) Backoff {
	if now.Sub(b.last) > 2*longestRest {
		return Backoff{now, term, firstRest}
	}
	return Backoff{now, term, min(2*b.rest, longestRest)}
}

// Allows reports whether the leader of a term may try to give way.
func (b Backoff) Allows(now time.Time, term uint64) bool {
	failed := term == b.term
	return !failed || now.Sub(b.last) >= b.rest/retriesPerRest
}

// Resting returns the value of [Report.Resting].
func (b Backoff) Resting(now time.Time) bool { return now.Sub(b.last) < b.rest }
