package workload

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// window is the workload that changes a queue's deduplication window and recreates the queue,
// while producers retry a small set of keys.
type window struct {
	queue string
	turn  chan struct{} // a lock that a client holds while it changes the queue
}

func newWindow() *window { return &window{queue: "window", turn: make(chan struct{}, 1)} }

// windowKeys is the number of distinct keys that producers use.
const windowKeys = 15

// windows lists the deduplication windows that the queue uses, in seconds. Each window is longer than a
// whole test run.
var windows = []int{3600, 7200, 14400}

// Queues implements Workload.
func (w *window) Queues() []Queue {
	return []Queue{{Name: w.queue, Settings: settings(3, 1000, windows[0])}}
}

// Unit implements Workload. It sends or consumes messages or, one time in ten, changes the queue's
// deduplication window or recreates the queue. It skips that change if another client is already making
// one.
func (w *window) Unit(ctx context.Context, s *Session) {
	switch s.Dice.Weighted(70, 20, 10) {
	case 0:
		k := &keyed{
			queue: w.queue, key: fmt.Sprintf("w-%d", s.Dice.IntN(windowKeys)), branch: s.name("w") + ".",
		}
		k.confirm(ctx, s)
	case 1:
		consume(ctx, s, w.queue)
	case 2:
		select {
		case w.turn <- struct{}{}:
			w.changeQueue(ctx, s)
			<-w.turn
		default:
		}
	}
}

// changeQueue sets the queue's deduplication window to a random value, sets it to its current value again,
// or recreates the queue.
func (w *window) changeQueue(ctx context.Context, s *Session) {
	now := s.API.GetQueue(requestContext(), s.anywhere(), s.Client, w.queue)
	if now.Outcome != history.OK || now.Settings == nil || now.Settings.DedupWindowSeconds == nil {
		w.Finish(ctx, s)
		return
	}
	switch s.Dice.Weighted(50, 20, 30) {
	case 0:
		next := dice.Pick(s.Dice, windows)
		s.API.UpdateQueue(requestContext(), s.anywhere(), s.Client, w.queue, history.Settings{DedupWindowSeconds: &next})
	case 1:
		s.API.UpdateQueue(requestContext(), s.anywhere(), s.Client, w.queue, history.Settings{DedupWindowSeconds: now.Settings.DedupWindowSeconds})
	case 2:
		s.API.DeleteQueue(requestContext(), s.anywhere(), s.Client, w.queue, "force", now.QueueUID)
		w.Finish(ctx, s)
	}
}

// Finish implements Workload: it makes sure that the queue exists.
func (w *window) Finish(ctx context.Context, s *Session) {
	for ctx.Err() == nil {
		got := s.API.GetQueue(requestContext(), s.anywhere(), s.Client, w.queue)
		if got.Outcome == history.OK {
			return
		}
		if got.Status == http.StatusNotFound {
			s.API.CreateQueue(requestContext(), s.anywhere(), s.Client, w.queue, w.Queues()[0].Settings)
		}
		if !wait(ctx, 2*backoff) {
			return
		}
	}
}
