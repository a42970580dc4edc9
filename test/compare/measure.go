package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

const (
	smallRate       = 200 // sends per second in the mixed workload
	openLoopClients = 256
	backlogTimeout  = time.Hour // replaces the duration of a trial with a fixed number of batches
	minFreeDisk     = 3 << 30   // sending ends early below this, before spoolraft would reject messages
)

// faults holds the signal that the leader gets in a failover workload.
var faults = map[workload]os.Signal{kill: syscall.SIGKILL, freeze: syscall.SIGSTOP}

// operations holds the operation of each workload that does not use system.Send.
var operations = map[workload]system.Operation{cycle: system.Cycle, fill: system.Fill, paced: system.Fill, drain: system.Drain, jobs: system.Job, kill: system.Resend, freeze: system.Resend}

// sample is the result of measuring one trial (a workload with its parameters) once on one system.
type sample struct {
	load.Result // PerSecond counts messages, and the other fields count operations
	closedLoop  bool
	cost        cost
	gap         time.Duration // in a failover workload, the longest time without a successful send; such a workload has no other result
	// In the mixed workload, Result describes the small sends, and these two fields describe the large sends:
	// first one at a time, and then from all clients at once.
	alone, saturating load.Result

	neighbors [len(places)]load.Result // the small jobs beside a fill or a drain
	backlog   int                      // the messages with which a driver's queue began
	traffic   system.Traffic           // for each message of a driver
}

// cost holds the resources that the nodes used during a measurement and its warm-up.
type cost struct {
	micros    float64 // CPU time per message, on all nodes together
	written   float64 // bytes written to disk per payload byte and node; for a drain, including its fill
	peakMiB   float64 // resident memory of the largest node, since the cluster started
	snapshots int     // on all nodes together
}

// failures returns the number of failed operations, and the first error of each kind of operation.
func (s sample) failures() (count int, first error) {
	for _, r := range append(s.neighbors[:], s.Result, s.alone, s.saturating) {
		count, first = count+r.Failures, errors.Join(first, r.Failure)
	}
	return count, first
}

func (s sample) String() string {
	if s.gap > 0 {
		return fmt.Sprintf("longest gap %.2f s", s.gap.Seconds())
	}
	text := fmt.Sprintf("%.0f/s for %.1f s", s.PerSecond, s.Duration.Seconds())
	if s.P50 > 0 {
		text += fmt.Sprintf(", p50 %.2f ms, p99 %.2f ms", ms(s.P50), ms(s.P99))
	}
	if s.backlog > 0 {
		text += fmt.Sprintf(", from a backlog of %d", s.backlog)
	}
	if s.traffic.Requests > 0 {
		text += fmt.Sprintf(", %.3f requests and %.3f entries each", s.traffic.Requests, s.traffic.Entries)
	}
	if s.closedLoop {
		text += fmt.Sprintf(", slowest second %.2f", s.Slowest)
	}
	if s.cost.micros > 0 {
		text += fmt.Sprintf("; %.1f µs per message, %.2f written per byte, peak %.0f MiB", s.cost.micros, s.cost.written, s.cost.peakMiB)
	}
	if s.cost.snapshots > 0 {
		text += fmt.Sprintf(", %d snapshots", s.cost.snapshots)
	}
	if s.saturating.PerSecond > 0 {
		text += fmt.Sprintf("; large: %.0f/s, %.2f ms alone", s.saturating.PerSecond, ms(s.alone.P50))
	}
	for i, jobs := range s.neighbors {
		if jobs.Succeeded > 0 {
			text += fmt.Sprintf("; jobs at the %s: p50 %.1f ms, p99 %.1f ms", places[i].name, ms(jobs.P50), ms(jobs.P99))
		}
	}
	if count, err := s.failures(); err != nil {
		text += fmt.Sprintf("; %d failed, first: %v", count, err)
	}
	return text
}

func ms(d time.Duration) float64 { return d.Seconds() * 1000 }

// measureAll measures every trial on every system. It runs one cluster at a time, because even an idle
// cluster would take CPU time from the one being measured. The order of the systems rotates with each
// round, so that gradual changes in the machine's speed affect all systems equally.
func (o *options) measureAll(ctx context.Context, r *report) error {
	for round := range o.rounds {
		for _, group := range byCluster(o.trials) {
			samples := make([]map[trial]sample, len(o.systems))
			for turn := range o.systems {
				i := (turn + round) % len(o.systems)
				var err error
				if samples[i], err = o.measureGroup(ctx, r, round, o.systems[i], group); err != nil {
					return fmt.Errorf("%s: %w", o.systems[i].Name, err)
				}
			}
			r.add(samples)
		}
	}
	return nil
}

func (o *options) measureGroup(ctx context.Context, r *report, round int, sys system.System, group []trial) (_ map[trial]sample, err error) {
	group = slices.DeleteFunc(slices.Clone(group), func(t trial) bool { return !t.runsOn(sys) })
	if len(group) == 0 {
		return nil, nil
	}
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
		m := measurement{site: site, cluster: cluster, trial: t, plan: o.plan, name: fmt.Sprint("q", i), lastBacklog: r.lastBacklog(series{t, sys.Name})}
		s, err := m.run(ctx, samples[t.as(prerequisites[t.workload])])
		if err != nil {
			return nil, err
		}
		_, err = fmt.Fprintf(os.Stderr, "%s round %d, %s, %s, %d clients, %s: %v\n", time.Now().Format(time.TimeOnly), round+1, t.workload, t.conditions(), t.clients, sys.Name, s)
		if err != nil {
			return nil, err // Stop, because nobody reads the output any more.
		}
		if s.PerSecond == 0 && s.gap == 0 {
			return nil, errors.New("no operation was measured; if none failed, raise -duration or free some disk space")
		}
		samples[t] = s
		if i == len(group)-1 {
			break // The last queues go with the cluster, which is quicker.
		}
		for _, q := range m.queues {
			if err := cluster.Delete(ctx, q); err != nil {
				return nil, err
			}
		}
	}
	return samples, site.Verify()
}

// measurement is one trial on a running cluster, with queues of its own.
type measurement struct {
	trial
	site    *system.Site
	cluster system.Cluster
	plan    load.Plan
	name    string
	queues  []system.Queue

	lastBacklog int // the backlog that sufficed in the previous round
}

// run measures one trial. Some workloads must follow another workload on
// the same cluster (see [prerequisites]). For those, the argument first is the result of that earlier
// workload.
func (m *measurement) run(ctx context.Context, first sample) (s sample, err error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	m.plan.Size, m.plan.JSON = m.size*max(m.batch, 1), m.json
	switch m.workload {
	case kill, freeze:
		s, err = m.runFailover(ctx)
	case fill, drain, paced:
		s, err = m.runBatches(ctx, first)
	case driven:
		s, err = m.runDriven(ctx)
	case jobs:
		s, err = m.runJobs(ctx)
	default:
		s, err = m.runSingle(ctx, first)
	}
	return s, errors.Join(err, ctx.Err())
}

// runSingle measures operations on single messages. The argument full is an earlier result at full load.
// Only the halfLoad workload uses full, to run at half of that result's rate.
func (m *measurement) runSingle(ctx context.Context, full sample) (s sample, err error) {
	count := m.clients
	if m.workload == halfLoad {
		m.plan.Rate, count = full.PerSecond/2, max(count, openLoopClients)
	}
	clients, err := m.newQueue(ctx, count)
	if err != nil {
		return s, err
	}
	if m.workload == mixed {
		return m.runMixed(ctx, clients)
	}
	return m.runWithCost(ctx, clients)
}

// runBatches fills the cluster's only queue, or drains it until it is empty.
func (m *measurement) runBatches(ctx context.Context, filled sample) (s sample, err error) {
	q := system.Queue{Name: "batches", Operation: operations[m.workload], Batch: m.batch}
	if m.batches > 0 {
		m.plan.Limit, m.plan.Duration = m.batches, backlogTimeout
	}
	if m.workload == paced {
		m.plan.Rate = float64(m.rate) / float64(m.batch)
		m.plan.Warmup *= 5 // Otherwise the p99 would measure how a cold JVM catches up.
	}
	if m.workload == drain {
		if filled.Succeeded != m.batches {
			return s, fmt.Errorf("the fill stored only %d of %d batches, so its drain cannot be compared", filled.Succeeded, m.batches)
		}
		m.plan.Warmup = 0
	} else if _, err := m.cluster.Create(ctx, q); err != nil {
		return s, err
	}
	clients, err := m.connect(ctx, q, m.clients, everyNode)
	if err != nil {
		return s, err
	}
	run := m.runWithCost
	if m.neighbors > 0 {
		run = m.runWithNeighbors
	}
	if s, err = run(ctx, clients); m.workload == drain {
		s.cost.written += filled.cost.written
	}
	return s, err
}

func (m *measurement) runFailover(ctx context.Context) (s sample, err error) {
	q := system.Queue{Name: m.name, Operation: operations[m.workload]}
	leader, err := m.cluster.Create(ctx, q)
	if err != nil {
		return s, err
	}
	clients, err := m.connect(ctx, q, m.clients, func(i int) int { return leader + 1 + i%(system.Nodes-1) })
	if err != nil {
		return s, err
	}
	s.gap, err = load.LongestGap(ctx, m.plan, clients, func() error { return m.site.Signal(leader, faults[m.workload]) })
	return s, err
}

func (m *measurement) runWithCost(ctx context.Context, clients []load.Client) (s sample, err error) {
	before, err := m.cluster.Usage()
	if err != nil {
		return s, err
	}
	if m.workload != drain {
		ctx = m.site.WhileFree(ctx, minFreeDisk)
	}
	s.Result, s.closedLoop = load.Run(ctx, m.plan, clients), m.plan.Rate == 0
	after, err := m.cluster.Usage()
	batch := float64(max(m.batch, 1))
	messages := float64(s.Succeeded) * batch
	s.PerSecond *= batch
	s.cost = cost{
		micros:    float64((after.CPU - before.CPU).Microseconds()) / messages,
		written:   float64(after.Written-before.Written) / messages / float64(m.size) / system.Nodes,
		peakMiB:   float64(after.Peak) / (1 << 20),
		snapshots: after.Snapshots - before.Snapshots,
	}
	return s, err
}

// newQueue creates a queue and returns its clients.
func (m *measurement) newQueue(ctx context.Context, count int) ([]load.Client, error) {
	q := system.Queue{Name: fmt.Sprint(m.name, "-", len(m.queues)), Operation: operations[m.workload]}
	m.queues = append(m.queues, q)
	leader, err := m.cluster.Create(ctx, q)
	if err != nil {
		return nil, err
	}
	return m.connect(ctx, q, count, func(i int) int {
		if m.workload == atLeader {
			return leader
		}
		// The first client connects to a follower, as two out of three clients do. Otherwise
		// the result of a single client would depend on which node won the election.
		return leader + 1 + i
	})
}

// everyNode spreads clients evenly over the nodes.
func everyNode(client int) int { return client }

// connect connects client i to node(i), modulo the number of nodes.
func (m *measurement) connect(ctx context.Context, q system.Queue, count int, node func(i int) int) (clients []load.Client, err error) {
	clients = make([]load.Client, count)
	for i := range clients {
		if clients[i], err = m.cluster.Connect(ctx, q, node(i)%system.Nodes); err != nil {
			return nil, err
		}
	}
	return clients, nil
}

// runMixed first measures large sends, one at a time. It then measures small sends to another queue, while
// all the given clients make large sends concurrently.
func (m *measurement) runMixed(ctx context.Context, large []load.Client) (s sample, err error) {
	small, err := m.newQueue(ctx, openLoopClients)
	if err != nil {
		return s, err
	}
	ctx = m.site.WhileFree(ctx, minFreeDisk)
	alone, trickle := m.plan, m.plan
	alone.Duration /= 10
	trickle.Size, trickle.Rate = smallPayload, smallRate

	s.alone = load.Run(ctx, alone, large[:1])
	saturated, done := context.WithCancel(ctx)
	result := make(chan load.Result)
	go func() { result <- load.Run(saturated, trickle, small) }()
	s.saturating = load.Run(ctx, m.plan, large)
	done()
	s.Result = <-result
	return s, nil
}
