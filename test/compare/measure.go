package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

const (
	smallRate       = 200 // sends per second in the mixed workload
	openLoopClients = 256
)

// sample is the result of one trial on one system in one round.
type sample struct {
	load.Result
	// In the mixed workload, Result describes the small sends, and these two fields describe
	// the large sends.
	alone, saturating load.Result
}

func (s sample) failures() int { return s.Failures + s.alone.Failures + s.saturating.Failures }

func (s sample) String() string {
	text := fmt.Sprintf("%.0f/s, p50 %.2f ms, p99 %.2f ms", s.PerSecond, ms(s.P50), ms(s.P99))
	if s.saturating.PerSecond > 0 {
		text += fmt.Sprintf("; large: %.0f/s, %.2f ms alone", s.saturating.PerSecond, ms(s.alone.P50))
	}
	if err := errors.Join(s.Failure, s.alone.Failure, s.saturating.Failure); err != nil {
		text += fmt.Sprintf("; %d failed, first: %v", s.failures(), err)
	}
	return text
}

func ms(d time.Duration) float64 { return d.Seconds() * 1000 }

// measureAll runs one cluster at a time, because even an idle one takes CPU time from the other.
// The systems take turns at going first, so that a machine's drift affects them equally.
func (o *options) measureAll(ctx context.Context, r *report) error {
	for round := range o.rounds {
		for _, group := range byCluster(o.trials) {
			samples := make([]map[trial]sample, len(o.systems))
			for turn := range o.systems {
				i := (turn + round) % len(o.systems)
				var err error
				if samples[i], err = o.measureGroup(ctx, round, o.systems[i], group); err != nil {
					return fmt.Errorf("%s: %w", o.systems[i].Name, err)
				}
			}
			r.add(samples)
		}
	}
	return nil
}

func (o *options) measureGroup(ctx context.Context, round int, sys system.System, group []trial) (_ map[trial]sample, err error) {
	site, err := system.NewSite(group[0].Setting, o.dir, o.spoolraft)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil && ctx.Err() == nil {
			fmt.Fprint(os.Stderr, site.Logs())
		}
		err = errors.Join(err, site.Close())
	}()
	cluster, err := sys.Start(ctx, site)
	if err != nil {
		return nil, err
	}
	samples := map[trial]sample{}
	for i, t := range group {
		m := measurement{cluster: cluster, trial: t, plan: o.plan, name: fmt.Sprint("q", i)}
		s, err := m.run(ctx, samples[t.as(send)].PerSecond)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(os.Stderr, "%s round %d, %s, %s, %d clients, %s: %v\n", time.Now().Format(time.TimeOnly), round+1, t.workload, t.conditions(), t.clients, sys.Name, s)
		if s.PerSecond == 0 {
			return nil, errors.New("no operation was measured; if none failed, raise -max-bytes or -duration")
		}
		samples[t] = s
	}
	return samples, site.Verify()
}

// measurement is one trial on a running cluster, with queues of its own.
type measurement struct {
	trial
	cluster system.Cluster
	plan    load.Plan
	name    string
	queues  []system.Queue
}

// run measures the trial. fullRate is the result of the same trial with the workload send.
func (m *measurement) run(ctx context.Context, fullRate float64) (s sample, err error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	m.plan.Size = m.size
	count := m.clients
	if m.workload == halfLoad {
		m.plan.Rate, count = fullRate/2, max(count, openLoopClients)
	}
	clients, err := m.newQueue(ctx, count)
	if err != nil {
		return s, err
	}
	if m.workload == mixed {
		s, err = m.runMixed(ctx, clients)
	} else {
		s.Result = load.Run(ctx, m.plan, clients)
	}
	for _, q := range m.queues {
		if err == nil {
			err = m.cluster.Delete(ctx, q)
		}
	}
	return s, errors.Join(err, ctx.Err())
}

// newQueue creates a queue and returns its clients.
func (m *measurement) newQueue(ctx context.Context, count int) ([]load.Client, error) {
	q := system.Queue{Name: fmt.Sprint(m.name, "-", len(m.queues)), Cycle: m.workload == cycle}
	m.queues = append(m.queues, q)
	leader, err := m.cluster.Create(ctx, q)
	if err != nil {
		return nil, err
	}
	clients := make([]load.Client, count)
	for i := range clients {
		// The first client connects to a follower, as two out of three clients do. Otherwise
		// the result of a single client would depend on which node won the election.
		node := (leader + 1 + i) % system.Nodes
		if m.workload == atLeader {
			node = leader
		}
		if clients[i], err = m.cluster.Connect(ctx, q, node); err != nil {
			return nil, err
		}
	}
	return clients, nil
}

// runMixed first measures large messages, one at a time. It then measures small sends to another
// queue, while all clients of the large messages send at once.
func (m *measurement) runMixed(ctx context.Context, large []load.Client) (s sample, err error) {
	small, err := m.newQueue(ctx, openLoopClients)
	if err != nil {
		return s, err
	}
	alone, saturating := m.plan, m.plan
	alone.Duration /= 2
	saturating.Duration *= 2 // a p99 needs several hundred samples
	trickle := saturating
	trickle.Size, trickle.Rate = smallPayload, smallRate

	s.alone = load.Run(ctx, alone, large[:1])
	saturated, done := context.WithCancel(ctx)
	result := make(chan load.Result)
	go func() { result <- load.Run(saturated, trickle, small) }()
	s.saturating = load.Run(ctx, saturating, large)
	done()
	s.Result = <-result
	return s, nil
}
