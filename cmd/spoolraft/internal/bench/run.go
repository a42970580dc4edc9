package bench

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

// run is the state of one benchmark run.
type run struct {
	config   *Config
	ctx      context.Context // canceling it aborts all requests
	nodes    []string        // the spool's URL at each node
	seed     uint64          // distinguishes this run's keys and messages from those of other runs
	recorder *recorder

	start   time.Time // when the warm-up starts
	from    time.Time // when the measurement starts
	until   time.Time // when the last operation may be scheduled
	missed  atomic.Int64
	sending sync.WaitGroup // the sending clients

	sent, received atomic.Int64 // message counts in ModeWait
}

// Run runs a benchmark. If ctx ends early, Run returns what it has measured so far.
func Run(ctx context.Context, config Config) (*Result, error) {
	if err := config.Check(); err != nil {
		return nil, err
	}
	if config.dial == nil {
		config.dial = dialTCP
	}
	r := &run{config: &config, seed: rand.Uint64(), start: time.Now()}
	for _, text := range config.Nodes {
		n, err := spoolURL(text, config.Spool)
		if err != nil {
			return nil, err
		}
		r.nodes = append(r.nodes, n)
	}
	r.from = r.start.Add(config.Warmup)
	r.until = r.from.Add(config.Duration)
	r.recorder = newRecorder(r.seriesCount(), r.from)
	calls, endCalls := context.WithCancel(ctx)
	defer endCalls()
	r.ctx = calls

	watch := newWatch(r)
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.generate(endCalls)
	}()
	watch.until(done)
	return watch.result(), nil
}

func (r *run) seriesCount() int {
	n := len(series[r.config.Mode])
	if r.hasUncorrected() {
		n++
	}
	return n
}

// hasUncorrected reports whether the run has an extra latency series that is not corrected for coordinated
// omission. That series measures each operation from its actual start instead of its scheduled start.
func (r *run) hasUncorrected() bool { return r.config.RatePerSecond > 0 && r.config.Mode != ModeWait }

// generate runs the clients and waits for them to finish.
func (r *run) generate(endCalls context.CancelFunc) {
	senders, receivers := r.config.Clients, 0
	if r.config.Mode == ModeWait {
		senders, receivers = min(waitSenders, r.config.Clients), r.config.Clients
	}
	var all sync.WaitGroup
	for i := range receivers {
		c := r.newClient(i)
		all.Go(func() {
			defer c.close()
			c.receive()
		})
	}
	for i := range senders {
		c := r.newClient(i)
		r.sending.Go(func() {
			defer c.close()
			c.loop(i, senders)
		})
	}
	r.sending.Wait()
	if receivers > 0 {
		r.awaitReceived()
	}
	endCalls()
	all.Wait()
}

// grace is how long outstanding operations may take after the end of the run.
const grace = 10 * time.Second

// awaitReceived waits up to the grace period for the receivers to get every sent message.
func (r *run) awaitReceived() {
	for end := r.until.Add(grace); r.received.Load() < r.sent.Load() && time.Now().Before(end) && r.ctx.Err() == nil; {
		sleep.For(r.ctx, 10*time.Millisecond)
	}
	r.missed.Add(r.sent.Load() - r.received.Load())
}

// loop performs operations until the benchmark ends. Without a target rate (a closed loop), it performs
// them back to back. With a target rate (an open loop), it starts each one at its scheduled time. The
// clients take the scheduled operations in rotation, and turn is this client's position in that rotation.
func (c *client) loop(turn, clients int) {
	do := operations[c.run.config.Mode]
	if c.run.config.RatePerSecond == 0 {
		for now := time.Now(); now.Before(c.run.until) && !c.run.stopped(); now = time.Now() {
			do(c, now)
		}
		return
	}
	interval := float64(time.Second) / c.run.config.RatePerSecond
	for n := turn; ; n += clients {
		due := c.run.start.Add(time.Duration(float64(n) * interval))
		if !due.Before(c.run.until) || c.run.stopped() {
			return
		}
		if ahead := time.Until(due); ahead > 0 {
			sleep.For(c.run.ctx, ahead)
		} else if time.Since(c.run.until) > grace {
			c.run.missed.Add(1)
			continue
		}
		begun := time.Now()
		do(c, due)
		if c.run.hasUncorrected() && c.ctx.Err() == nil {
			c.shard.latency(len(series[c.run.config.Mode]), due, time.Since(begun))
		}
	}
}

// stopped reports whether the run is ending early.
func (r *run) stopped() bool {
	select {
	case <-r.config.Stop:
		return true
	default:
		return r.ctx.Err() != nil
	}
}
