package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

const (
	channelName = "jepsen"
	// channelTimeout limits how long the channel may take to process one request. It also determines how long a
	// retry is blocked if a node dies while it processes the request: the request's deduplication key stays
	// locked by that node until ten seconds after this timeout.
	channelTimeout = time.Second
)

// channel is the workload that tests the server's channel feature, a pipeline that processes a request
// once per deduplication key. The workload configures one such pipeline, which passes each request (a
// delivery) to an HTTP backend. The workload retries each delivery at other nodes until a response
// confirms it.
type channel struct {
	mu    sync.Mutex
	steps *stepServer // nil until the channel is configured
	open  []*delivery
}

// delivery is one request that the workload sends to the channel. It holds the request's deduplication key
// and the state of its retries.
type delivery struct {
	key      string
	attempts int
	last     string // the node that received the last attempt
}

// Queues implements Workload.
func (*channel) Queues() []Queue { return nil }

// configure creates the channel on first use. It returns false if the channel could not be
// created before the run ended.
func (w *channel) configure(ctx context.Context, s *Session) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.steps != nil {
		return true
	}
	steps, err := newStepServer(s.API.Rec, s.Seed)
	if err != nil {
		return false
	}
	config := fmt.Sprintf(`{"deduplication": {"header": %q, "window_secs": 86400, "on_backend_error": "deny"}, "steps": [{"http": {"url": %q}}], "timeout_ms": %d}`,
		client.KeyHeader, steps.url, channelTimeout.Milliseconds())
	for {
		o := s.API.PutChannel(requestContext(), s.anywhere(), s.Client, channelName, config)
		if o.Outcome == history.OK {
			w.steps = steps
			return true
		}
		if !backOff(ctx, o) {
			steps.http.Close()
			return false
		}
	}
}

// Unit implements Workload.
func (w *channel) Unit(ctx context.Context, s *Session) {
	if !w.configure(ctx, s) {
		return
	}
	d := &delivery{key: s.name("pay")}
	if !d.confirm(ctx, s) {
		w.mu.Lock()
		w.open = append(w.open, d)
		w.mu.Unlock()
		return
	}
	if s.Dice.Chance(0.2) { // Repeat the delivery, like a client that missed the response.
		d.confirm(ctx, s)
	}
}

// confirm repeats the delivery until the channel reports success, or reports a duplicate, which means that
// an earlier attempt succeeded. It returns false if ctx ends first.
func (d *delivery) confirm(ctx context.Context, s *Session) bool {
	for ctx.Err() == nil {
		target := s.elsewhere(d.last)
		d.last = target.Node
		d.attempts++
		o := s.API.Deliver(requestContext(), target, s.Client, channelName, d.key, fmt.Sprintf("%s#%d", d.key, d.attempts))
		if o.Outcome == history.OK || o.ErrorKind == "duplicate" {
			return true
		}
		if !backOff(ctx, o) {
			return false
		}
	}
	return false
}

// Finish implements Workload.
func (w *channel) Finish(ctx context.Context, s *Session) {
	if !w.configure(ctx, s) {
		return
	}
	var busy sync.WaitGroup
	for i, d := range w.open {
		f := s.fork(i)
		busy.Go(func() { d.confirm(ctx, f) })
	}
	busy.Wait()
	w.steps.http.Close()
}
