package cli

import (
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// faultCase is one run of the producer in "faults test".
type faultCase struct {
	name  string
	rules []client.FaultRule // without their operation, queue and seed
	// once limits the rules to the node at which they first fire. The test cannot know that node in advance,
	// because a producer may start with any address.
	once bool
	// holds means that the delay rule is no fault of its own. It holds a send until the test is ready for it.
	holds       bool
	killsLeader bool
	// onlyFor is set if the fault cannot happen to every correct producer, and says which sends get it.
	onlyFor string

	// These are the mistakes that the case shows if the producer loses a message silently, exits with an
	// error, or stores a message twice.
	loses, givesUp, repeats string
}

const (
	caseNone = "none"
	caseDrop = "drop"

	refusalTime = 10 * time.Second
	holdTime    = 90 * time.Second // the longest delay that a rule can have
	// delayMargin is how much longer than --attempt-timeout a send is delayed.
	delayMargin = 3 * time.Second
)

const (
	mistakeNoKey     = "There is no deduplication key, or a new key for each attempt."
	mistakeNoTimeout = "There is no timeout, or a longer one than --attempt-timeout, so one send blocks the rest."
	mistakeHang      = "The producer neither stores anything nor exits. It may retry without end at a node or with a request that cannot succeed."
	mistakeChanged   = "A payload differs from its line. Send each line unchanged as one message."
	mistakeTooSoon   = "The producer does not fail over, or gives up too soon."
	mistakeProxyPage = "A proxy's error page is not retried, or not often enough. Often a JSON parse error escapes the retry loop."
	mistakeCancelled = "A cancelled attempt is assumed not to have happened, so its retry gets a new key."
	mistakeNotStored = "An error is taken to mean that nothing was stored, so the retry gets a new key."
)

// faultCases returns the cases in the order in which they run.
func faultCases(attemptTimeout time.Duration) []faultCase {
	// Each fault certainly strikes the first send, because a producer may put all lines into one request. It
	// then strikes a few others at random.
	strikes := func(fault string, first uint64, times ...string) (rules []client.FaultRule) {
		for _, when := range times {
			rules = append(rules, client.FaultRule{Fault: fault, When: when, Count: first})
		}
		for _, when := range times {
			rules = append(rules, client.FaultRule{Fault: fault, When: when, Count: 2, Probability: 0.15})
		}
		return rules
	}
	delay := func(d time.Duration, when string) client.FaultRule {
		return client.FaultRule{Fault: "delay", When: when, DelayMs: d.Milliseconds(), Count: 1}
	}
	refuse := func(d time.Duration) client.FaultRule {
		return client.FaultRule{Fault: "refuse", ForMs: d.Milliseconds(), Count: 1}
	}
	proxy := func(status string) faultCase {
		return faultCase{name: status, rules: strikes(status, 1, "before", "after"), loses: mistakeProxyPage, givesUp: mistakeProxyPage, repeats: mistakeNotStored}
	}
	slow := func(name, when string) faultCase {
		return faultCase{name: name, rules: []client.FaultRule{delay(attemptTimeout+delayMargin, when)}, once: true,
			loses: "A timeout is treated as success.", givesUp: "A timeout is not retried.", repeats: mistakeCancelled}
	}
	single := []faultCase{
		{name: caseDrop, rules: strikes("drop", 1, "after"),
			loses: "A lost response ends the producer's work.", givesUp: "A lost response is not retried, or not often enough.", repeats: mistakeNoKey},
		{name: "reset", rules: strikes("reset", 1, "before"),
			loses: "A lost connection is treated as success.", givesUp: "A lost connection is not retried, or not often enough."},
		{name: "refuse", rules: []client.FaultRule{delay(holdTime, "before"), refuse(refusalTime)}, once: true, holds: true,
			loses: mistakeTooSoon, givesUp: mistakeTooSoon},
		{name: "cut", rules: strikes("cut", 1, "after"),
			loses: "The body is read outside the retry loop.", givesUp: "The body is read outside the retry loop."},
		{name: "409", rules: strikes("409", 1, "before"), onlyFor: "single sends with a deduplication key over the native API",
			loses: "Every 4xx is treated as final.", givesUp: "Every 4xx is treated as final."},
		{name: "500", rules: strikes("500", 1, "before", "after"),
			loses: "A 500 is ignored, although its outcome is unknown.", givesUp: "A 500 is not retried, or not often enough.", repeats: mistakeNotStored},
		proxy("502"),
		proxy("504"),
		{name: "503", rules: strikes("503", 2, "before"),
			loses: "The status is ignored, or the producer gives up too soon.", givesUp: "A 503 is not retried, or the producer gives up too soon."},
	}

	together := []client.FaultRule{delay(500*time.Millisecond, "before"), delay(500*time.Millisecond, "after"), refuse(time.Second)}
	for _, c := range single {
		if !c.holds {
			together = append(together, client.FaultRule{Fault: c.rules[0].Fault, When: c.rules[0].When, Count: 1})
		}
	}
	for i := range together {
		together[i].Probability = 0.05
	}
	together = append(together, client.FaultRule{Fault: "500", When: "after", Count: 1})
	const mixed = "If the single faults pass, the producer gives up too soon when several follow each other."

	return slices.Concat([]faultCase{{
		name:    caseNone,
		loses:   "Even without faults, lines are missing. Send each to SPOOLER_QUEUE with a key of its own, and wait for the responses.",
		givesUp: "The producer fails even without faults. Check how it reads its environment and standard input.",
		repeats: "Even without faults, lines are sent more than once.",
	}}, single, []faultCase{
		slow("delay", "before"),
		slow("delay-after", "after"),
		{name: "all", rules: together, loses: mixed, givesUp: mixed},
		{name: "leader", rules: []client.FaultRule{delay(holdTime, "after")}, once: true, holds: true, killsLeader: true,
			loses: mistakeTooSoon, givesUp: mistakeTooSoon},
	})
}

// rulesFor returns the case's rules for the single and batch sends to a queue. Other requests get no
// faults, so that they use up no rule's count.
func (c faultCase) rulesFor(queue string, seed uint32) (rules []client.FaultRule) {
	for _, rule := range c.rules {
		rule.Queue, rule.Seed, rule.Operation = queue, &seed, "send"
		rules = append(rules, rule)
		if rule.Fault != "409" {
			rule.Operation = "send_batch"
			rules = append(rules, rule)
		}
	}
	return rules
}
