package sim

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
)

// This file checks the promise that a quorum of good nodes keeps serving, whatever is wrong with the rest.

// livenessTime is the time in which the manual promises that.
const livenessTime = 30 * time.Second

// healQuorum ends the faults of one quorum, and leaves all others in place. A quorum of nodes must then accept writes.
// The quorum leaves out the step's nodes if it can. The step does nothing while the members change.
func (r *run) healQuorum(s Step) {
	if len(r.where(func(m *machine) bool { return m.role != voter || m.astray || m == r.small })) > 0 {
		return
	}
	r.report.Events["heal-quorum"]++
	quorum := r.pickQuorum(r.resolve(s.Targets[0]))
	for _, m := range quorum {
		r.log.Info("the quorum has " + m.name)
		m.heal()
		for _, to := range quorum {
			r.net.Mend(m.name, to.name)
		}
	}
	var served atomic.Bool
	for begun := time.Now(); !served.Load() && r.failure.Load() == nil; r.wait(time.Second / 2) {
		if time.Since(begun) > livenessTime {
			r.violate(ruleLiveness, "%d voters are without faults, but as many nodes have not accepted a write in %v", len(quorum), livenessTime)
		}
		for _, m := range quorum {
			m.start() // A node that has exited over a fault of its disk is restarted, as by a supervisor.
		}
		r.writeThroughAll(len(quorum), &served)
	}
}

// idle pauses the clients until the next check. The machines that are down stay so, unless the clients need
// them for a quorum, as they can after an earlier step has removed a voter.
func (r *run) idle(Step) {
	down := r.where(func(m *machine) bool { return m.running() == nil })
	othersAreAQuorum := 2*len(down) < r.count(voter)
	for _, m := range down {
		m.heldDown = othersAreAQuorum
	}
	r.pauseClients()
	for _, m := range down {
		m.heldDown = false
	}
}

// pickQuorum returns a random quorum with as few of the given machines as possible.
func (r *run) pickQuorum(avoided []*machine) (quorum []*machine) {
	for len(quorum) <= r.count(voter)/2 {
		rest := r.where(func(m *machine) bool { return !slices.Contains(quorum, m) })
		preferred := slices.DeleteFunc(slices.Clone(rest), func(m *machine) bool { return slices.Contains(avoided, m) })
		if len(preferred) > 0 {
			rest = preferred
		}
		quorum = append(quorum, oneOf(r.dice, rest...))
	}
	return quorum
}

// writeThroughAll starts a write through each node, and sets served once the needed number of them have succeeded.
func (r *run) writeThroughAll(needed int, served *atomic.Bool) {
	var accepted atomic.Int64
	for _, p := range r.processes() {
		r.operators.Go(func() {
			if out := (&client{run: r, only: p}).do(staleWrite(simnet.MTU))[0]; out.Err != nil {
				return
			}
			if accepted.Add(1) == int64(needed) {
				served.Store(true)
			}
		})
	}
}

// loseLarge makes a machine lose all large packets that it sends or receives, including those of its clients.
func loseLarge(m *machine, _ Step) {
	m.injectFault(func(c *conditions) { c.losesLarge = true })
	for _, other := range m.run.machines {
		m.run.net.LoseLarge(m.name, other.name)
		m.run.net.LoseLarge(other.name, m.name)
	}
}
