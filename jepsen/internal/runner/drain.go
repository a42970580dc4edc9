package runner

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

const (
	// drainers is the number of clients that drain each queue.
	drainers = 4
	// readTries limits how often the runner tries to read the local states of all nodes at the same log index.
	readTries = 5
)

// readAll reads every queue, first with default consistency and then from each node's local
// state.
func (r *run) readAll() {
	ctx := context.Background()
	for _, q := range r.Workload.Queues() {
		r.api.Stats(ctx, r.targets[0], runnerProcess, q.Name, false)
		r.api.Messages(ctx, r.targets[len(r.targets)-1], runnerProcess, q.Name, "", false, false)
		for range readTries {
			if r.readReplicas(ctx, q.Name) {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// readReplicas reads a queue's statistics from each node's local state. It returns false if the
// caller should retry, because a read failed or the nodes were at different log indexes.
func (r *run) readReplicas(ctx context.Context, queue string) bool {
	var first *history.Op
	same := true
	for _, t := range r.targets {
		o := r.api.Stats(ctx, t, runnerProcess, queue, true)
		if o.Outcome != history.OK {
			// Status 400 means that the server does not support reads of a node's local state, so a retry is pointless.
			return o.Status == 400
		}
		if first == nil {
			first = o
		}
		same = same && o.AppliedIndex == first.AppliedIndex
	}
	return same
}

// drainAll receives and acks all messages. It returns false if ctx ends first.
func (r *run) drainAll(ctx context.Context) bool {
	var busy sync.WaitGroup
	var left atomic.Int32
	for _, q := range r.Workload.Queues() {
		busy.Go(func() {
			if !r.drain(ctx, q.Name) {
				r.Log("the queue %s could not be emptied", q.Name)
				left.Add(1)
			}
		})
	}
	busy.Wait()
	return left.Load() == 0
}

// drain empties one queue. It receives and acks visible messages, recovers failed ones, and
// waits for leased and delayed ones.
func (r *run) drain(ctx context.Context, queue string) bool {
	for ctx.Err() == nil {
		var busy sync.WaitGroup
		for i := range drainers {
			busy.Go(func() { r.drainer(ctx, i, queue) })
		}
		busy.Wait()
		r.recoverFailed(ctx, queue)
		o := r.api.Stats(ctx, r.targets[0], runnerProcess, queue, false)
		if o.Outcome == history.OK && (o.Stats == nil || o.Stats.Total == 0) {
			return true
		}
	}
	return false
}

// drainer receives and acks messages until none is visible.
func (r *run) drainer(ctx context.Context, number int, queue string) {
	for i := 0; ctx.Err() == nil; i++ {
		target := r.targets[(number+i)%len(r.targets)]
		got := r.api.Recv(context.Background(), target, runnerProcess, queue, 1)
		if got.Outcome == history.Unknown {
			continue
		}
		if got.Outcome == history.Refused {
			time.Sleep(50 * time.Millisecond)
			return
		}
		if got.MessageID == "" {
			return
		}
		r.ackUntilKnown(ctx, number+i, client.LeaseOf(got))
	}
}

func (r *run) ackUntilKnown(ctx context.Context, first int, lease client.Token) {
	for i := first; ctx.Err() == nil; i++ {
		o := r.api.Settle(context.Background(), r.targets[i%len(r.targets)], runnerProcess, client.SettleRequest{Kind: history.Ack, Token: lease})
		if o.Outcome == history.OK || o.Outcome == history.Refused && o.Status != 0 && o.Status != 503 {
			return
		}
	}
}

// recoverFailed makes failed messages visible again.
func (r *run) recoverFailed(ctx context.Context, queue string) {
	for _, page := range r.api.Messages(ctx, r.targets[0], runnerProcess, queue, "failed", true, false) {
		for _, it := range page.Items {
			r.api.Settle(ctx, r.targets[0], runnerProcess, client.SettleRequest{
				Kind:  history.Recover,
				Token: client.Token{Secret: it.Handle, Handle: true, IssuedBy: page.ID, MessageID: it.ID, Queue: queue},
			})
		}
	}
}
