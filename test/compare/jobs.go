package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

const (
	busyWorkers = 16
	jobsWarmup  = 5 * time.Second // added to the plan's, so that every system has registered its consumers
	jobTimeout  = 30 * time.Second
)

// runJobs measures the time from when a send is due until its handler starts, while further consumers wait
// at an empty queue.
func (m *measurement) runJobs(ctx context.Context) (s sample, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	senders, err := m.newQueue(ctx, m.clients)
	if err != nil {
		return s, err
	}
	busy, empty := m.queues[0], system.Queue{Name: "empty", Operation: system.Job}
	if _, err := m.cluster.Create(ctx, empty); err != nil {
		return s, err
	}
	tracker := &load.Jobs{Timeout: jobTimeout}
	if err := m.startWorkers(ctx, empty, m.idle, everyNode, tracker.Handle, fail); err != nil {
		return s, err
	}
	if err := m.startWorkers(ctx, busy, busyWorkers, everyNode, tracker.Handle, fail); err != nil {
		return s, err
	}
	for i, send := range senders {
		senders[i] = tracker.UntilHandled(send)
	}
	m.plan.Rate = float64(m.rate)
	m.plan.Warmup += jobsWarmup
	s, err = m.runWithCost(ctx, senders)
	return s, errors.Join(err, context.Cause(ctx))
}

// startWorkers connects worker i to node(i), modulo the number of nodes. A worker that stops passes its error to fail.
func (m *measurement) startWorkers(ctx context.Context, q system.Queue, count int, node func(i int) int, handle func([]byte), fail func(error)) error {
	for i := range count {
		run, err := m.cluster.(system.Working).Worker(ctx, q, node(i)%system.Nodes, handle)
		if err != nil {
			return err
		}
		go func() { fail(fmt.Errorf("a worker of the queue %s stopped: %w", q.Name, run())) }()
	}
	return nil
}
