package fsm_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/scenario"
)

// These tests run generated scenarios under today's rules and under those of two earlier log versions. The nightly tier
// runs all of them, and -v prints the worst results.

// underEachRule measures a scenario under the log versions 29 and 30, and under the latest.
func underEachRule(measure func(fsm.Version) float64) scenario.Results {
	return scenario.Results{Older: measure(fsm.FairShares), Latest: measure(fsm.SpareSlots), New: measure(fsm.LastVersion)}
}

// crew describes the consumers of a scenario.
type crew struct {
	kind                 consumerKind
	workers, slots       int
	inRounds, sequential bool
}

// lone reports whether every job has ended whenever there is a receive.
func (c crew) lone() bool { return c.workers == 1 && (c.slots == 1 || c.inRounds) }

func crews() (all []crew) {
	for _, kind := range []consumerKind{ownWorker, plainHTTP, overSQS} {
		all = append(all, crew{kind, 1, 1, false, false}, crew{kind, 2, 1, false, false}, crew{kind, 1, 4, false, false}, crew{kind, 4, 4, false, false})
		if kind != ownWorker {
			all = append(all, crew{kind, 1, 10, true, false}, crew{kind, 1, 10, true, true}, crew{kind, 3, 10, true, false})
		}
	}
	return all
}

func (c crew) start(t *testing.T, rules fsm.Version, change func(*fsm.Settings)) *pool {
	p := newPoolUnder(t, rules, 1, c.workers, c.slots, change)
	p.kind, p.inRounds, p.sequential = c.kind, c.inRounds, c.sequential
	return p
}

// onset is what happens in a queue before a tenant's jobs begin to fail.
type onset string

const (
	afterWork      onset = "after work"       // The consumers have worked for a while.
	afterUpgrade   onset = "after an upgrade" // They have done so under the rules of version 30.
	afterQuiet     onset = "after quiet"      // They have emptied the queue, and then handled single messages.
	afterScaleDown onset = "after scale-down" // A further consumer has worked beside them until now.
	whileIdle      onset = "while idle"       // They wait in long polls on a new queue.
	coldFirst      onset = "cold, first"      // They start on a backlog, whose first message is the failing tenant's.
	coldSecond     onset = "cold, second"     // They start on a backlog, whose first message is another tenant's.
	whileScalingUp onset = "while scaling up" // One has worked alone, and the others start one by one on further machines.
)

type tenantScenario struct {
	crew
	onset   onset
	tenants int
	jobMs   int64
	failure string
}

func tenantScenarios() (all []tenantScenario) {
	more := []crew{
		{kind: overSQS, workers: 3, slots: 1}, {kind: overSQS, workers: 6, slots: 1}, {kind: overSQS, workers: 12, slots: 1},
		{kind: overSQS, workers: 1, slots: 2}, {kind: ownWorker, workers: 1, slots: 2},
		{kind: receiveLoop, workers: 1, slots: 1}, {kind: receiveLoop, workers: 3, slots: 1}, {kind: receiveLoop, workers: 1, slots: 10, inRounds: true},
	}
	for _, c := range append(crews(), more...) {
		for _, failure := range []string{"none", "crash", "hang", "5%", "30%", "runs of 20", "two tenants"} {
			possible := c.kind != ownWorker || failure == "none" || failure == "crash" || failure == "hang" // Workers nack.
			if !possible || failure == "hang" && (c.lone() || c.inRounds) {
				continue
			}
			for _, tenants := range []int{2, 5} {
				if c.kind == plainHTTP { // The scheduler treats it like SQS, so it only adds quick jobs, which are slow to simulate.
					all = append(all, tenantScenario{c, afterWork, tenants, 100, failure})
					continue
				}
				for _, o := range []onset{afterWork, afterUpgrade, afterQuiet, afterScaleDown, whileIdle, coldFirst, coldSecond, whileScalingUp} {
					all = append(all, tenantScenario{c, o, tenants, 1000, failure})
				}
			}
		}
	}
	return all
}

// looksLone reports whether the scenario writes the log of a lone consumer whose first message fails: one of
// two consumers hangs before the other has asked for anything.
func (s tenantScenario) looksLone() bool {
	return s.failure == "hang" && s.kind != ownWorker && s.workers == 2 && s.slots == 1 && s.onset == coldFirst
}

// begin brings a queue to the moment at which the jobs of the tenant "0" begin to fail.
func (s tenantScenario) begin(t *testing.T, rules fsm.Version) *pool {
	earlier := rules
	if s.onset == afterUpgrade {
		earlier = min(rules, fsm.SpareSlots)
	}
	p := s.start(t, earlier, func(q *fsm.Settings) {
		if s.failure != "hang" { // A consumer renews the lease of a job that hangs.
			q.LeaseTimeoutSeconds = 30
		}
	})
	p.tickMs = s.jobMs / 10
	names := []string{"0", "1", "2", "3", "4"}[:s.tenants]
	switch s.onset {
	case coldSecond:
		names[0], names[1] = names[1], names[0]
	case whileIdle:
		p.run(s.jobMs)
	case afterQuiet:
		p.add("1", s.jobMs)
		for _, messages := range []int{40, 1, 1} {
			for range messages {
				p.ok(sendAs("1"))
			}
			p.run(int64(2*messages) * s.jobMs)
		}
	}
	p.addBusy(s.jobMs, names...)
	switch s.onset {
	case afterWork:
		p.run(20 * s.jobMs)
	case afterUpgrade:
		p.run(20 * s.jobMs)
		p.ok(fsm.AdoptRules(rules, false))
		p.rules = rules
	case whileScalingUp:
		for i := range p.workers {
			p.workers[i].source = uint32(i + 1)
			if i > 0 {
				p.workers[i].upAtMs = p.nowMs + int64(20+3*i)*s.jobMs
			}
		}
		p.run(20 * s.jobMs)
	case afterScaleDown:
		p.workers = append(p.workers, worker{})
		p.run(20 * s.jobMs)
		p.workers[s.workers].upAtMs = math.MaxInt64
	}
	return p
}

// lostShare returns the percentage of an equal share of deliveries that the affected tenant does not get. That is
// the failing one or, if its jobs hang, another.
func (s tenantScenario) lostShare(t *testing.T, rules fsm.Version) float64 {
	p := s.begin(t, rules)
	affected, other := p.tenants["0"], p.tenants["1"]
	dice := rand.New(rand.NewPCG(1, 0)) // The same jobs of the affected tenant fail under every rule.
	before := affected.grants
	fails := func(percent int) func() bool {
		return func() bool { return dice.IntN(100) < percent || affected.grants == before }
	}
	switch s.failure {
	case "crash":
		for affected.running == 0 {
			p.run(1)
		}
		p.crash(&p.workers[0])
	case "hang":
		affected.jobMs, affected = 600_000, other
	case "5%":
		affected.abandons = fails(5)
	case "runs of 20":
		affected.abandons = func() bool { return (affected.grants-before)%100 < 20 }
	case "two tenants":
		other.abandons = func() bool { return p.dice.IntN(100) < 2 }
		fallthrough
	case "30%":
		affected.abandons = fails(30)
	}
	const durationMs = 120_000
	own, all := affected.grants, p.grants
	p.run(durationMs)
	own, all = affected.grants-own, p.grants-all
	if s.failure == "hang" {
		all = s.workers * s.slots * durationMs / int(s.jobMs)
	}
	return max(0, 100-100*float64(own*s.tenants)/float64(all))
}

// TestGeneratedTenants requires exactly the recorded results of version 31, because released rules cannot change. That version
// misses four goals, which only a new log version can meet.
func TestGeneratedTenants(t *testing.T) {
	const releasedMisses = 4
	released, err := os.ReadFile("testdata/tenants_released.txt")
	if err != nil {
		t.Fatal(err)
	}
	worst, misses := scenario.Worst{}, 0
	for _, s := range scenario.Sample(tenantScenarios(), 12) {
		lost := underEachRule(func(rules fsm.Version) float64 { return s.lostShare(t, rules) })
		if line := fmt.Appendf(nil, "\n%v: %.4f %.4f %.4f\n", s, lost.Older, lost.Latest, lost.New); !bytes.Contains(released, line) {
			t.Errorf("these results differ from the released ones:%s", line)
		}
		name, goal := "", lost.Better()+20
		// TENANTS.md lists the cases that are not compared with both earlier versions.
		switch worker := s.kind == ownWorker; {
		case s.looksLone():
			name, goal = "a hanging tenant, two consumers that look like one", 100
		case s.failure == "hang" && worker:
			name, goal = "a hanging tenant, workers", min(goal, lost.Latest)
		case s.failure == "hang":
			name, goal = "a hanging tenant, other consumers", min(goal, lost.Latest+5)
		case worker && s.lone():
			name, goal = "a crash or nothing, one worker slot", lost.Latest
		case worker:
			name = "a crash or nothing, several worker slots"
		case s.lone():
			name, goal = "abandoned leases, one consumer", min(goal, 50)
		default:
			name, goal = "abandoned leases, several consumers", lost.Latest+20
		}
		if worst.Add("percent of a share lost to "+name, lost); lost.New > goal {
			t.Logf("%+v misses the goal of %.4g percent: %v", s, goal, lost)
			misses++
		}
	}
	if misses > releasedMisses {
		t.Errorf("%d scenarios miss their goal, want at most %d", misses, releasedMisses)
	}
	worst.Log(t)
}

// The first batch stalls the failing tenant, because the queue does not know its consumer yet.
func TestALoneConsumerServesAStalledTenant(t *testing.T) {
	s := tenantScenario{crew{kind: overSQS, workers: 1, slots: 10, inRounds: true}, coldFirst, 5, 1000, "runs of 20"}
	if lost := s.lostShare(t, fsm.LastVersion); lost > 50 {
		t.Errorf("the tenant loses %.0f%% of its share", lost)
	}
}

func TestAHangingTenantLeavesOneSQSConsumer(t *testing.T) {
	for _, consumers := range []int{2, 3, 4, 8} {
		p := crew{kind: overSQS, workers: consumers, slots: 1}.start(t, fsm.LastVersion, nil)
		p.addBusy(300, "hanging", "healthy")
		p.run(4000)
		p.tenants["hanging"].jobMs = 600_000
		if p.run(30_000); p.tenants["hanging"].running == consumers {
			t.Errorf("the hanging tenant has all %d consumers", consumers)
		}
	}
}

const unlimited = -1

type suspectScenario struct {
	crew
	messages int
	retries  int // one less than SQS's maxReceiveCount, or unlimited
	// Either one message kills its worker, or an outage makes each message fail for some rounds.
	fatal, rounds int
}

func suspectScenarios() (all []suspectScenario) {
	for _, c := range crews() {
		for _, messages := range []int{16, 200} {
			for _, retries := range []int{0, 1, 2, 3, 10, unlimited} {
				for _, fatal := range []int{0, 5, 9} {
					all = append(all, suspectScenario{c, messages, retries, fatal, 0})
				}
				for _, rounds := range []int{1, 2, 4} {
					if survives := retries == unlimited || rounds <= retries; survives && c.kind != ownWorker {
						all = append(all, suspectScenario{c, messages, retries, -1, rounds})
					}
				}
			}
		}
	}
	return all
}

// run returns how many good messages failed, and when the last was acked, counted from the end of any outage.
func (s suspectScenario) run(t *testing.T, rules fsm.Version) (failed, seconds float64) {
	p := s.start(t, rules, func(q *fsm.Settings) {
		switch q.LeaseTimeoutSeconds, q.MaxRetries = 30, uint32(max(s.retries, 0)); {
		case s.retries == unlimited && s.kind == overSQS:
			q.DeadLetterQueue, q.MaxRetries = "", 10
		case s.retries == unlimited:
			q.UnlimitedRetries = true
		}
	})
	p.tickMs = 100
	c, good := p.add("", 1000), uint64(s.messages)
	for i := range s.messages {
		p.ok(send("q", map[int]string{s.fatal: "fatal"}[i]))
	}
	if s.rounds == 0 {
		good--
	}
	c.jobMs, c.abandons = 0, func() bool { return true }
	for c.grants < s.rounds*s.messages {
		p.run(1)
	}
	c.jobMs, c.abandons = 1000, nil
	beganMs := p.nowMs
	for p.stats("q").Totals.Acked < good && p.nowMs < beganMs+1_800_000 {
		p.run(1000)
	}
	return float64(good - p.stats("q").Totals.Acked), float64(p.nowMs-beganMs) / 1000
}

func TestGeneratedSuspects(t *testing.T) {
	worst := scenario.Worst{}
	for _, s := range scenario.Sample(suspectScenarios(), 40) {
		times := map[fsm.Version]float64{}
		failed := underEachRule(func(rules fsm.Version) (failed float64) {
			failed, times[rules] = s.run(t, rules)
			return failed
		})
		seconds := underEachRule(func(rules fsm.Version) float64 { return times[rules] })
		name, limit := "a fatal message", 1.25*seconds.Better()+5
		switch lastAttempt := s.rounds == s.retries; {
		case s.rounds == 0:
			limit += 3 * 30 // DELIVERY.md lists these further crashes.
		case lastAttempt:
			name = "an outage that leaves only the last attempt"
		case s.lone() && s.inRounds && !s.sequential && s.rounds <= 2: // Further rounds postpone the suspects.
			// The leases expire, and each response takes up to 1.5 s. It takes a few to reach ten messages.
			name, limit = "an outage, one batch consumer", 30+1.6*float64(s.messages/10+6)
		default:
			name = "an outage, other consumers"
		}
		worst.Add(fmt.Sprintf("good messages failed by %s", name), failed)
		worst.Add(fmt.Sprintf("seconds to finish after %s", name), seconds)
		if failed.New > failed.Better() || seconds.New > limit {
			t.Errorf("%+v fails these good messages: %v; and takes these seconds: %v", s, failed, seconds)
		}
	}
	worst.Log(t)
}

// With short jobs, one of two consumers often finishes a job while the other holds no lease.
func TestAJobThatRunsAloneDoesNotHideOtherConsumers(t *testing.T) {
	for seed := range uint64(20) {
		p := newPoolUnder(t, fsm.LastVersion, seed, 2, 1, nil)
		p.kind, p.tickMs = overSQS, 10
		p.addBusy(100, "down", "well")
		p.run(2000)
		p.workers[1].upAtMs = p.nowMs + 1000 // It pauses between two polls.
		p.run(500)
		p.tenants["down"].jobMs = 600_000
		p.run(10_000)
		if hanging := p.tenants["down"].running; hanging != 1 {
			t.Errorf("seed %d: the hanging tenant occupies %d of 2 consumers", seed, hanging)
		}
	}
}
