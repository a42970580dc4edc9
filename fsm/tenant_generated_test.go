package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/scenario"
)

// These tests run generated scenarios under today's rules and under those of two releases. The nightly tier
// runs all of them, and -v prints the worst results.

// underEachRule measures a scenario under the log versions of f7f9c4d2, 5b1cb401 and today.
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

type tenantScenario struct {
	crew
	tenants int
	jobMs   int64
	failure string
}

func tenantScenarios() (all []tenantScenario) {
	singles := []crew{{kind: overSQS, workers: 3, slots: 1}, {kind: overSQS, workers: 6, slots: 1}, {kind: overSQS, workers: 12, slots: 1}}
	for _, c := range append(crews(), singles...) {
		for _, failure := range []string{"none", "crash", "hang", "5%", "30%", "runs of 20", "two tenants"} {
			possible := c.kind != ownWorker || failure == "none" || failure == "crash" || failure == "hang" // Workers nack.
			if !possible || failure == "hang" && (c.lone() || c.inRounds) {
				continue
			}
			for _, tenants := range []int{2, 5} {
				all = append(all, tenantScenario{c, tenants, 100, failure}, tenantScenario{c, tenants, 1000, failure})
			}
		}
	}
	return all
}

// lostShare returns the percentage of an equal share of deliveries that the affected tenant does not get. That is
// the failing one or, if its jobs hang, another.
func (s tenantScenario) lostShare(t *testing.T, rules fsm.Version) float64 {
	// A different first turn would change which jobs coincide later, so today's rules start from 5b1cb401's state.
	p := s.start(t, min(rules, fsm.SpareSlots), func(q *fsm.Settings) {
		if s.failure != "hang" { // A consumer renews the lease of a job that hangs.
			q.LeaseTimeoutSeconds = 30
		}
	})
	p.tickMs = s.jobMs / 10
	for i := range s.tenants {
		p.addBusy(s.jobMs, strconv.Itoa(i))
	}
	if p.run(10 * s.jobMs); rules > fsm.SpareSlots {
		p.ok(fsm.AdoptRules(rules, false))
	}
	p.run(10 * s.jobMs)
	affected, other := p.tenants["0"], p.tenants["1"]
	dice := rand.New(rand.NewPCG(1, 0)) // The same jobs of the affected tenant fail under every rule.
	switch s.failure {
	case "crash":
		for affected.running == 0 {
			p.run(1)
		}
		p.crash(&p.workers[0])
	case "hang":
		other.jobMs = 600_000
	case "5%":
		affected.abandons = func() bool { return dice.IntN(100) < 5 }
	case "runs of 20":
		affected.abandons = func() bool { return affected.grants%100 < 20 }
	case "two tenants":
		other.abandons = func() bool { return p.dice.IntN(100) < 2 }
		fallthrough
	case "30%":
		affected.abandons = func() bool { return dice.IntN(100) < 30 }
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

func TestGeneratedTenants(t *testing.T) {
	worst := scenario.Worst{}
	for _, s := range scenario.Sample(tenantScenarios(), 12) {
		lost := underEachRule(func(rules fsm.Version) float64 { return s.lostShare(t, rules) })
		name, limit := "", lost.Better()+20
		// TENANTS.md lists the two cases that are compared only with 5b1cb401.
		switch worker := s.kind == ownWorker; {
		case s.failure == "hang" && worker:
			name = "a hanging tenant, workers"
		case s.failure == "hang":
			name, limit = "a hanging tenant, other consumers", min(limit, lost.Latest+5)
		case worker && s.lone():
			name, limit = "a crash or nothing, one worker slot", lost.Latest
		case worker:
			name = "a crash or nothing, several worker slots"
		case s.lone():
			name, limit = "abandoned leases, one consumer", min(limit, 50)
		default:
			name, limit = "abandoned leases, several consumers", lost.Latest+20
		}
		if worst.Add("percent of a share lost to "+name, lost); lost.New > limit {
			t.Errorf("%+v loses these percentages of a share: %v", s, lost)
		}
	}
	worst.Log(t)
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

type suspectScenario struct {
	crew
	messages int
	retries  uint32 // 0 stands for unlimited
	// Either one message kills its worker, or an outage makes each message fail for some rounds.
	fatal, rounds int
}

func suspectScenarios() (all []suspectScenario) {
	for _, c := range crews() {
		for _, messages := range []int{16, 200} {
			for _, retries := range []uint32{1, 3, 10, 0} {
				for _, fatal := range []int{0, 5, 9} {
					all = append(all, suspectScenario{c, messages, retries, fatal, 0})
				}
				for _, rounds := range []int{1, 2, 4} {
					if survives := retries == 0 || rounds <= int(retries); survives && c.kind != ownWorker {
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
		switch q.LeaseTimeoutSeconds, q.MaxRetries = 30, s.retries; {
		case s.retries == 0 && s.kind == overSQS:
			q.DeadLetterQueue, q.MaxRetries = "", 10
		case s.retries == 0:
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
		switch lastAttempt := s.rounds == int(s.retries); {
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
