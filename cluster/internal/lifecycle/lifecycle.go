package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// ErrClosing is the error of work that ends because the node is shutting down.
var ErrClosing = errors.New("this node is shutting down")

// Lifecycle tracks a node's requests and goroutines, and records the error that stops it.
type Lifecycle struct {
	log      *slog.Logger
	requests Requests
	tasks    Tasks

	// starting is held while Raft starts, and guards ended. It is a channel because a start waits for the disk, and
	// virtual time stands still while a goroutine waits for a mutex.
	starting chan struct{}
	ended    bool // whether End was called, after which Raft must not start

	suspendRaft func()
	hasFailed   atomic.Bool
	failed      chan error // holds the first fatal error
}

// New returns the lifecycle of a node that is starting. suspendRaft must stop all Raft traffic.
func New(log *slog.Logger, suspendRaft func()) *Lifecycle {
	return &Lifecycle{
		log: log, suspendRaft: suspendRaft, failed: make(chan error, 1), starting: make(chan struct{}, 1),
		requests: Requests{closing: make(chan struct{}), drained: make(chan struct{})},
		tasks:    Tasks{stop: make(chan struct{})},
	}
}

// Requests returns the gate that every request must pass.
func (l *Lifecycle) Requests() *Requests { return &l.requests }

// Tasks returns the group of the node's goroutines.
func (l *Lifecycle) Tasks() *Tasks { return &l.tasks }

// Failed yields the first fatal error.
func (l *Lifecycle) Failed() <-chan error { return l.failed }

// HasFailed reports whether a fatal error has halted the node.
func (l *Lifecycle) HasFailed() bool { return l.hasFailed.Load() }

// UnlessEnded calls start and returns its error. If [Lifecycle.End] has been called, it returns
// [ErrClosing] without calling start. The node starts Raft this way, so that Raft cannot start after a
// shutdown has begun.
func (l *Lifecycle) UnlessEnded(start func() error) error {
	l.starting <- struct{}{}
	defer func() { <-l.starting }()
	if l.ended {
		return ErrClosing
	}
	return start()
}

// End waits for a call of [Lifecycle.UnlessEnded] that is in progress, and makes all later calls fail.
func (l *Lifecycle) End() {
	l.starting <- struct{}{}
	defer func() { <-l.starting }()
	l.ended = true
}

// Fail logs a fatal error and halts the node.
func (l *Lifecycle) Fail(err error) {
	if l.Halt(err) {
		l.log.Error("this node has failed", "error", err)
	}
}

// Halt stops all requests and Raft traffic until the node is shut down. It reports whether
// err is the first fatal error.
func (l *Lifecycle) Halt(err error) (first bool) {
	l.hasFailed.Store(true)
	l.requests.Close()
	l.suspendRaft()
	select {
	case l.failed <- err:
		return true
	default:
		return false
	}
}

// Requests is a gate that admits requests and counts those in progress, so that a shutdown can drain them.
type Requests struct {
	mu      sync.Mutex
	active  int
	closed  bool
	closing chan struct{}
	drained chan struct{}
}

// Enter admits a request and reports true, unless g has been closed to new requests. An admitted request
// must call Exit.
func (g *Requests) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.active++
	}
	return !g.closed
}

// Exit ends a request that Enter admitted.
func (g *Requests) Exit() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.active--
	if g.closed && g.active == 0 {
		close(g.drained)
	}
}

// Close rejects all later requests.
func (g *Requests) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return
	}
	g.closed = true
	close(g.closing)
	if g.active == 0 {
		close(g.drained)
	}
}

// Closing returns a channel that is closed once g stops admitting requests.
func (g *Requests) Closing() <-chan struct{} { return g.closing }

// Drained returns a channel that is closed when the gate is closed and its last request has ended.
func (g *Requests) Drained() <-chan struct{} { return g.drained }

// Tasks runs the goroutines that a shutdown must wait for.
type Tasks struct {
	stop chan struct{}

	mu      sync.Mutex
	stopped bool
	running sync.WaitGroup
}

// Go runs f in a goroutine. After Cancel it does nothing and reports false.
func (g *Tasks) Go(f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.stopped {
		g.running.Go(f)
	}
	return !g.stopped
}

// Cancel asks all tasks to return.
func (g *Tasks) Cancel() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	close(g.stop)
}

// Stopping returns a channel that is closed when all tasks must return.
func (g *Tasks) Stopping() <-chan struct{} { return g.stop }

// Wait blocks until all tasks have returned.
func (g *Tasks) Wait() { g.running.Wait() }

// Every calls f at each interval until stop is closed.
func Every(interval time.Duration, stop <-chan struct{}, f func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			f()
		case <-stop:
			return
		}
	}
}

// AwaitStop runs f, which stops a part of the node. If ctx ends first, AwaitStop returns an error without
// waiting for f, so that a stalled disk cannot keep the process alive.
func AwaitStop(ctx context.Context, what string, f func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return errors.New(what + " did not stop in time")
	}
}
