package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

const (
	// recoveryTime is how long each stage of a recovery may take after all faults have ended.
	recoveryTime = time.Minute
	// minSweeps is by how many entries' worth the overdue expiries must fall in each recoveryTime that does not end
	// them. It is one a second, and a slow network carries about ten.
	minSweeps = int(recoveryTime / time.Second)
	// stuckTime is how long a follower may be stuck before its leader must stop counting it as healthy.
	stuckTime = 10 * time.Second
	// slownessMemory is how long a leader may still give way after it has stopped being slow.
	slownessMemory = 5 * time.Second
)

// check heals all faults and requires the cluster to recover. The clients pause meanwhile, because
// more traffic could get a stuck node moving by accident.
func (r *run) check() {
	if r.settle() {
		r.clients = startClients(r)
		r.calm = true
		r.checkTenure()
		r.beginTenure()
	}
}

func (r *run) settle() bool {
	r.undoMistakes()
	r.heal()
	isQuiet := r.pauseClients() && r.endStep()
	isAtRest := isQuiet && r.prepareQueues() && r.comeToRest()
	ok := isAtRest && r.closeWaits() && r.checkTenants()
	r.enlargeDisk()
	r.slowed = false
	var names []string
	for _, m := range r.where(func(*machine) bool { return true }) {
		m.become(voter)
		m.diskFailed.Store(false)
		names = append(names, m.name)
	}
	r.ledger.caughtUp(names)
	r.checks++
	return ok
}

// prepareQueues finishes the removals, and creates what the clients need.
func (r *run) prepareQueues() bool {
	stages := []func() error{r.finishRemovals, r.ensureQueues, r.ensureMirrors, r.ensureTopic}
	if r.small != nil { // The state must fit on the small disk.
		stages = append(stages, (&client{run: r}).drain)
	}
	return r.inTurn(stages...)
}

// comeToRest requires that all work ends, and that the nodes agree.
func (r *run) comeToRest() bool {
	if r.slowed && !r.wait(slownessMemory) {
		return false
	}
	return r.awaitSweeps() && r.eventually(r.converged) && r.require(ruleAccounts, r.balanced)
}

// awaitSweeps requires that the leader owes the log nothing within recoveryTime. It grants that time again only
// while the overdue expiries keep falling, because an entry applies a limited number of them.
func (r *run) awaitSweeps() bool {
	for {
		before := r.reference.image()
		err := r.awaitRecovery(r.reference.idle)
		if err == nil || r.failure.Load() != nil {
			return r.failure.Load() == nil
		}
		now := time.Now()
		owed := sweepsUntil(r.reference.image(), now)
		fallen := sweepsUntil(before, now) - owed
		if owed == 0 || fallen < minSweeps {
			r.violate(ruleProgress, "for %v, %v: overdue expiries need %d more entries, which is only %d fewer than before", recoveryTime, err, owed, fallen)
			return false
		}
	}
}

// sweepsUntil returns how many empty entries a state needs to apply all expiries that are due at the given time.
func sweepsUntil(state *fsm.Image, until time.Time) (entries int) {
	var saved bytes.Buffer
	check(snapshot.Write(&saved, state))
	m, err := snapshot.Read(&saved)
	check(err)
	for ; ; entries++ {
		if dueMs, ok := m.NextDueMs(); !ok || dueMs > until.UnixMilli() {
			return entries
		}
		m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: until.UnixMilli()})
	}
}

// balanced returns an error unless every node's accounts of work under way are 0. What a node fails to give
// back lowers its limits for good, but clients notice that only under a later load.
func (r *run) balanced() error {
	for _, p := range r.processes() {
		open := p.accounts()
		maps.DeleteFunc(open, func(_ string, count int) bool { return count == 0 })
		if len(open) > 0 {
			return fmt.Errorf("%s has no work, but counts %v", p.machine.name, open)
		}
	}
	return nil
}

// checkWithout heals all faults but keeps the machine m down. If the remaining voters form a quorum, they
// must accept writes.
func checkWithout(m *machine, _ Step) {
	r := m.run
	others := r.where(func(other *machine) bool { return other != m && other.role == voter && other != r.small })
	if len(others) <= r.count(voter, joining, replacing, leaving)/2 {
		return
	}
	m.crash(false)
	m.heldDown = true
	r.heal()
	r.eventually(r.ensureQueues)
	m.heldDown = false
}

// finish ends a simulation with a final audit. Every message that was stored or whose send was
// acknowledged must be delivered, and repeating a send with the same deduplication key must return the
// original message id. That holds also after the rebuild that the setup asks for.
func (r *run) finish() {
	if !r.settle() {
		return
	}
	if r.Rebuild != "" && r.isUndamaged() && !r.rebuild() {
		return
	}
	auditor := &client{run: r}
	if r.inTurn(auditor.drain, auditor.repeatAllKeys, auditor.auditTopic, r.auditResults, r.converged) {
		r.ledger.close()
	}
}

// eventually requires a condition under the rule of progress.
func (r *run) eventually(condition func() error) bool { return r.require(ruleProgress, condition) }

// inTurn awaits one condition after another, and stops at the first that fails.
func (r *run) inTurn(conditions ...func() error) bool {
	for _, condition := range conditions {
		if !r.eventually(condition) {
			return false
		}
	}
	return true
}

// require breaks the rule unless the condition holds within recoveryTime.
func (r *run) require(broken rule, condition func() error) bool {
	err := r.awaitRecovery(condition)
	if err != nil {
		r.violate(broken, "%v after all faults ended: %v", recoveryTime, err)
	}
	return err == nil
}

// awaitRecovery calls condition until it returns nil, for at most recoveryTime, and returns its last error. Meanwhile it
// restarts the nodes that exit, as a supervisor would.
func (r *run) awaitRecovery(condition func() error) error {
	for end := time.Now().Add(recoveryTime); r.failure.Load() == nil; r.wait(100 * time.Millisecond) {
		for _, m := range r.machines {
			m.start()
		}
		if err := condition(); err == nil || time.Now().After(end) {
			return err
		}
	}
	return errors.New("the run has broken a rule")
}

// pauseClients stops the clients and operators, and waits until they have finished their current requests,
// including any retries.
func (r *run) pauseClients() bool {
	if r.clients == nil {
		return true
	}
	close(r.clients.stop)
	done := make(chan struct{})
	go func(c *clients) {
		c.running.Wait()
		r.operators.Wait()
		close(done)
	}(r.clients)
	r.clients = nil
	return r.eventually(func() error {
		select {
		case <-done:
			return nil
		default:
			return errors.New("a client is still retrying a request")
		}
	})
}

// finishRemovals removes the machines that are leaving from the cluster, and turns them into spares, which
// can join again later.
func (r *run) finishRemovals() error {
	for _, m := range r.where(func(m *machine) bool { return m.role == leaving }) {
		leader := r.leader()
		if leader == nil {
			return errors.New("there is no leader")
		}
		err := leader.Remove(context.Background(), m.name, "")
		if refusal, ok := errors.AsType[*cluster.Refusal](err); err != nil && (!ok || refusal.Reason != cluster.RefusedNotFound) {
			return fmt.Errorf("%s cannot be removed: %w", m.name, err)
		}
		m.wipe(spare)
		r.removals.Delete(m)
	}
	return nil
}

// converged returns an error unless every machine is a ready voter that has caught up with the leader.
func (r *run) converged() error {
	leader := r.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	want, members := leader.Status(), r.where(func(*machine) bool { return true })
	for _, m := range members {
		p := m.running()
		if p == nil {
			return fmt.Errorf("%s is down", m.name)
		}
		switch got, err := p.Status(), p.Ready(); {
		case got.AppliedIndex != want.AppliedIndex || got.CommitIndex != want.LastIndex:
			return fmt.Errorf("%s has applied entry %d and knows of the commit of %d, but the leader has applied %d of %d",
				m.name, got.AppliedIndex, got.CommitIndex, want.AppliedIndex, want.LastIndex)
		case got.Hash != want.Hash:
			r.violate(ruleStates, "%s and %s have different states at index %d", m.name, leader.machine.name, got.AppliedIndex)
		case err != nil:
			return fmt.Errorf("%s is not ready: %w", m.name, err)
		case p != leader && got.State != "Follower":
			// A failed leadership transfer can leave a node that accepts entries but is still a candidate.
			return fmt.Errorf("%s is a %s", m.name, got.State)
		case !slices.Equal(got.Voters, want.Voters):
			return fmt.Errorf("the voters are %v for %s, but %v for the leader", got.Voters, m.name, want.Voters)
		}
	}
	if o := leader.Overview(context.Background()); o.Well != len(members) || len(o.Members) != len(members) {
		return fmt.Errorf("%d machines run, but the leader counts %d healthy voters among %+v", len(members), o.Well, o.Members)
	}
	return nil
}

// linked returns an error unless every node can reach all other nodes. After a partition heals, this can
// take a while, because two nodes reconnect only when one of them retries its dial. A restarted node, in
// contrast, dials at once.
func (r *run) linked() error {
	all := r.processes()
	for _, p := range all {
		if reached := p.Notes(); len(reached) < len(all) {
			return fmt.Errorf("%s reaches only %v", p.machine.name, reached)
		}
	}
	return nil
}

// standstill is a period in which a follower has applied nothing, although its leader is ahead.
type standstill struct {
	leader  *process
	applied uint64
	since   time.Time
}

// watchHealth checks once a second that the leader does not count a stuck follower as a healthy voter.
func (r *run) watchHealth(tick func()) {
	stills := map[*process]standstill{}
	for ; ; time.Sleep(time.Second) {
		tick()
		leader := r.leader()
		if leader == nil {
			continue
		}
		stuck := map[*process]cluster.Status{}
		leaderApplied := leader.Status().AppliedIndex
		for _, p := range r.processes() {
			s, still := p.Status(), stills[p]
			if s.AppliedIndex >= leaderApplied {
				delete(stills, p)
			} else if still.leader != leader || still.applied != s.AppliedIndex {
				stills[p] = standstill{leader, s.AppliedIndex, time.Now()}
			} else if time.Since(still.since) > stuckTime {
				stuck[p] = s
			}
		}
		if len(stuck) > 0 {
			r.checkHealth(leader, stuck)
		}
	}
}

// checkHealth requires that the leader does not count a stuck node as healthy. candidates holds the
// earlier status of each node that seemed stuck. Getting the leader's overview takes time, so a candidate
// counts as stuck only if it has still applied nothing afterwards.
func (r *run) checkHealth(leader *process, candidates map[*process]cluster.Status) {
	o, mayBeHealthy := leader.Overview(context.Background()), 0
	var stuck []cluster.Status
	for p, before := range candidates {
		if p.alive() && p.Status().AppliedIndex == before.AppliedIndex {
			stuck = append(stuck, before)
		}
	}
	for _, m := range o.Members {
		isStuck := slices.ContainsFunc(stuck, func(s cluster.Status) bool { return s.InstanceID == m.Instance })
		if m.Role == cluster.RoleLeader || m.Role == cluster.RoleVoter && m.Reachable && !isStuck {
			mayBeHealthy++
		}
	}
	if len(stuck) > 0 && o.SeenBy == leader.machine.name && o.Leader == o.SeenBy && o.Well > mayBeHealthy {
		r.violate(ruleHealth, "%s has been stuck for %v, but the leader counts %d of %d voters as healthy", stuck[0].NodeID, stuckTime, o.Well, o.Voters)
	}
}
