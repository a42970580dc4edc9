package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

// neighborClients is the number of senders, and of workers, that each neighboring queue has.
const neighborClients = 8

// places lists where the clients of each neighboring queue connect.
var places = [...]struct {
	name string
	node func(leader, client int) int
}{
	{"leader", func(leader, _ int) int { return leader }},
	{"followers", func(leader, client int) int { return leader + 1 + client%(system.Nodes-1) }},
}

// runWithNeighbors measures bulk work. For as long as that lasts, it also times small jobs in one other queue for each
// of the places, from when a send is due until its handler starts.
func (m *measurement) runWithNeighbors(ctx context.Context, bulk []load.Client) (s sample, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var senders [len(places)][]load.Client
	for i, place := range places {
		q := system.Queue{Name: fmt.Sprint(m.name, "-", place.name), Operation: system.Job}
		leader, err := m.cluster.Create(ctx, q)
		if err != nil {
			return s, err
		}
		node := func(client int) int { return place.node(leader, client) }
		if senders[i], err = m.connect(ctx, q, neighborClients, node); err != nil {
			return s, err
		}
		tracker := &load.Jobs{Timeout: jobTimeout}
		if err := m.startWorkers(ctx, q, neighborClients, node, tracker.Handle, fail); err != nil {
			return s, err
		}
		for n, send := range senders[i] {
			senders[i][n] = tracker.UntilHandled(send)
		}
	}

	plan := load.Plan{Size: smallPayload, JSON: m.json, Warmup: m.plan.Warmup, Duration: m.plan.Duration, Rate: float64(m.neighbors)}
	during, end := context.WithCancel(ctx)
	var results [len(places)]load.Result
	var running sync.WaitGroup
	for i := range places {
		running.Go(func() { results[i] = load.Run(during, plan.Staggered(i, len(places)), senders[i]) })
	}
	s, err = m.runWithCost(ctx, bulk)
	end()
	running.Wait()
	s.neighbors = results
	for i, jobs := range results {
		if jobs.PerSecond == 0 {
			fail(fmt.Errorf("no job at the %s was measured: the jobs stalled, or the bulk work ended within the warm-up", places[i].name))
		}
	}
	return s, errors.Join(err, context.Cause(ctx))
}
