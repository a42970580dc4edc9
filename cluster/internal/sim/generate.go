package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// plannedTime is the approximate total duration of the waits in a generated schedule.
const plannedTime = 70 * time.Second

// Generate returns the schedule for a seed.
//
// A schedule consists of rounds that each end with a check. Up to three times, a round waits for an
// event and then injects one or two faults, which last until the round ends. Each seed uses only some
// kinds of events and faults. A run that used all kinds would rarely repeat any one kind often enough to
// expose a bug ("swarm testing", Groce et al., 2012).
func Generate(seed uint64) Schedule {
	d := newDice(seed, 0)
	g := &generator{dice: d, eventSteps: someOf(d, eventSteps), faults: someOf(d, faults)}
	g.Setup = Setup{
		Seed: seed, Voters: oneOf(d, 1, 2, 3, 3, 3, 3, 4, 5, 5),
		Link:      oneOf(d, 50*time.Microsecond, time.Millisecond, 5*time.Millisecond, 15*time.Millisecond),
		Fsync:     oneOf(d, 200*time.Microsecond, 2*time.Millisecond, 20*time.Millisecond),
		Producers: 1 + d.below(3), Consumers: d.below(3), Think: oneOf(d, 150*time.Millisecond, 400*time.Millisecond),
		Payload: oneOf(d, 50, 500, 3000), FreeMiB: oneOf[uint64](d, 1500, 1<<20),
	}
	if g.Bolt = d.oneIn(6); !g.Bolt && d.oneIn(3) { // Set up a run in which a backlog builds up in payload files.
		g.Spill, g.Payload, g.Consumers, g.FreeMiB = 16<<10, 3000, oneOf(d, 0, 0, 1), 1500
		g.Mirrors = oneOf(newDice(seed, 16), 0, 0, 1, 3, 40)
		g.eventSteps, g.faults = append(g.eventSteps[:1], someOf(d, storageEventSteps)...), append(g.faults[:1], someOf(d, storageFaults)...)
	}
	// Run publishers (which publish to a topic) and tenant workers only if there are no payload files to
	// damage. The steps that damage files leave one intact copy of each message that g.Producers send. They do
	// not track the messages of publishers and tenant workers, so they could destroy every copy of such a
	// message.
	damagesPayloads := g.Spill > 0
	if !damagesPayloads {
		g.Publishers = oneOf(newDice(seed, 3), 0, 0, 1, 2)
		g.TenantWorkers = oneOf(newDice(seed, 4), 0, 0, 2, 3)
		g.TinyWork = oneOf(newDice(seed, 17), 0, 0, 1, 2)
		g.explore()
	}
	if g.Voters > 1 {
		operations[seed%uint64(len(operations))](g)
	}
	g.crashInTransitions()
	for g.planned < plannedTime {
		g.round()
	}
	if g.dice = newDice(seed, 5); g.Voters >= 3 && g.oneIn(2) {
		g.badLink()
	}
	if g.dice = newDice(seed, 18); !g.Bolt {
		g.failedFsync()
	}
	if g.dice = newDice(seed, 19); g.Voters >= 3 {
		g.brokenMinority()
	}
	g.dice = newDice(seed, 20)
	if g.Voters >= 3 && !damagesPayloads {
		g.deposedBesideBulkWork()
	}
	g.dice = newDice(seed, 6)
	if g.Rebuild = g.pick("", byRecovery, byRestore); !damagesPayloads {
		g.write("check")
		oneOf(g.dice, lastRounds...)(g)
	}
	if newDice(seed, 21).oneIn(2) && !g.needsMounts() { // Results would not fit on a small disk.
		g.keepResults(damagesPayloads)
	}
	return g.Schedule
}

// keepResults makes the queues keep results, and adds the rounds that the setup allows.
func (g *generator) keepResults(damagesPayloads bool) {
	g.Results = true
	dropsLog := g.FreeMiB == 1500
	if damagesPayloads { // Results are read before a node has noticed their damage.
		g.write("check; thin; wait 3s; check; flip all; flip all; flip all; delete-file any; read-results")
	} else if g.Voters >= 3 && dropsLog { // A follower with waiters catches up through a snapshot.
		g.write("check; wait 2s; read-results; fill-quota follower; thin; mix 1s; await snapshot it 10s; check")
	}
}

// explore adds explorers and a burst to a run that damages no payloads, and begins it with a lasting fault.
func (g *generator) explore() {
	g.Explorers, g.TLS = 1, !g.oneIn(4)
	switch g.Burst = oneOf(g.dice, 100<<10, 1<<20, 1<<20+1, 3<<20); {
	case g.oneIn(4): // Payloads with all their options go to files.
		g.Spill, g.Burst = 16<<10, 100<<10
	case g.oneIn(4):
		g.Mbit, g.Burst = minMbit, 5<<20
	case g.Voters <= 3 && g.oneIn(12):
		g.Burst = fsm.MaxPayloadBytes
	}
	if g.Voters >= 3 { // Consecutive seeds take turns, so that a short search has them all.
		g.write("wait %v", g.span(time.Second))
		lastingFaults[g.Seed%uint64(len(lastingFaults))](g)
		g.write("check")
		g.planned += 10 * time.Second
	}
	if g.Burst <= 3<<20 && g.oneIn(2) {
		g.write("reset follower; burst; await seal any 1s")
		oneOf(g.dice, g.faults...)(g)
		g.write("wait %v; check", g.span(2*time.Second))
	} else {
		g.write("burst; check")
	}
}

// between returns a duration from least to most, which is often the latter.
func (g *generator) between(least, most time.Duration) time.Duration {
	return oneOf(g.dice, most, least+g.span(most-least))
}

// lastingFaults lists functions that each add a fault and what the manual promises while it lasts. They need
// three voters, none of which has recently given way.
var lastingFaults = []func(*generator){
	func(g *generator) { // All disks are slow.
		g.write("slow-disk all %v; steady 12s; %s leader; failover %v; endure", g.between(200*time.Millisecond, maxFsync), g.pick("kill", "power", "stop"), recoveryTime)
	},
	func(g *generator) { // Heartbeats arrive, but entries are not stored.
		g.write("%s; endure", g.pick("mtu leader followers", "fill-quota followers"))
	},
	func(g *generator) { // One disk is slow.
		g.write("slow-disk %s %v; wait 15s; failover 700ms; endure", g.pick("leader", "leader", "leader", "follower"), g.between(time.Second, 3*time.Second))
	},
	func(g *generator) { // The followers need the leader, because their links fail in one direction or in both.
		g.write("%s %s followers; endure", g.pick("cut", "refuse", "mtu"), g.pick("follower", "follower", "followers"))
	},
	func(g *generator) { // All nodes are far apart.
		g.write("delay all %v; wait 6s; endure; kill leader; await term others 20s; steady 5s; failover 5s", g.between(100*time.Millisecond, maxRoundTrip/2)-g.Link)
	},
	func(g *generator) { // Only the leader is slow, within the supported limits.
		g.write("%s; recover-speed", g.pick("slow-apply leader 400ms", "slow-apply leader 2s", "delay leader 250ms"))
	},
	func(g *generator) { // The leader returns with the longest log, while a candidate waits for slow voters.
		g.write("slow-disk minority %v; wait 12s; await write leader 2s; isolate leader; wait 1s; reconnect; serve 4s", maxFsync)
	},
	func(g *generator) { g.write("overload") },
}

// someOf returns a random non-empty subset of the choices. The subset is often small.
func someOf[T any](d *dice, choices []T) (some []T) {
	for odds := 2 + d.below(4); len(some) == 0; {
		for _, c := range choices {
			if d.oneIn(odds) {
				some = append(some, c)
			}
		}
	}
	return some
}

type generator struct {
	Schedule
	*dice
	eventSteps, faults []func(*generator)
	planned            time.Duration
}

// write appends steps, which are separated by semicolons.
func (g *generator) write(format string, args ...any) {
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), ";") {
		step, err := parseStep(strings.Fields(line))
		if err != nil {
			panic(fmt.Sprintf("the generated step %q is invalid: %v", line, err))
		}
		if g.Steps = append(g.Steps, step); step.Verb == "wait" {
			g.planned += step.Duration
		}
	}
}

// span picks one of the limits at random, and returns a random duration up to that limit.
func (g *generator) span(limits ...time.Duration) time.Duration {
	return time.Millisecond + g.upTo(oneOf(g.dice, limits...)).Truncate(time.Millisecond)
}

func (g *generator) pick(choices ...string) string { return oneOf(g.dice, choices...) }

// victim picks the target of a fault. Most often that is "it", which in a schedule means the most recently
// selected node, such as the node at which an awaited event happened.
func (g *generator) victim() string { return g.pick("it", "it", "it", "leader", "follower", "others") }

func (g *generator) round() {
	g.write("wait %v", g.span(time.Second))
	for range 1 + g.below(3) {
		oneOf(g.dice, g.eventSteps...)(g)
		for range 1 + g.below(2) {
			oneOf(g.dice, g.faults...)(g)
		}
		g.write("wait %v", g.span(50*time.Millisecond, time.Second, 4*time.Second, 8*time.Second))
	}
	if g.oneIn(10) {
		g.write("wait %v", stuckTime+g.span(8*time.Second))
	}
	if g.oneIn(3) {
		g.write("endure")
		g.planned += 4 * time.Second
	}
	if d := newDice(g.Seed, uint64(1000+len(g.Steps))); d.oneIn(2) {
		g.write("heal-quorum %s", oneOf(d, "it", "leader", "any"))
	}
	if g.oneIn(4) {
		g.write("check-without %s", g.pick("it", "any"))
	}
	g.write("heal; wait %v; check", g.span(50*time.Millisecond, 2*time.Second))
	if g.planned += 2 * time.Second; g.oneIn(2) {
		g.write("transfer follower")
	} else if g.oneIn(3) {
		g.write("backup any")
	}
}

func (g *generator) transition() string {
	return g.pick("seal", "rotate", "persist", "trim", "compact")
}

// operations lists functions that each add a round in which an operator acts during a fault. Consecutive
// seeds take turns.
var operations = []func(*generator){
	func(g *generator) { // A removal must be refused if it would cost the quorum.
		g.write("kill minority; wait 1s; remove %s; wait 3s; serve; check; add; check", g.pick("follower", "follower", "leader"))
	},
	func(g *generator) { // The leader does not know yet that its successor is unfit.
		g.write("%s", g.pick("slow-disk follower 20s", "fill-quota follower", "isolate follower"))
		g.write("wait %v; transfer it; wait 5s; endure; check", g.span(time.Second))
	},
	func(g *generator) { // A node learns of one change of membership from a snapshot, and must lead the next.
		first, next := "add", "remove follower"
		if g.Voters > 3 {
			first, next = next, first
		}
		g.FreeMiB = 1500
		g.write("kill n1; wait 1s; %s; wait 3s; flood; check; transfer n1; wait 1s; %s; check", first, next)
		g.planned += 10 * time.Second
	},
}

// crashInTransitions adds a round in which nodes crash in the middle of changing their files, and restart at once.
func (g *generator) crashInTransitions() {
	// Only a leader goes on working during an fsync, so it can get ahead of its disk.
	g.write("slow-disk leader 30ms; await %s it 4s; wait %v; power it; heal", g.pick("seal", g.transition()), g.span(30*time.Millisecond))
	for range 3 {
		if g.oneIn(4) {
			g.write("kill leader; start it; await %s any 3s", g.pick("ballot", "vote"))
		} else if g.Voters >= 3 && g.oneIn(4) {
			g.write("await write leader 2s; isolate it; wait 2s; heal; await %s it 2s", g.pick("trim", "rotate", "truncate"))
		} else {
			g.write("await %s any 4s", g.transition())
		}
		g.write("%s it; start it", g.pick("kill", "power", "power"))
	}
	g.write("check")
	g.planned += 8 * time.Second
}

// failedFsync adds a round in which nodes restart after a failed fsync, write more, and then lose their page cache.
func (g *generator) failedFsync() {
	g.write("check; await %s any 2s; fail-fsync %s", g.pick("write", "write", "seal"), g.pick("it", "it", "others", "all"))
	g.write("wait 1s; heal; wait %v; power all; check", 2*time.Second+g.span(2*time.Second))
}

// badLink adds a round in which the links of one follower keep failing, sometimes under a new leader.
func (g *generator) badLink() {
	if g.write("check"); g.oneIn(3) {
		g.write("%s leader; failover %v; check", g.pick("kill", "power", "isolate"), recoveryTime)
	}
	g.write("reset follower")
	for range 2 + g.below(6) {
		g.write("%s", g.pick("isolate it", "cut leader it", "cut it leader", "refuse it leader", "refuse leader it",
			"refuse it leader; refuse leader it", "refuse it leader; refuse leader it", "delay it 700ms"))
		g.write("wait %v; heal; wait %v", g.span(50*time.Millisecond, time.Second, 3*time.Second), g.span(50*time.Millisecond, time.Second))
	}
}

// brokenMinority adds a round in which the leader breaks, while the clients are busy or idle, or a follower catches up.
func (g *generator) brokenMinority() {
	g.write("check")
	if g.Spill > 0 && g.Explorers == 0 { // The followers lack payloads, and cannot fetch them from the leader.
		g.write("flood; idle; black-hole leader; delete-file followers; backup followers; heal-quorum leader; check")
	}
	if g.oneIn(3) { // A snapshot stands still. With little disk space, the leader keeps no log in its place.
		g.FreeMiB = 1500
		g.write("kill n1; wait 2s; flood; idle; transfer follower; wait 2s") // A new leader's first request is small enough to arrive.
		g.write("mtu leader n1; start n1; wait 1s")
	} else {
		g.write("%s", g.pick("idle", "wait 1ms"))
	}
	if g.Voters == maxMachines {
		g.write("%s follower", g.pick("black-hole", "black-hole", "forget", "fill-quota", "power"))
	}
	g.write("%s", g.pick("black-hole leader", "black-hole leader", "black-hole leader", "mtu followers leader", "mtu leader followers",
		"refuse followers leader", "refuse leader followers", "forget leader", "forget all"))
	g.write("heal-quorum leader; endure; check")
}

// deposedBesideBulkWork adds rounds in which the leader loses its followers while small calls overtake bulk work.
// Most often, the followers still get its entries, so that its successor commits them.
func (g *generator) deposedBesideBulkWork() {
	for range 2 {
		g.write("check; drain")
		if g.oneIn(4) { // Commands are slow, so small ones share their entries with bulk work.
			g.write("mix 3s; swamp 3s; wait 2s")
		} else {
			g.write("mix 700ms; wait 200ms")
		}
		g.write("wait %v; await write leader 1s", g.span(300*time.Millisecond))
		g.write("%s; wait 3s", g.pick("cut others it", "cut others it", "cut others it", "cut it others", "reset it", "stop it", "transfer others"))
	}
	g.write("check")
}

// lastRounds lists functions that each add a round in which two kinds of trouble meet.
var lastRounds = []func(*generator){
	func(g *generator) { // A voter is restored or recovered by mistake. It waits, or serves if it starts before all others.
		g.write("keep-backup; wait %v; await %s any 2s", g.span(2*time.Second), g.pick("ack", "write", "fsync"))
		g.write("%s", g.pick("power all; wait 3s", "power all; wait 3s", "wait 1ms"))
		g.write("%s it; start it; wait %v; start all; wait 3s", g.pick(byRestore, byRecovery), g.span(time.Second))
		g.write("%s; wait 3s; serve; check", g.pick("power all; start it; start all", "kill leader; start it", "isolate leader; wait 3s; reconnect"))
	},
	func(g *generator) { // Most clocks jump ahead and are corrected, and the leader changes meanwhile.
		g.write("step-clocks %v; wait %v; slew 6s", g.between(15*time.Second, 25*time.Second), g.span(3*time.Second))
		g.write("%s; slew 6s; check", g.pick("kill leader; start it", "transfer follower", "power all; start all"))
	},
	func(g *generator) { // An overloaded leader is deposed, and must cope with the next overload when it leads again.
		g.write("swamp 4s; wait %v; await write leader 1s; %s; wait 3s", g.span(3*time.Second), g.deposition())
		g.write("check; transfer it; wait 1s; check")
		if g.Voters >= 3 {
			g.write("overload; check")
		}
	},
	func(g *generator) { // A leader is deposed before it has applied some receives, and must deliver when it leads again.
		g.write("slow-apply leader %v; crowd; wait %v; %s; wait 3s", g.between(50*time.Millisecond, 500*time.Millisecond), g.span(time.Second/2), g.deposition())
		g.write("check; transfer it; wait 1s; drain; check")
	},
}

// deposition returns steps that depose the leader "it" without ending its process.
func (g *generator) deposition() string {
	return g.pick("isolate it", "cut it others", "cut others it", "transfer others")
}

// eventSteps lists functions that each add steps to cause an event and wait for it.
var eventSteps = []func(*generator){
	func(g *generator) { g.write("await ack %s 2s", g.pick("any", "follower")) },
	func(g *generator) {
		g.write("await %s %s 2s", g.pick("write", "fsync"), g.pick("leader", "follower"))
	},
	func(g *generator) { // an election
		g.write("%s", g.pick("kill leader; start it", "isolate leader", "transfer follower"))
		g.write("await %s any 4s", g.pick("ballot", "vote", "term"))
	},
	func(g *generator) { // a change of membership
		g.write("%s", g.pick("add", "add", "remove any", "remove leader", "replace any"))
		for range 1 + g.below(4) {
			g.write("await config any 3s")
		}
		g.planned += 2 * time.Second
	},
	func(g *generator) { // A follower misses so much that it needs a snapshot.
		g.write("%s follower; flood; heal; await %s it 4s", g.pick("kill", "isolate"), g.pick("snapshot", "snapshot", "install"))
		g.planned += 10 * time.Second
		if !g.oneIn(3) {
			g.write("await %s it 1s", g.pick("write", "fsync"))
		}
		if g.oneIn(3) { // Reset the follower's connections, so that the leader misses the response and sends the snapshot again.
			g.write("reset it")
		}
	},
	func(g *generator) { // A deposed leader learns that its last entries were not committed.
		g.write("await write leader 2s; isolate it; wait %v; heal; await truncate it 3s", 2*time.Second+g.span(3*time.Second))
	},
	func(g *generator) { // A follower restarts before it has fsynced a write, which survives in the page cache. The leader then needs that follower for a quorum.
		g.write("slow-disk all 4s; slow-disk leader 1ms; await write follower 2s; kill it; start it; await ack any 2s")
	},
	func(g *generator) { g.write("await compact any 5s"); g.planned += 3 * time.Second },
	func(g *generator) { g.write("await %s any 5s", g.transition()); g.planned += 3 * time.Second },
}

// faults lists functions that each add the steps for one fault.
var faults = []func(*generator){
	func(g *generator) { g.write("%s %s", g.pick("kill", "power"), g.victim()) },
	func(g *generator) { g.write("%s it; start it", g.pick("kill", "power", "stop")) },
	func(g *generator) { // The power fails on all nodes, and some nodes stay isolated after the restart. The connected nodes must have all acknowledged messages.
		g.write("isolate %s; power all; start all; wait %v", g.pick("leader", "leader", "it"), 2*time.Second+g.span(3*time.Second))
	},
	func(g *generator) { g.write("stop %s", g.victim()) },
	func(g *generator) { g.write("isolate %s", g.victim()) },
	func(g *generator) {
		g.write("cut %s", g.pick("it others", "others it", "it any", "leader follower", "follower leader"))
	},
	func(g *generator) { g.write("mtu %s", g.pick("it others", "others it", "leader follower")) },
	func(g *generator) { g.write("reset %s", g.victim()) },
	func(g *generator) { g.write("delay %s %v", g.victim(), g.span(100*time.Millisecond, 2*time.Second)) },
	func(g *generator) {
		g.write("slow-disk %s %v", g.victim(), g.span(50*time.Millisecond, time.Second, 20*time.Second))
	},
	func(g *generator) {
		g.write("slow-apply %s %v", g.pick("leader", g.victim()), g.span(30*time.Millisecond, 500*time.Millisecond))
	},
	func(g *generator) { g.write("%s %s", g.pick("fill-disk", "fill-quota"), g.victim()) },
	func(g *generator) {
		g.write("clock %s %s", g.victim(), g.pick("-1h", "-20s", "-3s", "3s", "20s", "1h"))
	},
	func(g *generator) { g.write("transfer %s", g.pick("it", "any")) },
	func(g *generator) {
		g.write("%s", g.pick("add", "remove it", "remove any", "replace it", "replace any"))
	},
}

// storageEventSteps is like eventSteps for runs with payload files. Each function adds steps that make
// payloads hard to recover, for example by damaging some nodes' copies while a follower is behind.
var storageEventSteps = []func(*generator){
	func(g *generator) { // A follower returns and needs a snapshot, while its log has entries that it never applied.
		g.write("kill follower; flood; flip others; %s others", g.pick("flip", "flip", "delete-file"))
		g.write("%s; flood; %s", g.pick("move", "wait 1ms"), g.pick("start it; await snapshot it 4s", "wait 1ms"))
		g.planned += 15 * time.Second
	},
	func(g *generator) { // The quorum depends on a follower that can catch up only through a snapshot.
		g.write("kill follower; flood; %s leader; check-without follower", g.pick("flip", "delete-file"))
		g.planned += 10 * time.Second
	},
	func(g *generator) { // A payload is intact only in log entries that are about to be removed.
		g.write("await compact any 5s; flip all; flip all; %s; flood", g.pick("move", "wait 1ms"))
		g.planned += 10 * time.Second
	},
	func(g *generator) { // The power fails while a payload file is written.
		g.write("%s", g.pick("await spill any 3s", "flip all; backup any; await repair any 3s", "delete-file any; backup it; await repair it 3s", "thin; await rewrite any 5s"))
		g.write("wait %v; power %s; start all", g.span(time.Millisecond, g.Fsync, 3*g.Fsync), g.pick("it", "all"))
		g.planned += 3 * time.Second
	},
	func(g *generator) { g.write("small-disk follower; flood; flood; flood"); g.planned += 20 * time.Second },
}

var storageFaults = []func(*generator){
	func(g *generator) { g.write("flip %s", g.pick("all", "others", "leader")) },
	func(g *generator) { g.write("delete-file %s", g.pick("all", "others", "leader")) },
	func(g *generator) { g.write("power all; start all") },
	func(g *generator) { g.write("move") },
	func(g *generator) { g.write("backup %s", g.victim()) },
}
