package workload

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// RetrySafe reports whether the named workload makes its receives and its operations on leases, such as
// acks, safe to retry. Such a workload sends an idempotency key with each receive, and uses
// [client.RepeatableLease]. Its clients repeat every request until they know the outcome, even after the
// test run has ended.
func RetrySafe(name string) bool { return name == Delivery || name == OrderedPipeline }

// resolveWithin is how long a [resolver] keeps retrying requests whose outcome is unknown, in total for
// all its requests. It is shorter than the 120 seconds for which the server remembers the idempotency keys
// of receives and the results of acks and similar requests that are marked as safe to repeat. The server
// therefore recognizes every retry.
const resolveWithin = 100 * time.Second

// resolver is a session that retries each request until it learns whether the request took effect, or
// until the deadline passes. One deadline covers all requests of a unit of work.
type resolver struct {
	*Session
	deadline time.Time
}

func newResolver(s *Session) resolver { return resolver{s, time.Now().Add(resolveWithin)} }

// resolveAll repeats a request, each time at another node, until the outcome of all its items is definite
// or s.deadline has passed. It returns the operations of the last attempt.
func (s resolver) resolveAll(attempt func(client.Target) []*history.Op) []*history.Op {
	for at := s.anywhere(); ; at = s.elsewhere(at.Node) {
		items := attempt(at)
		i := slices.IndexFunc(items, func(o *history.Op) bool { return shouldRetry(o) || o.Status == http.StatusInsufficientStorage })
		if i < 0 || time.Now().After(s.deadline) {
			return items
		}
		backOff(requestContext(), items[i])
	}
}

// resolve is resolveAll for a request with one outcome.
func (s resolver) resolve(attempt func(client.Target) *history.Op) *history.Op {
	return s.resolveAll(func(at client.Target) []*history.Op { return []*history.Op{attempt(at)} })[0]
}

func (s resolver) send(list ...client.SendRequest) {
	s.resolveAll(func(at client.Target) []*history.Op {
		if len(list) == 1 {
			return []*history.Op{s.API.Send(requestContext(), at, s.Client, list[0])}
		}
		return s.API.SendBatch(requestContext(), at, s.Client, list)
	})
}

func (s resolver) receive(r client.KeyedRecvRequest) *history.Op {
	return s.resolve(func(at client.Target) *history.Op { return s.API.KeyedRecv(requestContext(), at, s.Client, r) })
}

func (s resolver) settle(r client.SettleRequest) {
	s.resolve(func(at client.Target) *history.Op { return s.API.Settle(requestContext(), at, s.Client, r) })
}

// ackAll acks the deliveries of a receive in one batch.
func (s resolver) ackAll(got *history.Op) {
	var list []client.SettleRequest
	for _, d := range got.Deliveries {
		list = append(list, client.SettleRequest{Kind: history.Ack, Token: client.RepeatableLease(got, d)})
	}
	if len(list) > 0 {
		s.resolveAll(func(at client.Target) []*history.Op { return s.API.SettleBatch(requestContext(), at, s.Client, list) })
	}
}

// forward acks a received message and sends a new message to the queue, in one ack-and-send request. The
// new message copies the tenant, group, attributes and trace context of the received one. Its payload is the
// received payload with the suffix [history.Forwarded].
func (s resolver) forward(got *history.Op, d history.Delivery, queue string, keyed bool) {
	r := client.SendRequest{Queue: queue, Payload: d.Payload + history.Forwarded, Envelope: d.Envelope}
	if keyed {
		r.Key = r.Payload
	}
	s.resolve(func(at client.Target) *history.Op {
		return s.API.AckAndSend(requestContext(), at, s.Client, client.RepeatableLease(got, d), r)
	})
}

// message returns a send request that uses the payload as its deduplication key. At random, it adds
// attributes and a trace context that are unique to the message.
func (s resolver) message(queue, group, payload string) client.SendRequest {
	r := client.SendRequest{Queue: queue, Key: payload, Payload: payload, Envelope: history.Envelope{Group: group}}
	if s.Dice.Chance(0.5) {
		r.Attributes = map[string]string{"of": payload, "quoted": `"a\b"`}
	}
	if s.Dice.Chance(0.3) {
		r.Traceparent = fmt.Sprintf("00-%032x-%016x-00", s.Dice.Uint64()|1, s.Dice.Uint64()|1)
	}
	return r
}

// receiveKeys holds the receive requests that had an idempotency key and returned no messages. An earlier
// attempt of such a receive may have been delayed, and can still reach the server and lease messages under
// that key. Clients therefore reuse these keys, because a receive with the same key returns any messages
// that were leased in that way.
type receiveKeys struct {
	mu     sync.Mutex
	unused []client.KeyedRecvRequest
}

// receive reuses the key of the oldest receive that returned no messages from r.Queue, by repeating that
// request. If there is no such receive, it sends the new request r. It returns the request that it sent
// and the response.
func (k *receiveKeys) receive(s resolver, r client.KeyedRecvRequest) (client.KeyedRecvRequest, *history.Op) {
	k.mu.Lock()
	if i := slices.IndexFunc(k.unused, func(u client.KeyedRecvRequest) bool { return u.Queue == r.Queue }); i >= 0 {
		k.unused[i].WaitSeconds = r.WaitSeconds
		r = k.unused[i]
		k.unused = slices.Delete(k.unused, i, i+1)
	}
	k.mu.Unlock()
	got := s.receive(r)
	if got.Status == http.StatusNoContent {
		k.mu.Lock()
		k.unused = append(k.unused, r)
		k.mu.Unlock()
	}
	return r, got
}

// finalConsumers is how many concurrent clients [repeatUntil] runs, for example to empty a workload's
// queues at the end of a test run.
const finalConsumers = 8

// repeatUntil runs unit in a loop on several clients, until done returns true or ctx ends.
func repeatUntil(ctx context.Context, s *Session, done func(resolver) bool, unit func(resolver)) {
	ctx, cancel := context.WithCancel(ctx)
	var busy sync.WaitGroup
	for i := range finalConsumers {
		busy.Go(func() {
			for n := int64(1); ctx.Err() == nil; n++ {
				unit(newResolver(NewSession(s.API, s.Targets, s.Seed, s.Client-1-i, n)))
			}
		})
	}
	for !done(newResolver(s)) && wait(ctx, 5*backoff) {
		s.Unit++
	}
	cancel()
	busy.Wait()
}

// emptied returns a function that reports whether the queues have stayed empty since the function was last
// called.
func emptied(queues []string) func(resolver) bool {
	addedBefore := int64(-1)
	return func(s resolver) bool {
		var left, added int64
		for _, queue := range queues {
			o := s.API.Stats(requestContext(), s.anywhere(), s.Client, queue, false)
			if o.Stats == nil {
				return false
			}
			left, added = left+o.Stats.Total, added+o.Stats.AddedTotal
		}
		// Also require that AddedTotal has not changed since the previous check. The queues are read one after
		// another, so they can all appear empty while a message moves between them. Such a move increases
		// AddedTotal.
		quiet := left == 0 && added == addedBefore
		if addedBefore = -1; left == 0 {
			addedBefore = added
		}
		return quiet
	}
}
