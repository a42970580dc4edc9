package workload

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// These are the queues of the backlog workload. Their payloads are interleaved on disk, so deleting one
// queue frees space only after the node compacts its payload files.
const (
	keptQueue    = "backlog"
	ballastQueue = "backlog-ballast"
)

const (
	smallestPayload = 16 << 10
	largestPayload  = 112 << 10
)

// Prefilled is a workload that fills the cluster with messages before the faults begin.
type Prefilled interface {
	// Fill builds a backlog of the given size, or stops when ctx is done.
	Fill(ctx context.Context, s *Session, bytes int64)
}

// backlog is the workload that keeps keptQueue several times larger than a node's memory. It fills the
// rest of the disks with ballastQueue, and deletes that queue when the disks are full.
type backlog struct {
	targetBytes int64
	keys        ledger
	deleting    atomic.Bool
}

// Queues implements Workload.
func (w *backlog) Queues() []Queue {
	s := settings(5, 1000, longWindowSeconds)
	return []Queue{{Name: keptQueue, Settings: s}, {Name: ballastQueue, Settings: s}}
}

// Fill implements Prefilled. It returns when keptQueue has reached its target size and the
// disks are full.
func (w *backlog) Fill(ctx context.Context, s *Session, bytes int64) {
	w.targetBytes = bytes
	var kept atomic.Int64
	var full atomic.Bool
	repeatUntil(ctx, s, func(resolver) bool { return full.Load() }, func(s resolver) {
		reached := kept.Load() >= w.targetBytes
		queue := ballastQueue
		if !reached && s.Dice.Chance(0.85) {
			queue = keptQueue
		}
		switch k := w.send(ctx, s.Session, queue, s.name("fill")); {
		case k.status() == http.StatusInsufficientStorage:
			full.CompareAndSwap(false, reached)
			wait(ctx, 5*backoff)
		case k.accepted() && queue == keptQueue:
			kept.Add(int64(k.moreBytes))
		}
	})
}

// Unit implements Workload.
func (w *backlog) Unit(ctx context.Context, s *Session) {
	if s.Dice.Chance(0.5) {
		if w.send(ctx, s, ballastQueue, s.name("b")).status() == http.StatusInsufficientStorage && s.Dice.Chance(0.01) {
			w.deleteBallast(ctx, s)
		}
		return
	}
	// Consume until the backlog is below its target size by a random margin of up to a tenth. While the disks
	// are full, no send can refill the backlog, so without the margin the consumers would stop almost at once.
	o := s.API.Stats(requestContext(), s.anywhere(), s.Client, keptQueue, false)
	switch {
	case o.Stats == nil:
		backOff(ctx, o)
	case o.Stats.DataBytes > w.targetBytes-s.Dice.Int64N(w.targetBytes/10):
		consume(ctx, s, keptQueue)
	default:
		w.send(ctx, s, keptQueue, s.name("k"))
	}
}

func (w *backlog) send(ctx context.Context, s *Session, queue, key string) *keyed {
	k := &keyed{queue: queue, key: key, moreBytes: smallestPayload + s.Dice.IntN(largestPayload-smallestPayload)}
	w.keys.add(s, k, k.confirm(ctx, s))
	return k
}

// deleteBallast deletes ballastQueue with its messages, and creates the queue again.
func (w *backlog) deleteBallast(ctx context.Context, session *Session) {
	if !w.deleting.CompareAndSwap(false, true) {
		return
	}
	defer w.deleting.Store(false)
	s := newResolver(session)
	if old := s.API.GetQueue(requestContext(), s.anywhere(), s.Client, ballastQueue); old.Outcome == history.OK {
		s.resolve(func(at client.Target) *history.Op {
			return s.API.DeleteQueue(requestContext(), at, s.Client, ballastQueue, "force", old.QueueUID)
		})
	}
	for {
		o := s.API.CreateQueue(requestContext(), s.anywhere(), s.Client, ballastQueue, w.Queues()[1].Settings)
		if o.Outcome == history.OK || o.ErrorKind == "queue_exists" || !backOff(ctx, o) {
			return
		}
	}
}

// Finish implements Workload. It deletes ballastQueue, and then repeats a send until one is accepted.
// Finish makes no other write while it waits, because the deletion alone must be enough for the cluster to
// accept sends again.
func (w *backlog) Finish(ctx context.Context, s *Session) {
	w.deleteBallast(ctx, s)
	for i := 0; !w.send(ctx, s, keptQueue, fmt.Sprint("resumed-", i)).accepted(); i++ {
		if !wait(ctx, 5*backoff) {
			return
		}
	}
	w.keys.settleAll(ctx, s, 0)
}
