package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/parallel"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// faultNode is a node that has fault rules of its own.
type faultNode struct {
	*client.Client
	address string
	state   client.FaultState // as of the last call of refresh
}

func (n *faultNode) refresh(ctx context.Context) error {
	state, err := n.FaultState(ctx)
	if err == nil {
		n.state = state
	}
	return err
}

// faultSet is the nodes at a command's addresses, whose rules the fault commands treat as one set. Nodes
// that share their rules, as those of "spoolraft dev" do, appear once.
type faultSet struct {
	nodes   []*faultNode
	skipped []string // the addresses that are unreachable, or whose node has no fault injection
}

// faultSet finds the nodes at all addresses, and reads their rules if there are several. It names each node
// that it must skip, with the given consequence, and fails if none is left.
func (r *remote) faultSet(ctx context.Context, stderr io.Writer, consequence string) (s faultSet, err error) {
	addresses := r.addresses()
	all, failures := make([]*faultNode, len(addresses)), make([]error, len(addresses))
	for i, address := range addresses {
		all[i] = &faultNode{address: address}
		if all[i].Client, err = r.clientOf([]string{address}); err != nil {
			return s, err
		}
	}
	if len(all) == 1 {
		return faultSet{nodes: all}, nil
	}
	_ = parallel.Read(len(all), func(i int) error {
		failures[i] = all[i].refresh(ctx)
		return nil
	})
	if !slices.Contains(failures, nil) {
		return s, explainNoFaults(cmp.Or(failures...))
	}
	for i, n := range all {
		e, failed := errors.AsType[*client.Error](failures[i])
		sharesRules := func(other *faultNode) bool { return other.state.Injector == n.state.Injector }
		switch {
		case failed && e.Status == 0:
			term.Notef(stderr, "warning: %s cannot be reached, so %s", n.address, consequence)
			s.skipped = append(s.skipped, n.address)
		case failed && e.Status == http.StatusNotFound:
			term.Notef(stderr, "warning: %s was started without --faults, so it injects nothing", n.address)
			s.skipped = append(s.skipped, n.address)
		case failures[i] != nil:
			return s, fmt.Errorf("%s: %w", n.address, failures[i])
		case !slices.ContainsFunc(s.nodes, sharesRules):
			s.nodes = append(s.nodes, n)
		}
	}
	return s, nil
}

// add gives a rule to the nodes, which are some or all of the set. It gets the same id and seed at each.
func (s faultSet) add(ctx context.Context, rule client.FaultRule, nodes []*faultNode) (added client.FaultRule, err error) {
	id := s.nextID()
	for i, n := range nodes {
		if rule.ID = ""; n.state.NextID != "" {
			rule.ID = id
		}
		if added, err = n.AddFault(ctx, rule); err != nil {
			return added, exit.AfterSome(s.at(n, err), i, "nodes that accepted the rule")
		}
		id, rule.Seed = added.ID, added.Seed
	}
	return added, nil
}

// nextID returns an id that no node has used. If a concurrent command takes it, the first node picks another.
func (s faultSet) nextID() string {
	next := uint64(1)
	for _, n := range s.nodes {
		id, _ := strconv.ParseUint(n.state.NextID, 10, 64) // The node has formatted it.
		next = max(next, id)
	}
	return strconv.FormatUint(next, 10)
}

// remove removes the rule with the given id from every node that has it, and fails if none does.
func (s faultSet) remove(ctx context.Context, id string) (err error) {
	removed := 0
	for _, n := range s.nodes {
		if err = n.ClearFault(ctx, id); err == nil {
			removed++
		} else if !errors.Is(err, ruleNotFound) {
			return exit.AfterSome(s.at(n, err), removed, "nodes that removed rule "+id)
		}
	}
	if removed == 0 {
		return err
	}
	return nil
}

const ruleNotFound client.Kind = "rule_not_found"

// clear removes all rules. If a node fails, it continues with the others.
func (s faultSet) clear(ctx context.Context) (err error) {
	cleared := 0
	for _, n := range s.nodes {
		if failed := n.ClearFaults(ctx); failed != nil {
			err = errors.Join(err, s.at(n, failed))
		} else {
			cleared++
		}
	}
	return exit.AfterSome(err, cleared, "nodes cleared")
}

// awaitSends waits until no node has a send in flight, and leaves each node's final counters in its state.
func (s faultSet) awaitSends(ctx context.Context, wait time.Duration) error {
	until := time.Now().Add(wait)
	for _, n := range s.nodes {
		err := n.refresh(ctx)
		for err == nil && n.state.PendingSends > 0 {
			if time.Now().After(until) {
				return exit.Failure{Err: fmt.Errorf("%d sends are still in flight, so the result is not final: increase --wait", n.state.PendingSends)}
			}
			time.Sleep(settlePause)
			err = n.refresh(ctx)
		}
		if err != nil {
			return s.at(n, err)
		}
	}
	return nil
}

// at explains a node's error, and names the node unless it is the only one.
func (s faultSet) at(n *faultNode, err error) error {
	if err = explainNoFaults(err); len(s.nodes)+len(s.skipped) > 1 {
		return fmt.Errorf("%s: %w", n.address, err)
	}
	return err
}

// sharedRule is a rule with the counters of all nodes that have it.
type sharedRule struct {
	client.FaultRule
	// These counters replace those of FaultRule, so that they are printed even if they are 0.
	Matched         uint64   `json:"matched"`
	Injected        uint64   `json:"injected"`
	HiddenSuccesses uint64   `json:"hiddenSuccesses"`
	Nodes           []string `json:"nodes"`
	// These replace those of FaultRule too, which has the counts of the first node.
	Keyed   uint64 `json:"keyed,omitempty"`
	Named   uint64 `json:"named,omitempty"`
	Keyless uint64 `json:"keyless,omitempty"`

	left uint64 // how many more faults the nodes may inject, if the rule has a count
}

func (r *sharedRule) include(f client.FaultRule, address string) {
	r.Matched += f.Matched
	r.Injected += f.Injected
	r.HiddenSuccesses += f.HiddenSuccesses
	r.Keyed += f.Keyed
	r.Named += f.Named
	r.Keyless += f.Keyless
	r.LongestWaitMs = max(r.LongestWaitMs, f.LongestWaitMs)
	r.Ended = r.Ended && f.Ended
	r.Nodes = append(r.Nodes, address)
	if !f.Ended {
		r.left += f.Count - min(f.Count, f.Injected)
	}
}

// rules merges the nodes' rules. Rules that were added to single nodes may share an id, and stay apart if
// they differ.
func (s faultSet) rules() []*sharedRule {
	all := []*sharedRule{}
	for _, n := range s.nodes {
		for _, f := range n.state.Items {
			at := slices.IndexFunc(all, func(r *sharedRule) bool { return sameRule(r.FaultRule, f) })
			if at < 0 {
				at, all = len(all), append(all, &sharedRule{FaultRule: f})
			}
			all[at].include(f, n.address)
		}
	}
	return all
}

// sameRule reports whether two rules differ in nothing but their statistics.
func sameRule(a, b client.FaultRule) bool {
	settings := func(f client.FaultRule) client.FaultRule {
		f.Seed, f.Matched, f.Injected, f.HiddenSuccesses, f.LongestWaitMs, f.Ended = nil, 0, 0, 0, 0, false
		f.Keyed, f.Named, f.Keyless = 0, 0, 0
		return f
	}
	return settings(a) == settings(b) && seedOf(a) == seedOf(b)
}

func seedOf(f client.FaultRule) string {
	if f.Seed == nil {
		return "-"
	}
	return count(*f.Seed)
}
