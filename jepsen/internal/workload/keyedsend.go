package workload

import (
	"context"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

const (
	longWindowSeconds  = 24 * 60 * 60
	shortWindowSeconds = 3
	// resendAtEnd is the number of deduplication keys that are sent again at the end of a run. They are drawn
	// from the sends that the cluster has already confirmed.
	resendAtEnd = 200
)

// keyedSend is the main workload. Producers retry sends with deduplication keys while consumers
// receive the messages.
type keyedSend struct {
	long, short string
	keys        ledger
}

func newKeyedSend() *keyedSend { return &keyedSend{long: "keyed-long", short: "keyed-short"} }

// Queues implements Workload.
func (w *keyedSend) Queues() []Queue {
	return []Queue{
		{Name: w.long, Settings: settings(3, 1000, longWindowSeconds)},
		{Name: w.short, Settings: settings(3, 1000, shortWindowSeconds)},
	}
}

// Unit implements Workload. One client in three consumes.
func (w *keyedSend) Unit(ctx context.Context, s *Session) {
	queue := w.long
	if s.Dice.Chance(0.3) {
		queue = w.short
	}
	if s.Client%3 == 2 {
		consume(ctx, s, queue)
		return
	}
	switch s.Dice.Weighted(60, 25, 15) {
	case 0:
		k := &keyed{queue: queue, key: s.name("k")}
		if s.Dice.Chance(0.05) {
			k.delaySeconds = 1
		}
		w.keys.add(s, k, k.confirm(ctx, s))
	case 1:
		if k := w.keys.old(s); k != nil {
			k.confirm(ctx, s)
		}
	case 2:
		w.race(ctx, s, queue)
	}
}

// race sends the same key from several goroutines concurrently, each to a random node.
func (w *keyedSend) race(ctx context.Context, s *Session, queue string) {
	var racing sync.WaitGroup
	for i := range 2 + s.Dice.IntN(2) {
		f := s.fork(i)
		racing.Go(func() {
			k := &keyed{queue: queue, key: s.name("race"), branch: string(rune('a' + i))}
			w.keys.add(f, k, k.confirm(ctx, f))
		})
	}
	racing.Wait()
}

// Finish implements Workload.
func (w *keyedSend) Finish(ctx context.Context, s *Session) { w.keys.settleAll(ctx, s, resendAtEnd) }

// consume receives one message and usually acks it.
func consume(ctx context.Context, s *Session, queue string) {
	got := s.API.Recv(requestContext(), s.anywhere(), s.Client, queue, 1)
	if got.Outcome != history.OK || got.MessageID == "" {
		if got.Outcome != history.OK {
			backOff(ctx, got)
		}
		return
	}
	lease := client.LeaseOf(got)
	switch s.Dice.Weighted(85, 5, 5, 5) {
	case 0:
		settleUntilKnown(ctx, s, client.SettleRequest{Kind: history.Ack, Token: lease})
	case 1:
		settleUntilKnown(ctx, s, client.SettleRequest{Kind: history.Nack, Token: lease})
	case 2: // Let the lease expire.
	case 3:
		settleUntilKnown(ctx, s, client.SettleRequest{Kind: history.Ack, Token: lease})
		s.API.Settle(requestContext(), s.anywhere(), s.Client, client.SettleRequest{Kind: history.Ack, Token: lease, Expect: "stale_token"})
	}
}

// settleTries limits the attempts of one operation on a lease, such as an ack, because retries are
// pointless once the lease has expired.
const settleTries = 5

// settleUntilKnown sends a request that uses a lease or a handle, and retries it at other nodes until its
// outcome is definite. It makes at most settleTries attempts, and returns the last one.
func settleUntilKnown(ctx context.Context, s *Session, r client.SettleRequest) *history.Op {
	target := s.anywhere()
	var o *history.Op
	for range settleTries {
		o = s.API.Settle(requestContext(), target, s.Client, r)
		if !shouldRetry(o) {
			break
		}
		if !backOff(ctx, o) {
			break
		}
		target = s.elsewhere(target.Node)
	}
	return o
}

// leaseOver returns how long a client must sleep to be sure that a lease of the given length
// has expired.
func leaseOver(seconds int) time.Duration {
	return time.Duration(seconds)*time.Second + 200*time.Millisecond
}
