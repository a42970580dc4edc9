package workload

import (
	"context"
	"fmt"
	"sync"
)

const callsQueue = "unkeyed"

// calls is the workload whose producers name their calls, and send without keys to a queue without a window.
type calls struct{ sends ledger }

// Queues implements Workload.
func (*calls) Queues() []Queue { return []Queue{{Name: callsQueue, Settings: settings(3, 1000, 0)}} }

// Unit implements Workload. One client in three consumes. The repeat of an old call stands for a delayed attempt.
func (w *calls) Unit(ctx context.Context, s *Session) {
	switch {
	case s.Client%3 == 2:
		consume(ctx, s, callsQueue)
	case s.Dice.Chance(0.25):
		if k := w.sends.old(s); k != nil {
			k.confirm(ctx, s)
		}
	default:
		w.call(ctx, s)
	}
}

// call makes a new call, whose attempts sometimes race each other.
func (w *calls) call(ctx context.Context, s *Session) {
	ticket := s.API.Ticket(requestContext(), s.anywhere())
	if ticket == "" {
		wait(ctx, backoff)
		return
	}
	fields := "ticket=" + ticket
	if s.Dice.Chance(0.5) {
		fields += fmt.Sprintf("; session=client-%d; number=%d", s.Client, s.Unit)
	}
	var racing sync.WaitGroup
	for i := range 1 + s.Dice.Weighted(80, 10, 10) {
		f := s.fork(i)
		racing.Go(func() {
			k := &keyed{queue: callsQueue, key: s.name("call"), call: fields, branch: string(rune('a' + i))}
			w.sends.add(f, k, k.confirm(ctx, f))
		})
	}
	racing.Wait()
}

// Finish implements Workload.
func (w *calls) Finish(ctx context.Context, s *Session) { w.sends.settleAll(ctx, s, resendAtEnd) }
