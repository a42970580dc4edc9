package sim

import (
	"slices"
	"sync"
	"time"
)

// tenure is a leadership that must last, because one follower alone can explain all faults since the
// last check.
type tenure struct {
	leader   *process
	term     uint64
	suspects []*machine // the followers that had a part in every fault
}

// beginTenure requires the leader to stay, if it has a quorum without any one follower.
func (r *run) beginTenure() {
	r.tenure = nil
	if leader := r.leader(); leader != nil && r.count(voter) >= 3 {
		followers := slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return m == leader.machine })
		r.tenure = &tenure{leader, leader.Status().Term, followers}
	}
}

// blame records a fault of a machine, or of the link between two.
func (r *run) blame(involved ...*machine) {
	r.calm = false
	if t := r.tenure; t != nil {
		if t.suspects = slices.DeleteFunc(t.suspects, func(m *machine) bool { return !slices.Contains(involved, m) }); len(t.suspects) == 0 {
			r.tenure = nil
		}
	}
}

// checkTenure reports a needless election. A leader with damaged payloads may transfer leadership.
func (r *run) checkTenure() {
	if t := r.tenure; t != nil && !t.leader.machine.damaged {
		for _, p := range r.processes() {
			if term := p.Status().Term; term > t.term {
				r.violate(ruleElection, "%s is in term %d, although %s led term %d with a healthy quorum", p.machine.name, term, t.leader.machine.name, t.term)
			}
		}
	}
}

// awaitFailover sends through every machine but "it", and requires all acknowledgements in time. The
// first attempts may still go to the old leader. Two voters have no quorum without it.
func (r *run) awaitFailover(s Step) {
	if r.count(voter) < 3 {
		return
	}
	begun := time.Now()
	var senders sync.WaitGroup
	for _, m := range r.resolve("others") {
		if p := m.running(); p != nil {
			senders.Go(func() {
				c, open := &client{run: r, only: p}, []*message{r.ledger.newMessage(0, true)}
				for len(c.send(open)) > 0 && time.Since(begun) <= s.Duration {
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
	}
	senders.Wait()
	if took := time.Since(begun); took > s.Duration {
		r.violate(ruleFailover, "a send through another node than %s had no acknowledgement for %v", r.it.name, took)
	}
}
