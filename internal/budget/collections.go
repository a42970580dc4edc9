package budget

import "time"

const (
	minPause  = 100 * time.Millisecond
	maxPause  = 10 * time.Second
	restTimes = 20 // a pause lasts at least this many times as long as the preceding collection took
)

// collectionPace spaces out the collections that are forced while memory is full. The zero value is ready for use.
type collectionPace struct {
	backoff time.Duration
	rest    time.Duration
}

// pause returns how long to wait before the next collection.
func (p *collectionPace) pause() time.Duration { return max(minPause, p.backoff, p.rest) }

// collected lengthens the pause after a collection that took the given time.
func (p *collectionPace) collected(took time.Duration) {
	p.backoff = min(2*max(p.backoff, minPause), maxPause)
	p.rest = restTimes * took
}

// hurry makes the pause as short as the cost of a collection allows.
func (p *collectionPace) hurry() { p.backoff = 0 }
