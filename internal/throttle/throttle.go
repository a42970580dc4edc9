// Package throttle limits the log lines about an event that can recur at any rate.
package throttle

import (
	"sync/atomic"
	"time"
)

// Log throttles one kind of log line. Its zero value is ready for concurrent use, and it never blocks.
type Log struct{ last atomic.Pointer[time.Time] }

// Allow reports whether the caller may log now, which it may once per interval.
func (l *Log) Allow(interval time.Duration) bool {
	last := l.last.Load()
	return (last == nil || time.Since(*last) >= interval) && l.last.CompareAndSwap(last, new(time.Now()))
}
