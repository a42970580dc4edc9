package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// Fault is a kind of fault.
type Fault struct {
	Name, About string
	needs       need
	// inject starts the fault, and returns an activeFault that can heal it.
	inject func(ctx context.Context, e *env) (activeFault, error)
	// shortest and longest bound how long the fault is held before it is healed.
	shortest, longest time.Duration
	// ClockToleranceMs is how far the fault may shift the timestamps of the cluster's Raft log entries away
	// from real time.
	ClockToleranceMs int64
}

// activeFault is one fault that was injected.
type activeFault struct {
	target, detail string
	broken         string                          // a guarantee that the cluster violated, if any
	heal           func(ctx context.Context) error // nil if there is nothing to heal
}

// env gives a fault access to the cluster, to randomness and to time.
type env struct {
	cluster        deploy.Cluster
	initialMembers []string // the cluster's members at the start of the run
	dice           dice.Dice
	maintenance    *sync.Mutex // held while a fault destroys data or changes the membership
	quiet          func() (resume func())
	sleep          func(context.Context, time.Duration) bool // returns false if the run ends first
	now            func() time.Time
}

// errNoTarget means that no node is currently eligible for the fault.
var errNoTarget = errors.New("no node is eligible at the moment")

// Known returns an error if any name is not the name of a fault.
func Known(names []string) error {
	for _, name := range names {
		if !slices.Contains(Names(), name) {
			return fmt.Errorf("there is no fault %q; there are %s", name, strings.Join(Names(), ", "))
		}
	}
	return nil
}

// Find returns the named faults, or an error if the deployment does not support one of them.
func Find(names []string, c deploy.Cluster) ([]Fault, error) {
	if err := Known(names); err != nil {
		return nil, err
	}
	var found []Fault
	for _, name := range names {
		i := slices.IndexFunc(all, func(f Fault) bool { return f.Name == name })
		if err := all[i].needs.missing(c); err != nil {
			return nil, fmt.Errorf("fault %s: %w", name, err)
		}
		found = append(found, all[i])
	}
	return found, nil
}

// Names lists the faults.
func Names() []string {
	var names []string
	for _, f := range all {
		names = append(names, f.Name)
	}
	return names
}

// List returns a description of the faults, one per line.
func List() string {
	var b strings.Builder
	for _, f := range all {
		fmt.Fprintf(&b, "  %-18s%s\n", f.Name, f.About)
	}
	return b.String()
}

// NeedsDisks reports whether any of the named faults requires simulated disks.
func NeedsDisks(names []string) bool {
	return slices.ContainsFunc(all, func(f Fault) bool { return f.needs == disks && slices.Contains(names, f.Name) })
}

// Plan says what to inject, and when.
type Plan struct {
	Faults  []Fault
	Every   time.Duration // the mean time between two faults
	Seed    uint64
	Cluster deploy.Cluster
	Quiet   func() (resume func()) // stops client requests until resume is called
	Rec     *history.Recorder
	Log     func(format string, args ...any) // prints progress; must be safe for concurrent use
}

// Run injects faults until ctx is done, and returns once they are healed.
func (p *Plan) Run(ctx context.Context) {
	var maintenance sync.Mutex
	var loops sync.WaitGroup
	initialMembers := p.Cluster.Nodes()
	for i, f := range p.Faults {
		e := &env{cluster: p.Cluster, initialMembers: initialMembers, dice: dice.New(p.Seed, "fault", f.Name, i), maintenance: &maintenance, quiet: p.Quiet, sleep: sleep, now: time.Now}
		loops.Go(func() { p.loop(ctx, f, e) })
	}
	loops.Wait()
}

// loop injects the fault f repeatedly. Each fault of the plan has its own loop, so the mean pause is
// p.Every times the number of faults. Together, the loops then inject a fault about once per p.Every.
func (p *Plan) loop(ctx context.Context, f Fault, e *env) {
	mean := p.Every * time.Duration(len(p.Faults))
	for {
		gap := e.dice.Between(mean/2, mean*3/2)
		hold := e.dice.Between(f.shortest, f.longest)
		if !sleep(ctx, gap) {
			return
		}
		p.once(ctx, f, e, hold)
	}
}

// once injects a fault, holds it, heals it and records it.
func (p *Plan) once(ctx context.Context, f Fault, e *env, hold time.Duration) {
	record := history.Fault{Name: f.Name, Start: p.Rec.Now()}
	active, err := f.inject(ctx, e)
	if errors.Is(err, errNoTarget) {
		return
	}
	record.Target, record.Detail, record.Broken, record.Struck = active.target, active.detail, active.broken, p.Rec.Now()
	p.Log("%s %s %s", f.Name, active.target, active.detail)
	sleep(ctx, hold)
	if active.heal != nil {
		// The fault must be healed even if the run has ended.
		err = errors.Join(err, active.heal(context.WithoutCancel(ctx)))
	}
	record.End = p.Rec.Now()
	if err != nil {
		record.Error = err.Error()
		p.Log("%s %s: %v", f.Name, active.target, err)
	}
	p.Rec.Fault(record)
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// anyRunning returns a random running node.
func (e *env) anyRunning() (string, error) {
	// Draw from all nodes, so that the same seed gives the same draws whichever nodes are running.
	nodes := e.cluster.Nodes()
	first := e.dice.IntN(len(nodes))
	for i := range nodes {
		if node := nodes[(first+i)%len(nodes)]; e.cluster.Running(node) {
			return node, nil
		}
	}
	return "", errNoTarget
}

// leader returns the current leader, or errNoTarget if there is none.
func (e *env) leader(ctx context.Context) (string, error) {
	node := e.cluster.Leader(ctx)
	if node == "" || !e.cluster.Running(node) {
		return "", errNoTarget
	}
	return node, nil
}

// some returns n distinct random nodes, sorted by name.
func (e *env) some(n int) []string {
	nodes := slices.Clone(e.cluster.Nodes())
	e.dice.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	nodes = nodes[:n]
	slices.Sort(nodes)
	return nodes
}

// majority returns the size of a quorum.
func (e *env) majority() int { return len(e.cluster.Nodes())/2 + 1 }

// startAll starts each of the nodes that is down.
func (e *env) startAll(nodes ...string) error {
	var errs []error
	for _, node := range nodes {
		errs = append(errs, e.cluster.Start(node))
	}
	return errors.Join(errs...)
}

// Heal undoes any remaining effects of faults.
func Heal(c deploy.Cluster) error {
	var errs []error
	if n, ok := c.(deploy.Networked); ok {
		n.Mesh().Clear()
	}
	disked, hasDisks := c.(deploy.Disked)
	hasDisks = hasDisks && disked.HasDisks() == nil
	clocked, hasClocks := c.(deploy.Clocked)
	isolator, isolates := c.(deploy.Isolator)
	for _, node := range c.Nodes() {
		if hasDisks {
			errs = append(errs, disked.HangSyncs(node, false), disked.BreakSyncs(node, false), disked.LeaveFree(node, -1))
		}
		if hasClocks {
			errs = append(errs, clocked.SetClock(node, 0))
		}
		if isolates {
			errs = append(errs, isolator.Isolate(node, false))
		}
		errs = append(errs, c.Pause(node, false), c.Start(node))
	}
	return errors.Join(errs...)
}
