package client

import (
	"context"
	"runtime"
	"sync"
	"time"
)

const (
	// maxSettleRequests is how many requests a [settler] may have in flight before new lease operations, such
	// as acks and nacks, wait for one of those requests to end.
	maxSettleRequests = 4
	// maxSettleWait limits that wait, so that slow requests do not hold up new operations.
	maxSettleWait = 20 * time.Millisecond
)

// settler combines a consumer's concurrent settlements (operations on leases, such as acks and nacks) into
// shared requests. It never waits for a batch to fill: settlements accumulate only while earlier requests
// are in flight.
//
// Only first attempts share a request. A settlement that fails is retried alone and on its own schedule,
// so it cannot delay the other settlements of the shared request.
type settler struct {
	ctx      context.Context // used for shared requests; never cancelled, so only a timeout ends them
	inFlight chan struct{}   // a semaphore with maxSettleRequests slots

	mu   sync.Mutex
	open *sharedSettle // the request that settlements can still join, or nil
}

// sharedSettle is one request that carries several settlements. The goroutine that adds the first
// settlement also sends the request, using that settlement's schedule of attempts (its [pace]).
type sharedSettle struct {
	settles  []Settle
	outcomes []itemOutcome
	shortcut bool          // whether the request went directly to the leader
	done     chan struct{} // closed when the request has ended
}

func newSettler(ctx context.Context) *settler {
	return &settler{ctx: context.WithoutCancel(ctx), inFlight: make(chan struct{}, maxSettleRequests)}
}

// settle performs the lease operation s, such as an ack or a nack, as [Client.Settle] does. However, its
// first attempt shares one request with the consumer's other concurrent lease operations, and is made even
// if ctx ends.
func (q *settler) settle(ctx context.Context, c *Client, s Settle) error {
	var attempts attemptLog
	p := c.newPace()
	for err := q.share(p, s); err != nil; err = c.attemptSettles(ctx, p, []Settle{s})[0].err {
		attempts.record(err, p)
		if !c.again(err, once, nil) || !p.next(ctx, err) {
			return gaveUp(err, p.attempts, attempts.unknown)
		}
	}
	return nil
}

// share makes the first attempt at a settlement.
func (q *settler) share(p *pace, s Settle) *Error {
	request, i := q.join(s)
	if i == 0 {
		q.send(p, request)
	}
	<-request.done
	p.shortcut = request.shortcut
	return request.outcomes[i].err
}

// join adds a lease operation, such as an ack, to the batch request that is still collecting operations.
// It starts a new request if there is none or that one is full. It returns the request and the operation's
// index in it.
func (q *settler) join(s Settle) (*sharedSettle, int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open == nil || len(q.open.settles) == maxBatchItems {
		q.open = &sharedSettle{done: make(chan struct{})}
	}
	q.open.settles = append(q.open.settles, s)
	return q.open, len(q.open.settles) - 1
}

func (q *settler) send(p *pace, request *sharedSettle) {
	defer close(request.done)
	select {
	case q.inFlight <- struct{}{}:
		defer func() { <-q.inFlight }()
	case <-time.After(maxSettleWait):
	}
	runtime.Gosched() // Yield, so that runnable goroutines can still add their settlements.
	q.mu.Lock()
	if q.open == request {
		q.open = nil
	}
	q.mu.Unlock()
	request.outcomes = p.c.attemptSettles(q.ctx, p, request.settles)
	request.shortcut = p.shortcut
}

// attemptSettles makes one attempt to send lease operations, such as acks and nacks, that fit into one
// request. It sends a lone operation to that operation's own endpoint and not as a batch, so that proxies,
// metrics and the server's fault injection rules can see which operation it is.
func (c *Client) attemptSettles(ctx context.Context, p *pace, settles []Settle) []itemOutcome {
	if len(settles) == 1 {
		_, err := c.attempt(ctx, p, c.settleCall(settles[0]))
		return []itemOutcome{{err: err}}
	}
	outcomes, refused := c.attemptBatch(ctx, p, c.settleBatch(settles), indexes(len(settles)))
	if half := len(settles) / 2; refused.tooLargeForProxy() {
		return append(c.attemptSettles(ctx, p, settles[:half]), c.attemptSettles(ctx, p, settles[half:])...)
	}
	return outcomes
}

// indexes returns the numbers from 0 to n-1.
func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
