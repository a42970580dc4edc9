package fsm

import (
	"math"
	"time"
)

// allowance evaluates the queue's rate limit with the generic cell rate algorithm (GCRA), a token bucket
// that needs no timer. q.rateMicros is the time at which the bucket is full again. The result nextMicros
// is the value that q.rateMicros must take after a delivery at nowMs. The result waitMicros is the wait
// until a token is available.
func (q *queue) allowance(nowMs int64) (nextMicros, waitMicros int64) {
	limit := q.settings.RecvRateLimit
	if limit.Burst == 0 {
		return 0, 0
	}
	nowMicros := nowMs * int64(time.Millisecond/time.Microsecond)
	nextMicros = max(q.rateMicros, nowMicros) + int64(limit.IntervalMicros)
	return nextMicros, max(0, nextMicros-nowMicros-int64(limit.IntervalMicros*limit.Burst))
}

// tokens returns how many deliveries the rate limit allows at nowMs.
func (q *queue) tokens(nowMs int64) int {
	limit := q.settings.RecvRateLimit
	if limit.Burst == 0 {
		return math.MaxInt
	}
	spentMicros := uint64(max(0, q.rateMicros-nowMs*1000))
	return int(limit.Burst) - int((spentMicros+limit.IntervalMicros-1)/limit.IntervalMicros)
}

func wholeMs(micros int64) int64 { return (micros + 999) / 1000 }
