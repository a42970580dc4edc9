package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

// With more than promptWaits requests open, new waits are collected for waitPause for each further one.
const (
	promptWaits = 16
	waitPause   = 2 * time.Millisecond
)

// waitSharer lets concurrent waits share long polls. Those that begin together form one request, which returns when any
// of its messages has ended. The others then join the next request.
type waitSharer struct {
	mu   sync.Mutex
	next []*waiter // while it has any, a goroutine is about to start their requests
	open int       // the requests in flight
}

// waiter is a call of [Client.Wait]. Only its request uses the awaited, until it closes done.
type waiter struct {
	awaited
	done chan struct{}

	// The sharer's lock protects these.
	request *waitRequest // nil between requests
	resume  Ref          // what its latest request names
	left    bool         // whether the caller has given up
}

type waitRequest struct {
	callers int // those that have not given up
	cancel  context.CancelFunc
}

// await returns the status of a message that has ended.
func (s *waitSharer) await(ctx context.Context, c *Client, ref Ref) (Status, error) {
	w := &waiter{awaited: awaited{ref: ref}, done: make(chan struct{})}
	s.mu.Lock()
	s.enqueue(c, w)
	s.mu.Unlock()
	select {
	case <-w.done:
		return w.status, w.err
	case <-ctx.Done():
		return Status{}, &WaitError{s.leave(w), ctx.Err()}
	}
}

// enqueue adds a waiter to the next request. The caller holds s.mu.
func (s *waitSharer) enqueue(c *Client, w *waiter) {
	w.request = nil
	w.resume = w.ref
	s.next = append(s.next, w)
	if len(s.next) == 1 {
		go s.startAfter(c, time.Duration(s.open-promptWaits)*waitPause)
	}
}

// leave gives up on a waiter, and returns the reference that resumes its wait. The last waiter of a request cancels it.
func (s *waitSharer) leave(w *waiter) Ref {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.left = true
	if w.request == nil {
		return w.resume
	}
	w.request.callers--
	if w.request.callers == 0 {
		w.request.cancel()
	}
	return w.resume
}

// startAfter starts the requests of the waiters that have gathered by the end of a pause, which may be negative.
func (s *waitSharer) startAfter(c *Client, pause time.Duration) {
	time.Sleep(pause)
	runtime.Gosched() // Runnable goroutines can still add their waits.
	s.mu.Lock()
	defer s.mu.Unlock()
	gathered := slices.DeleteFunc(s.next, func(w *waiter) bool { return w.left })
	s.next = nil
	for waiters := range slices.Chunk(gathered, maxBatchItems) {
		ctx, cancel := context.WithCancel(context.Background())
		request := &waitRequest{callers: len(waiters), cancel: cancel}
		for _, w := range waiters {
			w.request = request
		}
		s.open++
		go func() {
			defer cancel()
			s.poll(ctx, c, waiters)
		}()
	}
}

// poll makes one request, and then ends each of its waiters or passes it on.
func (s *waitSharer) poll(ctx context.Context, c *Client, waiters []*waiter) {
	all := make([]*awaited, len(waiters))
	for i, w := range waiters {
		all[i] = &w.awaited
	}
	err := c.pollStatuses(ctx, all, untilAny)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	for _, w := range waiters {
		switch {
		case w.left:
		case err != nil:
			w.err = err
			close(w.done)
		case w.ended:
			close(w.done)
		default:
			s.enqueue(c, w)
		}
	}
}
