package lifecycle

import (
	"sync/atomic"
	"time"
)

// LogRepeatInterval is the shortest time between log lines about an event that can recur at any
// rate.
const LogRepeatInterval = time.Minute

// LogLimiter allows one log line per LogRepeatInterval.
type LogLimiter struct{ last atomic.Int64 } // the time of the last line, in Unix nanoseconds

// Allow reports whether the caller may log now.
func (l *LogLimiter) Allow() bool {
	last, now := l.last.Load(), time.Now().UnixNano()
	return now-last > int64(LogRepeatInterval) && l.last.CompareAndSwap(last, now)
}
