package faulttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"
)

// restartPause is the least time between two starts of a consumer that exits by itself.
const restartPause = time.Second

// These errors end a case because of what the consumer did.
var (
	errStalled = errors.New("the consumer made no progress")
	errExited  = errors.New("the consumer exited")
)

// instance is a process of the consumer, with its gateway.
type instance struct {
	*process
	*gateway
	started  time.Time
	stopping bool   // whether the test has asked it to exit
	crash    func() // kills its processes, at most once
}

// supervisor keeps the consumer's processes running during a case, and hands their events to the case. Only
// the case's goroutine uses it.
type supervisor struct {
	*Consumer
	instances      [2]*instance
	events         chan *event
	stdout, stderr io.Writer             // of all processes
	restarts       func(exit error) bool // whether a process that exits by itself is started again

	exit      error  // of the last process that exited by itself
	complaint string // of that process
}

// start starts a process, in place of the one with that number.
func (s *supervisor) start(ctx context.Context, number int) error {
	s.kill(number)
	g, err := openGateway(ctx, s.endpoints, s.queue, s.events)
	if err != nil {
		return err
	}
	env := append(g.environment(g.API[0], s.queue, ""), processVariable(number))
	p, err := command{argv: s.Command, env: env, stdout: s.stdout, stderr: s.stderr}.start()
	if err != nil {
		g.close()
		return fmt.Errorf("the consumer could not be started: %w", err)
	}
	s.instances[number] = &instance{process: p, gateway: g, started: time.Now(), crash: sync.OnceFunc(p.kill)}
	return nil
}

// kill kills a process, and drops its requests.
func (s *supervisor) kill(number int) {
	if in := s.instances[number]; in != nil {
		in.crash()
		in.close()
		s.instances[number] = nil
	}
}

func (s *supervisor) killAll() {
	for number := range s.instances {
		s.kill(number)
	}
}

// restartExited acts on the processes that have exited by themselves.
func (s *supervisor) restartExited(ctx context.Context) error {
	for number, in := range s.instances {
		if in == nil || in.stopping || !isClosed(in.exited) || time.Since(in.started) < restartPause {
			continue
		}
		s.kill(number)
		s.exit, s.complaint = in.err, in.complaint()
		if !s.restarts(s.exit) {
			return errExited
		}
		if err := s.start(ctx, number); err != nil {
			return err
		}
	}
	return nil
}

// next returns the next event of a running process, or nil if there is none within the limit.
func (s *supervisor) next(ctx context.Context, limit time.Duration) (*event, error) {
	// Timers are too coarse for a handler that takes a millisecond, so the end of a short wait is spent polling.
	var polling time.Duration
	if limit < watchPause {
		polling = 2 * time.Millisecond
	}
	for until := time.Now().Add(limit); time.Now().Before(until); {
		if err := s.restartExited(ctx); err != nil {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case e := <-s.events:
			if e.from.open.Err() == nil {
				return e, nil
			}
		case <-time.After(min(time.Until(until)-polling, settlePause)):
			runtime.Gosched()
		}
	}
	return nil, nil
}

// catch passes events on until one of the given kind occurs, which it returns. It returns nil after the limit.
func (s *supervisor) catch(ctx context.Context, kind eventKind, limit time.Duration) (*event, error) {
	for until := time.Now().Add(limit); ; {
		e, err := s.next(ctx, time.Until(until))
		if e == nil || e.kind == kind {
			return e, err
		}
		e.pass()
	}
}

// passUntil passes all events on until done reports true, or the limit is reached.
func (s *supervisor) passUntil(ctx context.Context, limit time.Duration, done func() bool) error {
	for until := time.Now().Add(limit); time.Now().Before(until) && !done(); {
		e, err := s.next(ctx, watchPause)
		if err != nil {
			return err
		}
		if e != nil {
			e.pass()
		}
	}
	return nil
}

func (s *supervisor) passFor(ctx context.Context, d time.Duration) error {
	return s.passUntil(ctx, d, func() bool { return false })
}

// allReceive reports whether each process has asked for messages.
func (s *supervisor) allReceive() bool {
	return !slices.ContainsFunc(s.instances[:], func(in *instance) bool { return in != nil && !in.received.Load() })
}
