package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// These are the names in a run's results directory.
const (
	HistoryFile = "history.jsonl"
	NodesDir    = "nodes"
)

// runnerProcess is the client number of the requests that the runner itself sends.
const runnerProcess = -1

// Config describes a run.
type Config struct {
	Cluster  deploy.Cluster
	Workload workload.Workload
	Faults   []nemesis.Fault
	// Header is written at the start of the run's history. The caller sets its fields Seed, Workload, Faults,
	// Deploy, Concurrency, Rate, TimeMs and EveryMs.
	Header   history.Header
	Dir      string
	Timeout  time.Duration                    // the timeout of one request
	Patience time.Duration                    // the timeout for the cluster to become ready, and for each phase after the faults
	Log      func(format string, args ...any) // prints progress; must be safe for concurrent use
}

// run is the state of a run in progress.
type run struct {
	Config
	rec     *history.Recorder
	api     *client.Client
	targets []client.Target // the nodes at the start of the current phase
}

// Run executes a run and writes its history. An error means that the run could not be
// completed, and implies nothing about the cluster's correctness. The checkers judge that from
// the history.
func Run(ctx context.Context, c Config) error {
	c.Header.Nodes = append(c.Header.Nodes, c.Cluster.Nodes()...)
	for _, f := range c.Faults {
		c.Header.ClockToleranceMs = max(c.Header.ClockToleranceMs, f.ClockToleranceMs)
	}
	rec, err := history.Create(filepath.Join(c.Dir, HistoryFile), c.Header)
	if err != nil {
		return err
	}
	r := &run{Config: c, rec: rec, api: client.New(rec, "jepsen", c.Timeout)}
	defer r.api.Close()
	r.targets = r.nodes()
	stop := r.watchDigests(ctx)
	err = r.all(ctx)
	stop()
	r.recordExits()
	if err == nil {
		err = r.dumpLogs(ctx)
	}
	if cerr := c.Cluster.Collect(filepath.Join(c.Dir, NodesDir), false); err == nil {
		err = cerr
	}
	r.recordCrashes()
	if cerr := rec.Close(); err == nil {
		err = cerr
	}
	return err
}

// nodes returns the targets of the cluster's current nodes.
func (r *run) nodes() (targets []client.Target) {
	for _, node := range r.Cluster.Nodes() {
		targets = append(targets, r.Cluster.Target(node))
	}
	return targets
}

// all executes the phases in order. If the cluster does not complete a phase, the method stops and returns
// nil. The checkers then report that the next phase is missing from the history.
func (r *run) all(ctx context.Context) error {
	if err := r.setUp(ctx); err != nil {
		return err
	}
	r.rec.Phase(history.PhaseRun)
	r.load(ctx)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("the run was interrupted: %w", err)
	}

	r.targets = r.nodes()
	r.rec.Phase(history.PhaseHeal)
	r.Log("heal")
	if err := nemesis.Heal(r.Cluster); err != nil {
		return fmt.Errorf("heal: %w", err)
	}
	if !r.within(ctx, func(ctx context.Context) bool { return deploy.AwaitReady(ctx, r.Cluster) == nil }) {
		r.Log("the cluster is still unhealthy after %v", r.Patience)
		return nil
	}
	r.rec.Phase(history.PhaseRetry)
	r.Log("resolve outstanding requests")
	if !r.within(ctx, r.settle) {
		return nil
	}
	r.rec.Phase(history.PhaseRead)
	r.readAll()
	r.rec.Phase(history.PhaseDrain)
	r.Log("drain the queues")
	if !r.within(ctx, r.drainAll) {
		return nil
	}
	r.readAll()
	r.rec.Phase(history.PhaseEnd)
	return nil
}

// within runs a step with r.Patience as its timeout.
func (r *run) within(ctx context.Context, step func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	return step(ctx)
}

// session returns a session for the runner's own requests.
func (r *run) session(unit int64) *workload.Session {
	return workload.NewSession(r.api, r.targets, r.Header.Seed, runnerProcess, unit)
}

// setUp waits until the cluster is ready, and creates the queues.
func (r *run) setUp(ctx context.Context) error {
	ready, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	if err := deploy.AwaitReady(ready, r.Cluster); err != nil {
		return fmt.Errorf("the cluster does not start: %w", err)
	}
	s := r.session(0)
	for _, q := range r.Workload.Queues() {
		o := q.Create(ctx, s)
		for o.Outcome != history.OK && o.ErrorKind != "queue_exists" {
			if ready.Err() != nil {
				return fmt.Errorf("the queue %s cannot be created: %d %s", q.Name, o.Status, o.Error)
			}
			time.Sleep(100 * time.Millisecond)
			o = q.Create(ctx, s)
		}
	}
	if w, ok := r.Workload.(workload.Prefilled); ok {
		r.Log("fill the cluster")
		limit := r.Patience + client.BallastRetention // A workload may wait for its messages to expire.
		filling, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if w.Fill(filling, s, r.Header.BacklogBytes); filling.Err() != nil {
			return fmt.Errorf("the cluster did not accept the workload's initial messages within %v", limit)
		}
	}
	return nil
}

// load runs the clients and faults for the configured duration.
func (r *run) load(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(r.Header.TimeMs)*time.Millisecond)
	defer cancel()
	var busy sync.WaitGroup
	if w, ok := r.Workload.(workload.Bounded); ok {
		arrived := w.Limit(r.Header.Messages)
		busy.Go(func() {
			select {
			case <-arrived:
				cancel()
			case <-ctx.Done():
			}
		})
	}
	if r.Header.DropResponses > 0 {
		nemesis.DropResponses(r.Cluster, r.Header.DropResponses)
	}
	var calling sync.RWMutex // read-locked by each client while it runs [workload.Workload.Unit]
	plan := nemesis.Plan{
		Quiet: func() func() {
			calling.Lock()
			return calling.Unlock
		},
		Faults: r.Faults, Every: time.Duration(r.Header.EveryMs) * time.Millisecond,
		Seed: r.Header.Seed, Cluster: r.Cluster, Rec: r.rec, Log: r.Log,
	}
	busy.Go(func() { plan.Run(ctx) })
	for i := range r.Header.Concurrency {
		busy.Go(func() { r.client(ctx, i, &calling) })
	}
	busy.Wait()
}

// client executes units of work in a loop, at its share of the total rate.
func (r *run) client(ctx context.Context, number int, calling *sync.RWMutex) {
	var interval time.Duration
	if r.Header.Rate > 0 {
		interval = time.Duration(r.Header.Concurrency) * time.Second / time.Duration(r.Header.Rate)
	}
	next := time.Now().Add(interval * time.Duration(number) / time.Duration(r.Header.Concurrency))
	for unit := int64(1); ; unit++ {
		if !sleepUntil(ctx, next) {
			return
		}
		calling.RLock()
		r.Workload.Unit(ctx, workload.NewSession(r.api, r.nodes(), r.Header.Seed, number, unit))
		calling.RUnlock()
		next = later(next.Add(interval), time.Now())
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// sleepUntil waits until the given time, and returns false if ctx ends first.
func sleepUntil(ctx context.Context, at time.Time) bool {
	t := time.NewTimer(time.Until(at))
	defer t.Stop()
	select {
	case <-t.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// settle lets the workload finish its pending work, such as sends whose outcome is still unknown. It
// returns false if ctx ends first.
func (r *run) settle(ctx context.Context) bool {
	r.Workload.Finish(ctx, r.session(1))
	return ctx.Err() == nil
}

// recordExits adds each unexpected exit of a node to the history.
func (r *run) recordExits() {
	s, ok := r.Cluster.(deploy.Supervised)
	if !ok {
		return
	}
	now, wall := r.rec.Now(), time.Now()
	for _, e := range s.Exits() {
		at := now - int64(wall.Sub(e.At))
		r.rec.Fault(history.Fault{Name: checker.FaultExit, Target: e.Node, Detail: e.Detail, Start: at, End: at})
	}
}

// crash matches a log line that reports a panic, a fatal error or a data race.
var crash = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE).*$`)

// recordCrashes adds each crash that appears in the nodes' logs to the history.
func (r *run) recordCrashes() {
	logs, _ := filepath.Glob(filepath.Join(r.Dir, NodesDir, "*", "log")) // The pattern is valid, so Glob cannot fail.
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil {
			continue
		}
		node := filepath.Base(filepath.Dir(path))
		for _, found := range crash.FindAll(text, 5) {
			now := r.rec.Now()
			r.rec.Fault(history.Fault{Name: checker.FaultPanic, Target: node, Detail: string(found), Start: now, End: now})
		}
	}
}
