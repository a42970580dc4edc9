package faulttest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// producerCase is one run of the producer.
type producerCase struct {
	name  string
	steps []step
	kind  caseKind
	// onlyFor is set if the fault cannot happen to every correct producer, and says which sends get it.
	onlyFor string
	// mayGiveUp means that the case looks only for silent mistakes, so an exit with an error or a logged loss passes.
	mayGiveUp bool

	// These are the mistakes that the case shows if the producer loses a message silently, exits with an
	// error, or stores a message twice.
	loses, givesUp, repeats string
}

// caseKind says what happens in a case besides its steps.
type caseKind int

const (
	brief       caseKind = iota
	slow                 // The producer must not wait for the end of the delay.
	lasting              // The fault strikes every send, until the producer ends or the time is up.
	killsLeader          // The node that holds the first send is killed.
	killsQuorum          // The other nodes are killed, for the length of an outage.
	killsAll             // All nodes are down when the producer starts, so its first send certainly has no effect.
	partial              // A quota refuses a part of each batch.
)

const (
	caseDrop        = "drop"
	caseNoLeader    = "503"
	caseItems       = "items"
	caseFull        = "full"
	caseUnreachable = "unreachable"
	caseUnknown     = "unknown"

	before, after = "before", "after"

	refusalTime = 10 * time.Second
	// DelayMargin is how much longer than the attempt timeout a send is delayed.
	DelayMargin = 3 * time.Second
	// FullOutages is for how many times --outage the spool is full. A correct producer stops at a 507, so it
	// loses no time if that outlasts the retries of a wrong one.
	FullOutages = 8
)

const (
	mistakeNoKey     = "There is no deduplication key, or a new key for each attempt."
	mistakeNoTimeout = "There is no timeout, or a longer one than --attempt-timeout, so one send blocks the rest."
	mistakeHang      = "The producer neither stores anything nor exits. It may retry without end at a node or with a request that cannot succeed."
	mistakeChanged   = "A payload differs from its line. Send each line as one message, either unchanged or inside JSON or base64."
	mistakeTooSoon   = "The producer does not fail over, or gives up too soon."
	mistakeProxyPage = "A proxy's error page is not retried, or not often enough. Often a JSON parse error escapes the retry loop."
	mistakeCancelled = "A cancelled attempt is assumed not to have happened, so its retry gets a new key."
	mistakeNotStored = "An error is taken to mean that nothing was stored, so the retry gets a new key."
	mistakeSurrender = "The producer goes on silently after its last attempt, or ignores the failed items of a batch. Exit with an error if a line may not be stored."
	mistakeRefusal   = "A refused send or batch item is skipped silently. Exit with an error if a line is not stored. If the producer prints the failure instead, give its wording to --reports."
	mistakeMixed     = "If the single faults pass, the producer gives up too soon when several follow each other."
	mistakeNoFault   = "No fault struck, so nothing was tested. Send to SPOOLER_QUEUE, or with --topic to SPOOLER_TOPIC, at the addresses in SPOOLER_API; --case none shows the producer's output."

	// hintKey is for a producer that gave up after an unknown outcome, as a careful one without a key does.
	hintKey = " If the send has no deduplication key, add one first: only then is a retry safe, and only then do spoolraft's clients retry."
)

// ProducerCases returns the names of the producer's cases.
func ProducerCases() (names []string) {
	for _, c := range producerCases(0, 0) {
		names = append(names, c.name)
	}
	return names
}

// producerCases returns the cases in the order in which they run.
func producerCases(attemptTimeout time.Duration, seed uint32) []producerCase {
	proxy := func(status string) producerCase {
		return producerCase{name: status, steps: strikes(once(status, before), once(status, after)), loses: mistakeProxyPage, givesUp: mistakeProxyPage + hintKey, repeats: mistakeNotStored}
	}
	delayed := func(name, when string) producerCase {
		return producerCase{name: name, kind: slow, steps: []step{delay(attemptTimeout+DelayMargin, when)},
			loses: "A timeout is treated as success.", givesUp: "A timeout is not retried." + hintKey, repeats: mistakeCancelled}
	}
	outage := func(name string, fault client.FaultRule, loses string) producerCase {
		return producerCase{name: name, kind: lasting, steps: []step{{fault: fault}}, mayGiveUp: true, loses: loses}
	}
	inItems := func(when string) step {
		return step{fault: client.FaultRule{Fault: "500", When: when, Count: 1, PerItem: true}, onlyBatches: true}
	}
	return []producerCase{
		{name: caseNone,
			loses:   "Even without faults, lines are missing. Send each to SPOOLER_QUEUE with a key of its own, and wait for the responses.",
			givesUp: "The producer fails even without faults. Check how it reads its environment and standard input.",
			repeats: "Even without faults, lines are sent more than once."},
		{name: caseDrop, steps: strikes(once("drop", after)),
			loses: "A lost response ends the producer's work.", givesUp: "A lost response is not retried, or not often enough." + hintKey},
		{name: "reset", steps: strikes(once("reset", before)),
			loses: "A lost connection is treated as success.", givesUp: "A lost connection is not retried, or not often enough." + hintKey},
		{name: "refuse", steps: []step{refuse(refusalTime)}, loses: mistakeTooSoon, givesUp: mistakeTooSoon},
		{name: "cut", steps: strikes(once("cut", after)),
			loses: "The body is read outside the retry loop.", givesUp: "The body is read outside the retry loop." + hintKey},
		{name: "409", steps: strikes(once("409", before)), onlyFor: "single sends with a deduplication key over the native API",
			loses: "Every 4xx is treated as final.", givesUp: "Every 4xx is treated as final."},
		{name: "500", steps: strikes(once("500", before), once("500", after)),
			loses: "A 500 is ignored, although its outcome is unknown.", givesUp: "A 500 is not retried, or not often enough." + hintKey, repeats: mistakeNotStored},
		proxy("502"),
		proxy("504"),
		{name: caseNoLeader, steps: slices.Insert(strikes(once("503", before)), 0, once("503", before)),
			loses: "The status is ignored, or the producer gives up too soon.", givesUp: "A 503 is not retried, or the producer gives up too soon."},
		delayed("delay", before),
		delayed("delay-after", after),
		{name: "all", steps: mixture(seed), loses: mistakeMixed, givesUp: mistakeMixed},
		{name: "leader", kind: killsLeader, steps: []step{{holdsResponse: true}}, loses: mistakeTooSoon, givesUp: mistakeTooSoon},
		{name: caseItems, steps: strikes(inItems(before), inItems(after)), onlyFor: "batches", mayGiveUp: true,
			loses: "Only the status of the response is checked. A batch gets 200 even if its items fail, so check each item.", repeats: mistakeNotStored},
		{name: "429", steps: []step{once("429", before)}, onlyFor: "sends over the native API", mayGiveUp: true,
			loses: "A 429 is skipped silently. Retry it after the time in Retry-After."},
		outage(caseFull, client.FaultRule{Fault: "507"}, mistakeRefusal),
		outage("suspended", client.FaultRule{Fault: "402"}, mistakeRefusal),
		outage("unavailable", client.FaultRule{Fault: "503", PerItem: true}, mistakeSurrender),
		{name: "quorum", kind: killsQuorum, steps: []step{{}}, mayGiveUp: true, loses: mistakeSurrender, repeats: mistakeNotStored},
		{name: caseUnknown, kind: lasting, steps: []step{{fault: client.FaultRule{Fault: "drop"}}}, mayGiveUp: true, loses: mistakeSurrender,
			repeats: "After the client has given up, the call is repeated with a new key. Choose the key once, outside every loop."},
		{name: caseUnreachable, kind: killsAll, mayGiveUp: true, loses: "A failure to connect is skipped silently. Exit with an error if a line is not stored."},
	}
}

func once(fault, when string) step {
	return step{fault: client.FaultRule{Fault: fault, When: when, Count: 1}}
}

func delay(d time.Duration, when string) step {
	return step{fault: client.FaultRule{Fault: "delay", When: when, DelayMs: d.Milliseconds(), Count: 1}}
}

func refuse(d time.Duration) step {
	return step{fault: client.FaultRule{Fault: "refuse", ForMs: d.Milliseconds(), Count: 1}}
}

// strikes gives the faults to the first send, because a producer may put all lines into one request. Each
// fault then strikes two later sends.
func strikes(faults ...step) []step {
	steps := slices.Clone(faults)
	for _, fault := range slices.Repeat(faults, 2) {
		steps = append(steps, step{chance: 0.25}, fault)
	}
	return steps
}

// mixture returns three random pairs of brief faults. More would exhaust a producer whose attempts count for
// its whole run. A closed port comes last, because a further step could not be given to that node.
func mixture(seed uint32) (steps []step) {
	const short = 500 * time.Millisecond
	faults := []step{once("drop", after), once("reset", before), once("cut", after), once("409", before), once("502", before),
		once("503", before), once("504", before), delay(short, before), delay(short, after)}
	rand.New(rand.NewPCG(uint64(seed), 0)).Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for pair := range slices.Chunk(slices.Insert(faults[:5], 0, once("500", after)), 2) {
		steps = append(steps, pair[0], pair[1], step{chance: 0.15})
	}
	return append(steps, refuse(time.Second))
}

// ending says how a run of the producer ended.
type ending struct {
	exit        error  // nil if it exited with 0
	report      string // the line of its output that reports a failure, if there is one
	outlasted   bool   // whether it was still running when a lasting fault ran out of patience
	sawRecovery bool   // the same for a fault whose length was given
}

// judge decides a case's outcome, and which mistake it shows.
func (c producerCase) judge(v Verdict, end ending, attemptTimeout time.Duration) Result {
	r, exit := Result{Case: c.name, Verdict: v, report: end.report}, end.exit
	missed := v.Injected == 0 && c.name != caseNone
	excused := c.mayGiveUp && !missed
	lossIsLogged := end.report != "" && len(v.Lost) > 0
	waited := time.Duration(v.LongestWaitMs) * time.Millisecond
	switch {
	case len(v.Repeated) > 0:
		r.Outcome, r.Mistake = outcomeRepeated, cmp.Or(c.repeats, mistakeNoKey)
	case len(v.Unexpected) > 0 && (exit == nil || excused):
		r.Outcome, r.Mistake = outcomeChanged, mistakeChanged
	case exit == errHung && excused:
		r.Outcome, r.Reason = outcomeLeftOut, "The producer was still waiting when it was stopped. Raise --hang-after to see how it ends."
	case exit == errHung:
		r.Outcome, r.Mistake = outcomeHung, mistakeHang
	case exit != nil && excused:
		r.Outcome, r.Passed, r.Reason = outcomePassed, true, "The producer reported the failure with "+exit.Error()+"."
	case exit != nil, lossIsLogged && !excused:
		r.Outcome, r.Mistake = outcomeError, c.givesUp
	case len(v.Lost) > 0 && !lossIsLogged:
		r.Outcome, r.Mistake = outcomeLost, c.loses
	case end.report != "" && excused:
		r.Outcome, r.Passed, r.Reason = outcomePassed, true, fmt.Sprintf("The producer exited with 0, and only its output shows the failure: %q. An exit with an error is safer.", end.report)
	case c.kind == slow && waited > attemptTimeout:
		r.Outcome, r.Mistake = outcomeNoTimeout, mistakeNoTimeout
	case missed && c.onlyFor != "":
		r.Outcome, r.Reason = outcomeLeftOut, "The fault happens only to "+c.onlyFor+"."
	case missed:
		r.Outcome = outcomeUntested
	case end.outlasted:
		r.Outcome, r.Outlasted, r.Reason = outcomeLeftOut, true, "The producer stored every line, but had not given up when the fault ended. To see how it does, raise --hang-after."
	case end.sawRecovery:
		r.Outcome, r.Passed, r.Reason = outcomePassed, true, "The producer retried until the fault ended. To see how it gives up, omit --outage."
	default:
		r.Outcome, r.Passed = outcomePassed, true
	}
	if missed && r.failed() {
		r.Mistake = mistakeNoFault
	}

	lost := "silently lost"
	if exit != nil {
		r.Exit = exit.Error()
	}
	if exit != nil || lossIsLogged {
		lost = "not stored"
	}
	r.facts = fmt.Sprintf("%d sent, %d stored, %s", v.Sent, v.Stored, howMany(int(v.Injected), "fault"))
	if r.failed() {
		r.facts += some(v.Lost, lost) + some(v.Repeated, "repeated") + some(v.Unexpected, "never sent")
	}
	if r.Outcome == outcomeNoTimeout {
		r.facts += fmt.Sprintf("; waited %v for a response", waited)
	}
	return r
}
