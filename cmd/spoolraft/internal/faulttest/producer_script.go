package faulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

const (
	// holdTime is the longest delay that a rule can have. Such a delay is no fault: it holds a send until the
	// test ends the rule.
	holdTime = 90 * time.Second
	// stepTries is how many sends may escape a step's fault before the step is skipped. A send escapes if the
	// fault does not apply to it, or if it arrives while the rules are being added.
	stepTries = 3
)

// step is what happens to the producer's next send, at whichever node that arrives.
type step struct {
	fault         client.FaultRule // without its operation and destination; zero lets the send through
	chance        float64          // if set, sends pass until one is picked with this probability
	holdsResponse bool             // whether the send is held after it is stored, instead of before
	onlyBatches   bool
}

// script takes a cluster through the steps of a case. Nodes do not share a rule's count, so each step holds
// its send until all nodes have the next step. A producer then meets the same faults whether or not it fails over.
type script struct {
	nodes    []Node
	scope    client.FaultRule // the spool, and the queue or topic
	seed     uint32
	steps    []step // the current one and those after it
	tries    int    // of the current step
	injected uint64 // the number of faults before the current try
}

func isHold(r client.FaultRule) bool { return r.DelayMs == holdTime.Milliseconds() }

// rules returns the rules of the current step. Only sends match them, so that nothing else uses up a count.
func (s *script) rules() (rules []client.FaultRule) {
	if len(s.steps) == 0 {
		return nil
	}
	current, operation := s.steps[0], "send"
	if s.scope.Topic != "" {
		operation = "publish"
	}
	if current.onlyBatches {
		operation += "_batch"
	}
	hold := client.FaultRule{Fault: "delay", When: before, DelayMs: holdTime.Milliseconds(), Count: 1, Probability: current.chance}
	if current.holdsResponse {
		hold.When = after
	}
	if current.fault.Fault == "refuse" {
		hold.Count = 0 // All sends wait, so that none closes the port while the rules are being added.
	}
	for _, r := range []client.FaultRule{hold, current.fault} {
		if r.Fault == "" {
			continue
		}
		r.Operation = operation
		r.Spool, r.Queue, r.Topic = s.scope.Spool, s.scope.Queue, s.scope.Topic
		r.Seed = new(s.seed + uint32(len(s.steps)))
		rules = append(rules, r)
	}
	return rules
}

// arm gives the current step to all nodes.
func (s *script) arm(ctx context.Context) error {
	return forEach(s.nodes, func(_ int, n Node) error {
		for _, r := range s.rules() {
			if _, err := n.AddFault(ctx, r); err != nil {
				return fmt.Errorf("%s: %w", n.Address, err)
			}
		}
		return nil
	})
}

// placed is the state of the case's rules at each node, in the order of the nodes.
type placed [][]client.FaultRule

// read returns the case's rules. If a node fails, it still returns those of the others.
func (s *script) read(ctx context.Context) (placed, error) {
	all := make(placed, len(s.nodes))
	return all, forEach(s.nodes, func(i int, n Node) error {
		rules, err := n.Faults(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", n.Address, err)
		}
		all[i] = slices.DeleteFunc(rules, func(r client.FaultRule) bool {
			return r.Spool != s.scope.Spool || r.Queue != s.scope.Queue || r.Topic != s.scope.Topic
		})
		return nil
	})
}

// apply ends or removes the selected rules.
func (s *script) apply(ctx context.Context, change func(Node, context.Context, string) error, all placed, selected func(client.FaultRule) bool) error {
	return forEach(s.nodes, func(i int, n Node) error {
		return forEach(all[i], func(_ int, r client.FaultRule) error {
			if !selected(r) {
				return nil
			}
			return change(n, ctx, r.ID)
		})
	})
}

// These select rules.
func isActive(r client.FaultRule) bool  { return !r.Ended }
func isWaiting(r client.FaultRule) bool { return !r.Ended && r.Injected == 0 }
func isHolding(r client.FaultRule) bool { return !r.Ended && r.Injected > 0 && isHold(r) }
func hasStruck(r client.FaultRule) bool { return r.Injected > 0 && !isHold(r) }
func isSpent(r client.FaultRule) bool   { return r.Ended && !hasStruck(r) }

// holder returns the index of a node that holds a send, or -1.
func (p placed) holder() int {
	return slices.IndexFunc(p, func(rules []client.FaultRule) bool { return slices.ContainsFunc(rules, isHolding) })
}

// count returns the statistics of the faults.
func (p placed) count() (v Verdict) {
	for _, r := range slices.Concat(p...) {
		v.countKeys(r)
		if hasStruck(r) {
			v.Count(r)
		}
	}
	return v
}

// advance replaces the current step with the next, and then lets the held send go on to its fault.
func (s *script) advance(ctx context.Context, now placed) error {
	injected := now.count().Injected
	escaped := s.steps[0].fault.Fault != "" && injected == s.injected
	s.injected = injected
	if s.tries++; !escaped || s.tries == stepTries {
		s.steps, s.tries = s.steps[1:], 0
	}
	return cmp.Or(
		s.apply(ctx, Node.EndFault, now, isWaiting),
		s.apply(ctx, Node.ClearFault, now, isSpent), // A node has room for a limited number of rules.
		s.arm(ctx),
		s.apply(ctx, Node.EndFault, now, isHolding),
	)
}

// end ends the case's rules, which lets all delayed sends go on.
func (s *script) end(ctx context.Context) error {
	s.steps = nil
	now, err := s.read(ctx)
	return errors.Join(err, s.apply(ctx, Node.EndFault, now, isActive))
}

// remove ends and removes the case's rules.
func (s *script) remove(ctx context.Context) error {
	now, err := s.read(ctx)
	return errors.Join(err, s.apply(ctx, Node.EndFault, now, isActive), s.apply(ctx, Node.ClearFault, now, func(client.FaultRule) bool { return true }))
}
