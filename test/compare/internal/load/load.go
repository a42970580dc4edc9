// Package load generates requests and measures them, in the same way for every system.
package load

import (
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Client performs one operation with a unique deduplication key, and waits for its result.
type Client func(key string, payload []byte) error

// Plan describes one measurement.
type Plan struct {
	Size     int           // the size of each payload, in bytes
	JSON     bool          // payloads are order events instead of random bytes
	Warmup   time.Duration // the initial period, which is not measured
	Duration time.Duration
	Limit    int // if not 0, the measurement ends early after this many operations

	// Rate is the number of operations per second in an open loop. In an open loop, latency is measured from
	// the time at which an operation was due, so a stall adds to the latency of every operation that it
	// delays. If Rate is 0, the loop is closed: each client starts its next operation when the previous one
	// ends.
	Rate float64

	delay time.Duration // how long after the start the first operation of an open loop is due
}

// Staggered returns the plan for the nth of several open loops whose operations should not be due at the same moments.
func (p Plan) Staggered(n, loops int) Plan {
	p.delay = time.Duration(float64(n) / float64(loops) / p.Rate * float64(time.Second))
	return p
}

// Result holds the throughput and latency of the operations that succeeded, and the number of operations
// that failed.
type Result struct {
	Succeeded int           // includes the operations of the warm-up
	Duration  time.Duration // the measured time, which is less than planned if the run ended early
	PerSecond float64
	Slowest   float64 // in a closed loop, the operations of the slowest whole second, divided by PerSecond
	P50, P99  time.Duration
	Failures  int
	Failure   error // the error of the first failed operation
}

// pauseAfterFailure keeps a failing client from spinning.
const pauseAfterFailure = 10 * time.Millisecond

// Run measures until the plan is complete or ctx ends.
func Run(ctx context.Context, plan Plan, clients []Client) Result {
	r := &run{Plan: plan, prefix: rand.Text()[:8], payload: plan.payloads(), start: time.Now()}
	r.from = r.start.Add(plan.Warmup)
	r.until = r.from.Add(plan.Duration)
	samples := make([][]sample, len(clients))
	var wg sync.WaitGroup
	for i, client := range clients {
		wg.Go(func() { samples[i] = r.drive(ctx, client) })
	}
	wg.Wait()
	return r.summarize(slices.Concat(samples...))
}

type run struct {
	Plan
	prefix      string
	payload     func(n int) []byte
	start, from time.Time
	next        atomic.Int64 // the number of the next operation

	mu       sync.Mutex
	until    time.Time // the end of the measurement; endEarly may change it
	failures int
	failure  error // the first
}

type sample struct {
	at      time.Time // the operation's due time in an open loop, or its end time in a closed loop
	latency time.Duration
}

func (r *run) drive(ctx context.Context, client Client) (samples []sample) {
	for {
		n, due := r.next.Add(1)-1, time.Now()
		if r.Rate > 0 {
			due = r.start.Add(r.delay + time.Duration(float64(n)/r.Rate*float64(time.Second)))
		}
		if due.After(r.from.Add(r.Duration)) {
			return samples
		}
		time.Sleep(time.Until(due))
		if ctx.Err() != nil || r.Limit > 0 && n >= int64(r.Limit) {
			r.endEarly()
			return samples
		}
		if err := client(r.prefix+strconv.FormatInt(n, 10), r.payload(int(n))); err != nil {
			r.fail(err)
			time.Sleep(pauseAfterFailure)
			continue
		}
		s := sample{at: time.Now()}
		if s.latency = s.at.Sub(due); r.Rate > 0 {
			s.at = due
		}
		samples = append(samples, s)
	}
}

func (r *run) endEarly() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := time.Now(); now.Before(r.until) {
		r.until = now
	}
}

func (r *run) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures++
	if r.failure == nil {
		r.failure = err
	}
}

func (r *run) summarize(samples []sample) Result {
	measured := max(r.until.Sub(r.from), 0)
	seconds := make([]int, measured/time.Second+1) // the last one is incomplete
	var latencies []time.Duration
	for _, s := range samples {
		if !s.at.Before(r.from) && s.at.Before(r.until) {
			latencies = append(latencies, s.latency)
			seconds[s.at.Sub(r.from)/time.Second]++
		}
	}
	result := Summary(latencies, measured)
	result.Succeeded = len(samples)
	result.Failures = r.failures
	result.Failure = r.failure
	if whole := seconds[:len(seconds)-1]; len(latencies) > 0 && len(whole) > 0 && r.Rate == 0 {
		result.Slowest = float64(slices.Min(whole)) / result.PerSecond
	}
	return result
}

// Summary returns the rate and the percentiles of the operations in a measured time. It sorts their latencies.
func Summary(latencies []time.Duration, measured time.Duration) Result {
	n := len(latencies)
	if n == 0 {
		return Result{}
	}
	slices.Sort(latencies)
	return Result{Duration: measured, PerSecond: float64(n) / measured.Seconds(), P50: latencies[(n-1)/2], P99: latencies[(n-1)*99/100]}
}
