package health

import (
	"sync"
	"time"
)

// Preparation follows what a node's leaders report about serving. An elected node serves only once it has applied
// its log, which can take long after a restart. The zero value is ready to use.
type Preparation struct {
	mu     sync.Mutex
	served bool      // whether any leader has been seen to serve
	since  time.Time // when the leaders' reports began to say that they do not serve, or zero
}

// Observe records a report of the current leader. A change of leader does not restart the time, so a series of
// leaders that never serve is like one.
func (p *Preparation) Observe(now time.Time, serves bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case serves:
		p.served = true
		p.since = time.Time{}
	case p.since.IsZero():
		p.since = now
	}
}

// EverEnded reports whether any leader has been seen to serve.
func (p *Preparation) EverEnded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.served
}

// Overdue reports whether no leader has served for longer than a new one ordinarily needs. The parameter step is the
// cluster's [StepTime].
func (p *Preparation) Overdue(now time.Time, step time.Duration) bool {
	const steps = 4 // A new leader commits two entries, and stores each before its followers do.
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.since.IsZero() && now.Sub(p.since) > Patience+steps*step
}
