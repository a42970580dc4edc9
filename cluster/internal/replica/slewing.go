package replica

import (
	"sync"
	"time"
)

// slewMarginMs is how far log time may be ahead of the clock and simply wait for it. It also bounds how far
// two nodes' slewed times differ after an entry, and so how far a new leader can move log time.
const slewMarginMs = 1000

// slewing keeps log time moving after the clocks were set back. Log time cannot follow them, and would stand
// still until they had caught up. It advances at half the speed of the monotonic clock instead.
type slewing struct {
	mu        sync.Mutex
	appliedMs int64     // the state machine's time
	slewed    time.Time // the slewed time when the last entry was applied
	at        time.Time // that moment, by the monotonic clock
}

// note records the state machine's time after an entry. It keeps what the slewed time has gained since the
// entry was stamped. Otherwise log time would hardly move while entries are always in flight.
func (s *slewing) note(appliedMs int64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	applied := time.UnixMilli(appliedMs)
	gained := min(max(s.slewedAt(now).Sub(applied), 0), slewMarginMs*time.Millisecond)
	s.appliedMs, s.slewed, s.at = appliedMs, applied.Add(gained), now
}

func (s *slewing) slewedAt(now time.Time) time.Time { return s.slewed.Add(now.Sub(s.at) / 2) }

// logTimeMs returns log time, given the time on which the clocks agree.
func (s *slewing) logTimeMs(clockMs int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if setBack := s.appliedMs-clockMs > slewMarginMs; !setBack {
		return clockMs
	}
	return s.slewedAt(time.Now()).UnixMilli()
}

// Slewed returns log time, given the time on which the clocks agree. The two differ only after the clocks
// were set back. Then they meet within twice their difference.
func (r *Replica) Slewed(clockMs int64) int64 { return r.slewing.logTimeMs(clockMs) }
