package sim

import (
	"slices"
	"sync"
	"time"
)

// tenure is a period in which the simulator requires that no election happens. It begins when the
// simulator has checked that the cluster has recovered. It continues while all faults involve the same
// follower, because the leader and the other followers are then still a healthy quorum.
type tenure struct {
	leader   *process
	term     uint64
	suspects []*machine // the followers that were involved in every fault since this period began
}

// beginTenure starts to require that the current leader stays in office. It does so only with three or
// more voters, because only then does the leader keep its quorum when one follower fails.
func (r *run) beginTenure() {
	r.tenure = nil
	if leader := r.leader(); leader != nil && r.count(voter) >= 3 {
		followers := slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return m == leader.machine })
		r.tenure = &tenure{leader, leader.Status().Term, followers}
	}
}

// blame records a fault of one machine, or of the link between two machines. The simulator requires the
// leader to stay in office as long as all faults involve one and the same follower. Once that is no longer
// so, an election is justified, and blame drops the requirement.
func (r *run) blame(involved ...*machine) {
	r.calm = false
	if t := r.tenure; t != nil {
		if t.suspects = slices.DeleteFunc(t.suspects, func(m *machine) bool { return !slices.Contains(involved, m) }); len(t.suspects) == 0 {
			r.tenure = nil
		}
	}
}

// checkTenure reports a violation if an election has happened during r.tenure, a period in which the
// leader has a healthy quorum and must stay in office. It exempts a leader whose payloads are damaged on
// disk, because such a leader may deliberately transfer leadership.
func (r *run) checkTenure() {
	if t := r.tenure; t != nil && !t.leader.machine.damaged {
		for _, p := range r.processes() {
			if term := p.Status().Term; term > t.term {
				r.violate(ruleElection, "%s is in term %d, although %s led term %d with a healthy quorum", p.machine.name, term, t.leader.machine.name, t.term)
			}
		}
	}
}

// awaitFailover sends a message through every running machine except the failed leader, and requires all
// acknowledgements within the step's duration. It retries, because the first attempts may still go to the
// old leader. It does nothing in a cluster of one or two voters, which has no quorum without the old
// leader.
func (r *run) awaitFailover(s Step) {
	if r.count(voter) < 3 {
		return
	}
	begun := time.Now()
	var senders sync.WaitGroup
	for _, m := range r.resolve("others") {
		if p := m.running(); p != nil {
			senders.Go(func() {
				for c := (&client{run: r, only: p}); time.Since(begun) <= s.Duration; time.Sleep(10 * time.Millisecond) {
					sent := []*message{r.ledger.newMessage(0, true)} // A refused message must never be sent again.
					if c.send(sent); len(r.ledger.repeatable(sent)) > 0 {
						return
					}
				}
			})
		}
	}
	senders.Wait()
	if took := time.Since(begun); took > s.Duration {
		r.violate(ruleFailover, "a send through another node than %s had no acknowledgement for %v", r.it.name, took)
	}
}
