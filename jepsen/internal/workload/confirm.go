package workload

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// A client waits for one of these durations before it retries.
const (
	backoff      = 100 * time.Millisecond // after a retryable rejection
	shortBackoff = 20 * time.Millisecond  // after an unknown outcome
)

// backOff waits before a retry, for a time that depends on the operation's outcome. It returns
// false if ctx ends first.
func backOff(ctx context.Context, o *history.Op) bool {
	if o.Outcome == history.Unknown {
		return wait(ctx, shortBackoff)
	}
	return wait(ctx, backoff)
}

// keyed is a send with a deduplication key, and the state of its retries.
type keyed struct {
	queue, key   string
	call         string // see [client.SendRequest]
	branch       string // distinguishes the payloads of senders that share a key
	delaySeconds int
	moreBytes    int // the payload's padding
	attempts     int
	last         string // the node that received the last attempt
	response     *history.Op
}

// payload returns the payload of the next attempt.
func (k *keyed) payload() string {
	p := fmt.Sprintf("%s#%s%d", k.key, k.branch, k.attempts)
	if k.moreBytes > 0 {
		p += fmt.Sprintf("~%d", k.moreBytes)
	}
	return p
}

// request returns the request for the next attempt.
func (k *keyed) request() client.SendRequest {
	return client.SendRequest{Queue: k.queue, Key: k.key, Call: k.call, Payload: k.payload(), DelaySeconds: k.delaySeconds}
}

// status returns the status of the definite response, or 0 if there was none.
func (k *keyed) status() int {
	if k.response == nil {
		return 0
	}
	return k.response.Status
}

func (k *keyed) accepted() bool { return client.Classify(k.status()) == history.OK }

// shouldRetry reports whether a client should repeat the request with the same key.
func shouldRetry(o *history.Op) bool {
	switch {
	case o.Outcome == history.OK:
		return false
	case o.Outcome == history.Unknown, o.Status == 0, o.Status == http.StatusServiceUnavailable:
		return true
	default:
		return o.ErrorKind == "dedup_in_flight" || o.ErrorKind == "queue_busy" || o.ErrorKind == "rate_limited"
	}
}

// confirm repeats the send, each time at another node, until it gets a definite response. It
// returns false if ctx ends first.
func (k *keyed) confirm(ctx context.Context, s *Session) bool {
	for ctx.Err() == nil {
		target := s.elsewhere(k.last)
		if k.last == "" {
			target = s.anywhere()
		}
		k.last = target.Node
		o := s.API.Send(requestContext(), target, s.Client, k.request())
		k.attempts++
		if !shouldRetry(o) {
			k.response = o
			return true
		}
		if !backOff(ctx, o) {
			return false
		}
	}
	return false
}

// ledger holds all sends with a deduplication key that still lack a definite response, and a random sample
// of those that succeeded.
type ledger struct {
	mu     sync.Mutex
	open   []*keyed
	closed []*keyed
	seen   int
}

// ledgerKeys limits the number of successful sends that a [ledger] keeps, so that they can be repeated
// later with the same deduplication key.
const ledgerKeys = 2000

// add records a keyed send as open (without a definite response) or as confirmed. It does not record a
// send that was rejected.
func (l *ledger) add(s *Session, k *keyed, confirmed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !confirmed {
		l.open = append(l.open, k)
		return
	}
	if k.response.Outcome != history.OK {
		return
	}
	l.seen++
	if len(l.closed) < ledgerKeys {
		l.closed = append(l.closed, k)
	} else if i := s.Dice.IntN(l.seen); i < ledgerKeys {
		l.closed[i] = k // Reservoir sampling keeps every key with the same probability.
	}
}

// old returns a new send that reuses the deduplication key of a random earlier send that succeeded. It
// returns nil if there is no such send.
func (l *ledger) old(s *Session) *keyed {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.closed) == 0 {
		return nil
	}
	k := l.closed[s.Dice.IntN(len(l.closed))]
	return &keyed{queue: k.queue, key: k.key, call: k.call, branch: s.name("again") + "."}
}

// take returns the open sends and removes them from the ledger.
func (l *ledger) take() []*keyed {
	l.mu.Lock()
	defer l.mu.Unlock()
	open := l.open
	l.open = nil
	return open
}

// finishers is the number of clients that, at the end of a test run, retry the sends that still have no
// definite response.
const finishers = 4

// settleAll retries each unconfirmed send until it gets a definite response. It also sends a random sample
// of the confirmed keys again. The argument resend is the size of that sample.
func (l *ledger) settleAll(ctx context.Context, s *Session, resend int) {
	work := make(chan *keyed)
	var busy sync.WaitGroup
	for i := range finishers {
		f := s.fork(i)
		busy.Go(func() {
			for k := range work {
				l.add(f, k, k.confirm(ctx, f))
			}
		})
	}
	for _, k := range l.take() {
		work <- k
	}
	for i := range resend {
		f := s.fork(finishers + i)
		// f.Unit numbers a client's units of work and is part of the payload, so give each resend its own number.
		// Negative numbers cannot collide with the regular ones, which are positive.
		f.Unit = -int64(i) - 1
		if k := l.old(f); k != nil {
			work <- k
		}
	}
	close(work)
	busy.Wait()
}
