package sim

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
)

// verb is a kind of [Step], which is one line of a simulation's schedule.
type verb struct {
	arguments string
	take      func(*run, Step)
}

// verbs are the steps that a schedule can take. DESIGN.md describes them.
var verbs = map[string]verb{
	"wait":  {"DURATION", func(r *run, s Step) { r.wait(s.Duration) }},
	"await": {"EVENT NODES [DURATION]", (*run).await},
	"flood": {"", func(r *run, _ Step) { r.flood() }},
	"heal":  {"", func(r *run, _ Step) { r.heal() }},
	"check": {"", func(r *run, _ Step) { r.check() }},

	"check-without": {"NODES", fault(checkWithout)},
	"heal-quorum":   {"NODES", (*run).healQuorum},
	"idle":          {"", (*run).idle},
	"failover":      {"DURATION", (*run).awaitFailover},
	"endure":        {"", (*run).endure},
	"serve":         {"[DURATION]", (*run).serve},
	"recover-speed": {"", (*run).recoverSpeed},
	"overload":      {"", (*run).overload},
	"reconnect":     {"", func(r *run, _ Step) { r.healLinks() }},
	"steady":        {"DURATION", (*run).steady},
	"swamp":         {"DURATION", (*run).swamp},
	"mix":           {"DURATION", (*run).mix},
	"crowd":         {"", (*run).crowd},
	"drain":         {"", (*run).drain},
	"burst":         {"", (*run).burst},
	"backup":        {"NODES", each(backUp)},
	"move":          {"", (*run).move},
	"thin":          {"", (*run).thin},
	"read-results":  {"", func(r *run, _ Step) { _ = r.auditResults() }}, // Only the final audit requires that all have ended.

	"start": {"NODES", each(func(m *machine, _ Step) { m.start() })},
	"stop":  {"NODES", fault(func(m *machine, _ Step) { m.stop() })},
	"kill":  {"NODES", fault(func(m *machine, _ Step) { m.crash(false) })},
	"power": {"NODES", fault(func(m *machine, _ Step) { m.crash(true) })},

	"isolate":    {"NODES", (*run).isolate},
	"cut":        {"NODES NODES", between((*simnet.Network).Cut)},
	"refuse":     {"NODES NODES", between((*simnet.Network).Refuse)},
	"mtu":        {"NODES NODES", between((*simnet.Network).LoseLarge)},
	"black-hole": {"NODES", fault(loseLarge)},
	"forget":     {"NODES", fault(func(m *machine, _ Step) { m.run.net.Forget(m.name) })},
	"reset":      {"NODES", fault(func(m *machine, _ Step) { m.run.net.Reset(m.name) })},
	"delay":      {"NODES DURATION", fault(delayOutput)},

	"slow-disk":  {"NODES DURATION", condition(func(c *conditions, s Step) { c.fsync = s.Duration })},
	"slow-apply": {"NODES DURATION", condition(func(c *conditions, s Step) { c.apply = s.Duration })},
	"fill-disk":  {"NODES", condition(func(c *conditions, _ Step) { c.noSpace, c.looksFull = true, true })},
	"fill-quota": {"NODES", condition(func(c *conditions, _ Step) { c.noSpace = true })},
	"fail-fsync": {"NODES", fault(failFsync)},
	"clock":      {"NODES DURATION", fault(skewClock)},

	"step-clocks": {"DURATION", (*run).stepClocks},
	"slew":        {"DURATION", (*run).slew},

	"small-disk":  {"NODES", fault(shrinkDisk)},
	"flip":        {"NODES", (*run).flip},
	"delete-file": {"NODES", (*run).deleteFile},

	"transfer": {"NODES", each(func(m *machine, _ Step) { m.run.transfer(m) })},
	"add":      {"", (*run).add},
	"remove":   {"NODES", fault(remove)},
	"replace":  {"NODES", fault(replace)},

	"keep-backup": {"", func(r *run, _ Step) { r.eventually(r.keepBackup) }},
	byRestore:     {"NODES", byMistake(byRestore)},
	byRecovery:    {"NODES", byMistake(byRecovery)},
}

// each returns a function that executes a step of a simulation by calling f for each simulated machine
// that the step targets.
func each(f func(*machine, Step)) func(*run, Step) {
	return func(r *run, s Step) {
		for _, m := range r.aim(s.Targets[0]) {
			f(m, s)
		}
	}
}

// fault returns a step function that calls f for each machine that the step targets, as [each] does. It
// also records a fault of each of these machines, because the cluster may be unavailable after the step.
func fault(f func(*machine, Step)) func(*run, Step) {
	return each(func(m *machine, s Step) {
		m.run.blame(m)
		f(m, s)
	})
}

func condition(f func(*conditions, Step)) func(*run, Step) {
	return fault(func(m *machine, s Step) { m.injectFault(func(c *conditions) { f(c, s) }) })
}

var targetWords = []string{"all", "any", "leader", "follower", "followers", "minority", "it", "others"}

func validTarget(target string) bool {
	return slices.Contains(targetWords, target) || len(target) == 2 && target[0] == 'n' && target[1] >= '1' && target[1] < '1'+maxMachines
}

// resolve returns the machines that a target stands for now. There may be none.
func (r *run) resolve(target string) []*machine {
	leader := r.leader()
	found := r.where(func(m *machine) bool {
		switch target {
		case "all", "any":
			return true
		case "leader":
			return leader != nil && m == leader.machine
		case "follower", "followers", "minority":
			return m.running() != nil && m.running() != leader
		case "it":
			return m == r.it
		case "others":
			return m != r.it
		}
		return m.name == target
	})
	if target == "minority" {
		return found[:min(len(found), (r.count(voter)-1)/2)]
	}
	if (target == "any" || target == "follower") && len(found) > 1 {
		return []*machine{oneOf(r.dice, found...)}
	}
	return found
}

// aim resolves the first target of a step. If that is a single machine, later steps can refer to the
// machine as "it".
func (r *run) aim(target string) []*machine {
	found := r.resolve(target)
	if len(found) == 1 && target != "others" && target != "all" {
		r.it = found[0]
		r.log.Info("it is " + r.it.name)
	}
	return found
}

// await waits for the step's event. If the step has no duration, the run fails unless the event happens.
func (r *run) await(s Step) {
	timeout := s.Duration
	if timeout == 0 {
		timeout = recoveryTime
	}
	var machines []*machine
	switch s.Targets[0] {
	case "any":
		machines = r.machines
	case "follower":
		machines = r.where(func(m *machine) bool { return !slices.Contains(r.resolve("leader"), m) })
	default:
		machines = r.resolve(s.Targets[0])
	}
	if m := await(&r.trigger, s.Event, machines, timeout); m != nil {
		r.it = m
		r.report.Events[string(s.Event)]++
		r.log.Info("it is " + m.name)
	} else if s.Duration == 0 {
		r.violate(ruleSchedule, "%q did not happen, so the schedule no longer tests what it was written for", s)
	}
}

// isolate cuts some machines off from the rest, in both directions.
func (r *run) isolate(s Step) {
	inside := r.aim(s.Targets[0])
	for _, a := range inside {
		r.blame(a)
		for _, b := range r.machines {
			if !slices.Contains(inside, b) {
				r.net.Isolate(a.name, b.name)
			}
		}
	}
}

// failFsync makes fsyncs fail as they do on a broken disk, or on a thin volume whose pool is full.
func failFsync(m *machine, _ Step) {
	m.injectFault(func(c *conditions) { c.fsyncError = oneOf(m.run.dice, syscall.EIO, syscall.ENOSPC) })
}

// delayOutput delays whatever a machine sends.
func delayOutput(m *machine, s Step) {
	m.run.slowed = true
	for _, to := range m.run.machines {
		m.run.net.Delay(m.name, to.name, s.Duration)
	}
}

// between returns a function that executes a step of a simulation. That function applies the one-way
// network fault f from each machine of the step's first target to each machine of its second target.
func between(f func(n *simnet.Network, from, to string)) func(*run, Step) {
	return func(r *run, s Step) {
		for _, from := range r.resolve(s.Targets[0]) {
			for _, to := range r.resolve(s.Targets[1]) {
				r.blame(from, to)
				f(r.net, from.name, to.name)
			}
		}
	}
}

// heal ends all faults, and starts the machines that are down.
func (r *run) heal() {
	r.healLinks()
	for _, m := range r.machines {
		m.heal()
	}
	for _, m := range r.machines {
		m.start()
	}
}

func (r *run) count(roles ...role) int {
	return len(r.where(func(m *machine) bool { return slices.Contains(roles, m.role) }))
}

func (r *run) add(Step) {
	if i := slices.IndexFunc(r.machines, func(m *machine) bool { return m.role == spare }); i >= 0 {
		r.it = r.machines[i]
		r.blame(r.it)
		r.it.wipe(joining)
		r.it.start()
	}
}

// mayLoseAll reports whether every message would survive the loss of the data directory of the voter m. It
// always reports false while the run has limited the disk size of some machine.
func (r *run) mayLoseAll(m *machine) bool {
	if r.small != nil {
		return false
	}
	endangered := r.ledger.endangered()
	return len(endangered) == 0 || r.mayLose(m, endangered, false)
}

// remove asks a node to remove the voter m, unless the cluster or its data might not survive the removal.
// The schedule's next check step repeats the request until m has been removed.
func remove(m *machine, _ Step) {
	r := m.run
	if left := r.count(voter) - 1; m.role != voter || left <= r.count(replacing) || left < 2 && r.hasWrongClock() || !r.mayLoseAll(m) {
		return
	}
	m.become(leaving)
	r.removals.Store(m, true)
	if p := r.anyProcess(); p != nil {
		r.operators.Go(func() { r.log.Info("removal of "+m.name, "error", p.Remove(context.Background(), m.name, "")) })
	}
}

// replace wipes or resets the data directory of the voter m and restarts it. It does nothing unless the voters that
// still have their data would form a quorum, and every message would survive.
func replace(m *machine, _ Step) {
	if m.role == voter && m.run.count(voter)-1 > m.run.count(replacing)+1 && m.run.mayLoseAll(m) {
		oneOf(m.run.dice, m.wipe, m.resetData)(replacing)
		m.start()
	}
}

// maxTransferTime returns how long a leadership transfer may take without faults. The limit is a fixed
// time plus an allowance for links and disks. The fixed time is shorter than the timeout after which
// followers replace a silent leader. A transfer that succeeds only through that timeout therefore exceeds
// the limit.
func (r *run) maxTransferTime() time.Duration {
	limit := 600*time.Millisecond + 20*r.Link + 2*6*r.Fsync // The candidate and then a voter store a vote, with six fsyncs each.
	if r.TLS {
		limit += 3 * 2 * r.Link // The request to campaign, the vote and the first entry may each need a dial.
	}
	return limit
}

// transfer moves leadership to a machine. Without faults, that must succeed in one election.
func (r *run) transfer(to *machine) {
	p := r.anyProcess()
	r.tenure = nil
	switch begun := time.Now(); {
	case p == nil:
	case !r.calm:
		r.operators.Go(func() {
			_, err := p.Transfer(context.Background(), to.name)
			r.log.Info("transfer to "+to.name, "error", err)
		})
	default:
		_, err := p.Transfer(context.Background(), to.name)
		// Allow a refusal if the simulation has damaged a payload on the target's disk. The target may notice the
		// damage at any time, and then cannot lead until it has repaired the payload.
		refusal, refused := errors.AsType[*cluster.Refusal](err)
		repairing := refused && refusal.Reason == cluster.RefusedBehind && to.damaged
		if err != nil && !repairing || time.Since(begun) > r.maxTransferTime() {
			r.violate(ruleTransfer, "without any fault, the transfer to %s took %v (error: %v)", to.name, time.Since(begun), err)
		}
		r.calm = false // Treat the transfer like a fault, because the other nodes need a moment to learn of the new leader.
	}
}
