package sim

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
	"github.com/spoolraft/spoolraft/fsm/worklimit"
)

// rule names a guarantee that the simulation checks.
type rule string

const (
	ruleMessages rule = "messages" // Acknowledged messages are delivered intact. Refused messages are never delivered.
	ruleFsync    rule = "fsync"    // A message is fsynced on a quorum before it is acknowledged.
	ruleKeys     rule = "keys"     // A deduplication key stores only one message, and always returns the same message id.
	ruleFanout   rule = "fanout"   // A publish reaches either all its queues exactly once, or none. All queues get the publishes in the same order.
	ruleRouting  rule = "routing"  // A publish obeys the subscriptions and filters that are in force.
	ruleLeases   rule = "leases"   // The leases of a message do not overlap, and a message is never leased after its ack.
	ruleReads    rule = "reads"    // Reads and sends are linearizable.
	ruleSlots    rule = "slots"    // No tenant has more leases than its limit.
	ruleWakes    rule = "wakes"    // A long poll is served as soon as its tenant falls below the lease limit, and a wait is woken when its message ends.
	ruleResults  rule = "results"  // A message ends once, and every later wait gets the result of the ack that removed it.
	ruleReports  rule = "reports"  // Only a live lease changes a message's progress.
	ruleBackup   rule = "backup"   // A backup has every message that was acknowledged before it.
	ruleTime     rule = "time"     // The timestamps of log entries stay near the true time.
	ruleStates   rule = "states"   // Nodes have the same state at the same index.
	ruleRaft     rule = "raft"     // Raft's own invariants hold, also across restarts.
	ruleModel    rule = "model"    // Each command in the log has the result that the reference model gives it.
	ruleRequests rule = "requests" // A response says what became of the command, which is applied at most once.
	ruleOrder    rule = "order"    // The commands of a batch take effect in order.
	ruleService  rule = "service"  // Writes succeed, as fast as a working quorum allows. Overload is refused.
	ruleLiveness rule = "liveness" // A quorum without faults serves, whatever is wrong with the rest.
	ruleProgress rule = "progress" // After healing, all requests end and all nodes catch up.
	ruleAccounts rule = "accounts" // A node at rest counts no work as queued, admitted or in flight.
	ruleHealth   rule = "health"   // The reported health agrees with what clients get.
	ruleTransfer rule = "transfer" // Without faults, a leadership transfer needs one election.
	ruleElection rule = "election" // The faults of a single follower cause no election.
	ruleFailover rule = "failover" // Sends succeed again soon after the leader has failed.
	ruleRestart  rule = "restart"  // A node stops when asked, starts again, and never fails permanently.
	ruleRebuild  rule = "rebuild"  // The commands on data directories succeed, and a mistaken one stops no node.
	ruleCrash    rule = "crash"    // No node panics.
	ruleHang     rule = "hang"     // Simulated time keeps advancing, and every step of the schedule ends.
	ruleSchedule rule = "schedule" // Every step of the schedule can be carried out.
)

// Report is the result of one simulation.
type Report struct {
	Rule      string // the rule that was broken, or ""
	Violation string // how it was broken

	Simulated    time.Duration
	Acknowledged int            // the number of messages that the cluster confirmed as stored
	Events       map[string]int // counts each event that a step waited for, and each kind of injected damage
	Reached      []string       // the operations, options and results that occurred; see [Unreached]

	CPU time.Duration `json:"-"`
	Log string        `json:"-"` // the log of the schedule and all nodes, if a rule was broken
}

// run holds the whole simulated cluster while one schedule runs.
type run struct {
	Setup
	dir      string
	mayMount bool
	logFile  io.Writer
	log      *slog.Logger
	dice     *dice
	net      *simnet.Network
	hub      *discovery.Hub
	ledger   *ledger
	fanout   *fanoutLedger
	slots    *slots // the leases that workers hold, by tenant; reset while the clients pause for a recovery check

	consensus *consensus
	reference *reference
	explorers []*explorer

	machines  []*machine
	trigger   atomic.Pointer[trigger]
	removals  sync.Map // the set of machines whose removal was requested
	waits     sync.Map // the set of each open [resultWait]
	operators sync.WaitGroup
	polls     atomic.Int64 // numbers the receive keys of long polls
	failure   atomic.Pointer[violation]
	failed    chan struct{}

	// Only the step that is being executed from the simulation's script (the [Schedule]) uses these fields.
	clients  *clients
	sessions atomic.Int64 // how many producers have named a call
	blocked  *blockedPoll
	backup   []byte   // the backup that a restore uses
	it       *machine // the most recently selected machine, which a schedule can refer to as "it"
	small    *machine // the machine that has a small disk, or nil
	calm     bool     // No fault has been injected since the schedule last checked the cluster.
	slowed   bool     // A node or a link has been slow since the last check.
	tenure   *tenure  // the leader and term that must stay unchanged; nil if a fault since the last check justifies an election
	checks   int
	bursts   int
	dirs     int
	report   Report
}

type violation struct {
	rule rule
	text string
}

// simulate follows a schedule. It must run in a synctest bubble. It leaves the nodes running, so
// the process has to end afterwards. It calls tick once per simulated second.
func simulate(s Schedule, dir string, mayMount bool, logFile io.Writer, tick func()) Report {
	worklimit.Tiny = s.TinyWork
	r := &run{
		Setup: s.Setup, dir: dir, mayMount: mayMount, logFile: logFile, log: slog.New(slog.NewTextHandler(logFile, nil)).With("node", "SCHEDULE"),
		dice: newDice(s.Seed, 1), net: simnet.New(newDice(s.Seed, 2).source, s.Link), hub: discovery.NewHub(),
		failed: make(chan struct{}), report: Report{Events: map[string]int{}},
	}
	r.ledger, r.fanout = newLedger(r.violate), newFanoutLedger(r.violate)
	r.consensus, r.reference = newConsensus(r.violate), newReference(r.violate)
	r.reference.scarce.Store(s.Spill > 0)
	for i := range s.Explorers {
		r.explorers = append(r.explorers, r.newExplorer(fmt.Sprint(i), uint64(10+i)))
	}
	for i := range maxMachines {
		m := &machine{run: r, name: fmt.Sprintf("n%d", i+1)}
		m.heal()
		if i < s.Voters {
			m.wipe(joining)
		}
		r.machines = append(r.machines, m)
	}
	begun := time.Now()
	go r.watchHealth(tick)
	r.take(Step{Verb: "check"}, r.check)
	for _, step := range s.Steps {
		r.take(step, func() { verbs[step.Verb].take(r, step) })
	}
	r.take(Step{Verb: "the final check"}, r.finish)
	if v := r.failure.Load(); v != nil {
		r.report.Rule, r.report.Violation = string(v.rule), v.text
	}
	r.report.Simulated, r.report.Acknowledged = time.Since(begun), r.ledger.acknowledgedCount()+r.fanout.acknowledgedCount()
	r.report.Reached = r.reference.reached.names()
	return r.report
}

// maxStepTime is how long a step may run beyond the duration that the schedule gives it.
const maxStepTime = 10 * time.Minute

// take runs a step of the simulation with a timeout, unless the simulation has already failed.
func (r *run) take(step Step, do func()) {
	if r.failure.Load() != nil {
		return
	}
	r.log.Info(step.String())
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The faults are healed, but nodes may still be reconnecting if an earlier attempt to connect got no
		// response. Wait until all links are up, so that reconnecting does not count toward the time limit of a
		// transfer or failover. Do not wait before a backup, which must be complete even while links are down.
		if r.calm && step.Verb != "backup" && r.net.DialWasLost() {
			r.eventually(r.linked)
		}
		do()
		r.checkTenure()
	}()
	select {
	case <-done:
	case <-time.After(maxStepTime + max(step.Duration, 0)):
		r.violate(ruleHang, "%q has not ended after %v", step, maxStepTime)
	}
}

// violate records the first broken rule, which ends the run.
func (r *run) violate(broken rule, format string, args ...any) {
	v := &violation{broken, fmt.Sprintf(format, args...)}
	if r.failure.CompareAndSwap(nil, v) {
		r.log.Error("VIOLATION", "rule", broken, "text", v.text)
		close(r.failed)
	}
}

// must ends the run if the simulator itself has failed.
func (r *run) must(err error) {
	if err != nil {
		r.violate(ruleSchedule, "%v", err)
	}
}

// wait lets time pass, and reports whether the run continues.
func (r *run) wait(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.failed:
		return false
	}
}

func (r *run) newDir(machine string) string {
	r.dirs++
	return filepath.Join(r.dir, fmt.Sprintf("%s-%d", machine, r.dirs))
}

func (r *run) removalAsked(m *machine) bool {
	_, asked := r.removals.Load(m)
	return asked
}

// where returns the machines for which match is true. It skips spare machines, which have no data
// directory.
func (r *run) where(match func(*machine) bool) (found []*machine) {
	for _, m := range r.machines {
		if m.role != spare && match(m) {
			found = append(found, m)
		}
	}
	return found
}

func (r *run) processes() (running []*process) {
	for _, m := range r.machines {
		if p := m.running(); p != nil {
			running = append(running, p)
		}
	}
	return running
}

// anyProcess returns a random running process, or nil if all machines are down.
func (r *run) anyProcess() *process {
	if running := r.processes(); len(running) > 0 {
		return oneOf(r.dice, running...)
	}
	return nil
}

// leader returns the serving leader with the highest term, or nil.
func (r *run) leader() (leader *process) {
	for _, p := range r.processes() {
		if p.Leads() && (leader == nil || p.Status().Term > leader.Status().Term) {
			leader = p
		}
	}
	return leader
}
