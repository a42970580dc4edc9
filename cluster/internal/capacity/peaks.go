package capacity

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// peakTime covers a node's next measurement after a peak, its ping and the leader's next update.
const peakTime = 2 * time.Second

// peakFilter keeps a burst of requests from using up the margin of the memory. Stored data still uses it up at once. The
// zero value is ready for use.
type peakFilter struct {
	stored atomic.Int64 // the bytes that all applied commands have added

	mu     sync.Mutex
	recent []marginSample
}

type marginSample struct {
	at      time.Time
	ceiling int64 // the value of [peakFilter.stored] at which the margin would be used up
}

// filter takes a measurement, and returns the best one of the last [peakTime], less what has been stored since.
func (f *peakFilter) filter(m margin, now time.Time) margin {
	f.mu.Lock()
	defer f.mu.Unlock()
	stored := f.stored.Load()
	f.recent = slices.DeleteFunc(f.recent, func(s marginSample) bool { return now.Sub(s.at) >= peakTime })
	left := m.left
	for _, s := range f.recent {
		left = max(left, s.ceiling-stored)
	}
	f.recent = append(f.recent, marginSample{now, stored + m.left})
	return newMargin(m.size, left)
}
