package workload

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

const (
	pipelineGroups = 100
	pipelineBatch  = 4
	// pipelineLeaseSeconds is longer than any fault lasts, so a client that holds a lease has time to retry
	// its ack after the fault. A lease therefore expires only if the response that granted it never reached a
	// client.
	pipelineLeaseSeconds = 110
)

var pipelineStages = []string{"ordered-1", "ordered-2", "ordered-3"}

// Bounded is a workload that can end after a number of messages.
type Bounded interface {
	// Limit sets the number of messages to send, and must be called before the workload starts. The returned
	// channel is closed when all these messages have arrived.
	Limit(messages int) <-chan struct{}
}

// orderedPipeline passes grouped messages through three queues, without deduplication keys between the
// stages. Each stage uses ack-and-send, which atomically acks a message and sends it to the next queue.
type orderedPipeline struct {
	idle          chan *producer // groups that have no send in progress
	keys          receiveKeys
	limit         int64 // the number of messages to send; 0 if unlimited
	sent, arrived atomic.Int64
	done          chan struct{}
}

// producer numbers the messages of one group.
type producer struct {
	history.Envelope // only the tenant and the group
	sent             int
}

func newOrderedPipeline() *orderedPipeline {
	w := &orderedPipeline{idle: make(chan *producer, pipelineGroups), done: make(chan struct{})}
	for i := range pipelineGroups {
		w.idle <- &producer{Envelope: history.Envelope{Tenant: groupTenants[i%len(groupTenants)], Group: fmt.Sprint("g", i/len(groupTenants))}}
	}
	return w
}

// Limit implements Bounded.
func (w *orderedPipeline) Limit(messages int) <-chan struct{} {
	w.limit = int64(messages)
	return w.done
}

// Queues implements Workload.
func (w *orderedPipeline) Queues() (queues []Queue) {
	for _, name := range pipelineStages {
		queues = append(queues, Queue{Name: name, Settings: settings(pipelineLeaseSeconds, 1000, longWindowSeconds)})
	}
	return queues
}

// Unit implements Workload.
func (w *orderedPipeline) Unit(_ context.Context, s *Session) { w.step(newResolver(s), true) }

// Finish implements Workload. If a limit is set, it also sends the remaining messages.
func (w *orderedPipeline) Finish(ctx context.Context, s *Session) {
	repeatUntil(ctx, s,
		func(resolver) bool { return w.arrived.Load() >= max(w.limit, w.sent.Load()) },
		func(s resolver) { w.step(s, w.limit > 0) })
}

func (w *orderedPipeline) step(s resolver, producing bool) {
	if producing && s.Dice.Chance(0.25) {
		w.produce(s)
	} else {
		w.advance(s, s.Dice.IntN(len(pipelineStages)))
	}
}

// produce sends the next messages of one group.
func (w *orderedPipeline) produce(s resolver) {
	p := <-w.idle
	defer func() { w.idle <- p }()
	var list []client.SendRequest
	for range pipelineBatch {
		if n := w.sent.Add(1); w.limit > 0 && n > w.limit {
			w.sent.Add(-1)
			break
		}
		p.sent++
		r := s.message(pipelineStages[0], p.Group, fmt.Sprintf("%s.%d", p.GroupID(), p.sent))
		r.Tenant = p.Tenant
		list = append(list, r)
	}
	if len(list) > 0 {
		s.send(list...)
	}
}

// advance receives messages from a stage's queue and forwards them to the next stage. At the last stage,
// it acks them instead.
func (w *orderedPipeline) advance(s resolver, stage int) {
	_, got := w.keys.receive(s, client.KeyedRecvRequest{
		Queue: pipelineStages[stage], Key: s.name("recv"), LeaseSeconds: pipelineLeaseSeconds, WaitSeconds: 1,
		Max: 2 * pipelineBatch, PerGroup: 1 + s.Dice.IntN(pipelineBatch),
	})
	if stage+1 < len(pipelineStages) {
		for _, d := range got.Deliveries {
			s.forward(got, d, pipelineStages[stage+1], false)
		}
		return
	}
	s.ackAll(got)
	for range got.Deliveries {
		if w.arrived.Add(1) == w.limit {
			close(w.done)
		}
	}
}
