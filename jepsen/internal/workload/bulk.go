package workload

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// bulk is the workload that uses batches to send and receive messages and to end their leases, for example
// by acks.
type bulk struct {
	queue, brief string // the main queue, and a queue that is repeatedly drained and recreated
	kept         string // a queue with a retention of one minute
	keys         ledger
	turn         chan struct{} // a lock that a client holds while it changes a queue
}

func newBulk() *bulk {
	return &bulk{queue: "bulk", brief: "bulk-brief", kept: "bulk-kept", turn: make(chan struct{}, 1)}
}

const (
	bulkItems = 20 // the maximum number of items in a batch
	bulkWait  = 5  // the maximum long-poll wait, in seconds
)

// bulkSizes lists the amounts of padding for payloads, in bytes.
var bulkSizes = []int{0, 100, 5_000, 200_000}

// Queues implements Workload.
func (w *bulk) Queues() []Queue {
	kept, minute := settings(5, 1000, longWindowSeconds), 60
	kept.RetentionSeconds = &minute
	return []Queue{{Name: w.queue, Settings: settings(5, 1000, longWindowSeconds)}, {Name: w.brief, Settings: settings(3, 1000, longWindowSeconds)}, {Name: w.kept, Settings: kept}}
}

// Unit implements Workload.
func (w *bulk) Unit(ctx context.Context, s *Session) {
	queue := []string{w.queue, w.brief, w.kept}[s.Dice.Weighted(70, 15, 15)]
	switch s.Dice.Weighted(45, 45, 10) {
	case 0:
		w.send(ctx, s, queue)
	case 1:
		w.work(ctx, s, queue)
	case 2:
		select {
		case w.turn <- struct{}{}:
			if s.Dice.Chance(0.5) {
				w.limit(s, dice.Pick(s.Dice, []int{0, 1000, 20_000}))
			} else {
				w.drain(ctx, s)
			}
			<-w.turn
		default:
		}
	}
}

// send sends a batch, and resends the items without a definite outcome until none remain.
func (w *bulk) send(ctx context.Context, s *Session, queue string) {
	var open []*keyed
	for i := range 1 + s.Dice.IntN(bulkItems) {
		k := &keyed{queue: queue, key: fmt.Sprintf("%s-%d", s.name("b"), i), moreBytes: dice.Pick(s.Dice, bulkSizes)}
		if s.Dice.Chance(0.1) {
			k.delaySeconds = 1 + s.Dice.IntN(3)
		}
		open = append(open, k)
	}
	for target := s.anywhere(); len(open) > 0; target = s.elsewhere(target.Node) {
		var list []client.SendRequest
		for _, k := range open {
			list = append(list, k.request())
		}
		responses := s.API.SendBatch(requestContext(), target, s.Client, list)
		var left []*keyed
		var last *history.Op
		for i, k := range open {
			k.attempts++
			if k.response = responses[i]; shouldRetry(k.response) {
				left, last = append(left, k), k.response
			} else {
				w.keys.add(s, k, true)
			}
		}
		if open = left; last != nil && !backOff(ctx, last) {
			for _, k := range open {
				w.keys.add(s, k, false)
			}
			return
		}
	}
}

// work receives a batch of messages and settles them in one request, mostly with acks.
func (w *bulk) work(ctx context.Context, s *Session, queue string) {
	got, last := s.API.RecvBatch(requestContext(), s.anywhere(), s.Client, queue, 1+s.Dice.IntN(bulkItems), s.Dice.IntN(bulkWait+1))
	if last.Outcome != history.OK {
		backOff(ctx, last)
	}
	var open []client.SettleRequest
	for _, o := range got {
		r := client.SettleRequest{Kind: history.Ack, Token: client.LeaseOf(o)}
		switch s.Dice.Weighted(85, 5, 5, 5) {
		case 1:
			r.Kind = history.Nack
		case 2:
			r.Kind, r.DelaySeconds = history.Release, s.Dice.IntN(3)
		case 3:
			r.Kind = history.Discard
		}
		open = append(open, r)
	}
	target := s.anywhere()
	for try := 0; try < settleTries && len(open) > 0; try++ {
		var left []client.SettleRequest
		for i, o := range s.API.SettleBatch(requestContext(), target, s.Client, open) {
			if last = o; shouldRetry(o) {
				left = append(left, open[i])
			}
		}
		if open = left; len(open) > 0 && !backOff(ctx, last) {
			return
		}
		target = s.elsewhere(target.Node)
	}
}

// limit sets the queue's receive rate limit. An interval of 0 removes the limit.
func (w *bulk) limit(s *Session, intervalMicros int) {
	l := &history.RateLimit{IntervalMicros: intervalMicros}
	if intervalMicros > 0 {
		l.Burst = 2 * bulkItems
	}
	// Read the queue's settings before the update, so that the checkers can compare the deduplication window
	// in the two responses. They need to know that the window did not change, because a change makes a queue
	// forget its deduplication keys.
	s.API.GetQueue(requestContext(), s.anywhere(), s.Client, w.queue)
	s.API.UpdateQueue(requestContext(), s.anywhere(), s.Client, w.queue, history.Settings{RecvRateLimit: l})
}

// drain requests that the queue w.brief reject sends and be deleted once it is empty. It then recreates
// the queue.
func (w *bulk) drain(ctx context.Context, s *Session) {
	s.API.DeleteQueue(requestContext(), s.anywhere(), s.Client, w.brief, "drain", "")
	w.recreate(ctx, s)
}

// recreate consumes the messages of the short-lived queue w.brief while that queue is draining. When the
// queue is gone, recreate creates it again.
func (w *bulk) recreate(ctx context.Context, s *Session) {
	for ctx.Err() == nil {
		o := s.API.GetQueue(requestContext(), s.anywhere(), s.Client, w.brief)
		switch {
		case o.Outcome == history.OK && o.State != "draining":
			return
		case o.Outcome == history.OK:
			w.work(ctx, s, w.brief)
		case o.Status == http.StatusNotFound:
			s.API.CreateQueue(requestContext(), s.anywhere(), s.Client, w.brief, w.Queues()[1].Settings)
		case !backOff(ctx, o):
			return
		}
	}
}

// Finish implements Workload.
func (w *bulk) Finish(ctx context.Context, s *Session) {
	w.limit(s, 0)
	w.recreate(ctx, s)
	w.keys.settleAll(ctx, s, resendAtEnd)
}
