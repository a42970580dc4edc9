package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
)

// This file checks the cluster while its faults last.

// The slowest hardware that the manual supports.
const (
	maxFsync     = time.Second
	maxRoundTrip = 300 * time.Millisecond
	minMbit      = 10
)

// verdictTime is how long the reported health may contradict what clients get. The slowest verdict is
// readiness, which outlasts a stall by up to 20 seconds.
const verdictTime = 30 * time.Second

// endure leaves all faults in place. It waits until writes work, if the faults leave a working quorum, and
// until the reported health agrees. It does nothing while the members change or payloads may be missing.
func (r *run) endure(Step) {
	if len(r.where(func(m *machine) bool { return m.role != voter || m.damaged || m == r.small })) > 0 {
		return
	}
	r.report.Events["endure"]++
	for worked, agreed := time.Now(), time.Now(); r.wait(time.Second); {
		before, _ := r.consensus.progress()
		through := r.probe()
		after, _ := r.consensus.progress()
		quorum := r.workingQuorum(nil, r.where((*machine).sound))
		owed, dispute := through == nil && quorum, r.disputeHealth(through, quorum, after > before)
		if !owed {
			worked = time.Now()
		}
		if dispute == nil {
			agreed = time.Now()
		}
		switch {
		case !owed && dispute == nil:
			return
		case time.Since(agreed) > verdictTime:
			r.violate(ruleHealth, "after %v: %v", verdictTime, dispute)
		case time.Since(worked) > recoveryTime:
			r.violate(ruleService, "the faults leave a working quorum, but no node has accepted a write for %v", recoveryTime)
		}
	}
}

// probe writes through all nodes at once, and returns the first that succeeds, or nil. The write needs large
// packets.
func (r *run) probe() *process {
	write := staleWrite(simnet.MTU)
	all := r.processes()
	results := make(chan *process, len(all))
	for _, p := range all {
		go func() {
			if out := (&client{run: r, only: p}).do(write)[0]; out.Err != nil {
				p = nil
			}
			results <- p
		}()
	}
	for range all {
		if p := <-results; p != nil {
			return p
		}
	}
	return nil
}

// sound reports whether a machine runs within the supported limits.
func (m *machine) sound() bool {
	c := m.conditions()
	return m.running() != nil && !c.noSpace && c.fsync <= maxFsync && c.apply == 0 && c.clock == 0
}

// workingQuorum reports whether some of the candidates complete the group to a quorum whose links are all
// within the supported limits.
func (r *run) workingQuorum(group, candidates []*machine) bool {
	for i, m := range candidates {
		apart := func(other *machine) bool {
			path := r.net.Path(m.name, other.name)
			return path.Cut || path.Impaired || path.Delay > maxRoundTrip
		}
		if !slices.ContainsFunc(group, apart) && r.workingQuorum(append(group, m), candidates[i+1:]) {
			return true
		}
	}
	return len(group) > r.count(voter)/2
}

// mayLeadWithout reports whether some node has intact links to a quorum once the given one has stopped.
func (r *run) mayLeadWithout(stopped *machine) bool {
	able := func(m *machine) bool { return m != stopped && m.running() != nil && !m.conditions().noSpace }
	return slices.ContainsFunc(r.where(able), func(leader *machine) bool {
		reached := r.where(func(m *machine) bool {
			path := r.net.Path(leader.name, m.name)
			return able(m) && (m == leader || !path.Cut && !path.Impaired)
		})
		return len(reached) > r.count(voter)/2
	})
}

// disputeHealth returns an error if a node's report contradicts the last probe, which succeeded through
// the given process or, if that is nil, through none.
func (r *run) disputeHealth(through *process, quorum, committed bool) error {
	needed := r.where(func(m *machine) bool { return !r.mayLeadWithout(m) })
	for _, p := range r.processes() {
		switch o := p.Overview(context.Background()); {
		case through == nil && !committed && o.Healthy:
			return fmt.Errorf("nothing is committed, but %s reports a healthy cluster: %s", p.machine.name, show(o))
		case through != nil && quorum && p.Leads() && (!o.Healthy || p.Ready() != nil):
			return fmt.Errorf("writes work, but the leader %s reports otherwise (readiness: %v): %s", p.machine.name, p.Ready(), show(o))
		case o.MayFail > 0 && len(needed) > 0:
			return fmt.Errorf("%s reports that %d more may fail, but the cluster needs %s: %s", p.machine.name, o.MayFail, needed[0].name, show(o))
		case through == nil && !committed && p.Ready() == nil && !r.reference.scarce.Load():
			return fmt.Errorf("nothing is committed, but %s is ready", p.machine.name)
		}
	}
	return nil
}

// steady requires that no other leader is elected for the step's duration.
func (r *run) steady(s Step) {
	_, before := r.consensus.progress()
	r.wait(s.Duration)
	if _, after := r.consensus.progress(); after > before {
		r.violate(ruleElection, "the leader of term %d was replaced in term %d, although no other node could do better", before, after)
	}
}
