package faulttest

import (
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
	// hides is the mistake that stays unchecked if the producer never gives up.
	hides string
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
	mistakeKeyless   = "There is no deduplication key, so a retry is a new message."
	mistakeNewCall   = "A failed call is made again without a deduplication key. Leave the retries to the client, or choose a key once, outside every loop."
	mistakeNewKey    = "There is a new key for each attempt. Choose the key once, outside every loop. With Idempotency-Key, build the payload there too."
	mistakeNoTimeout = "There is no timeout, or a longer one than --attempt-timeout, so one send blocks the rest."
	mistakeHang      = "The producer neither stores anything nor exits. It may retry without end at a node or with a request that cannot succeed."
	mistakeChanged   = "A payload differs from its line. Send each line as one message, either unchanged or inside JSON or base64. For any other format, use --decode."
	mistakeTooSoon   = "The producer does not fail over, or gives up too soon."
	mistakeProxyPage = "A proxy's error page is not retried, or not often enough. Often a JSON parse error escapes the retry loop."
	mistakeCancelled = "A cancelled attempt is assumed not to have happened, so its retry gets a new key."
	mistakeNotStored = "An error is taken to mean that nothing was stored, so the retry gets a new key."
	mistakeSurrender = "The producer goes on silently after its last attempt, or ignores the failed items of a batch. Exit with an error if a line may not be stored."
	mistakeRefusal   = "A refused send or batch item is skipped silently. Exit with an error if a line is not stored. If the producer prints the failure instead, give its wording to --reports."
	mistakeMixed     = "If the single faults pass, the producer gives up too soon when several follow each other."
	mistakeNoFault   = "No fault struck, so nothing was tested. Send to SPOOLER_QUEUE, or with --topic to SPOOLER_TOPIC, at the addresses in SPOOLER_API; --case none shows the producer's output."

	// hintKey is for a producer without a key that gave up, as a careful one does after an unknown outcome.
	hintKey = " Add a deduplication key first, or name the call as spoolraft's clients do: only then is a retry safe."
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
		return producerCase{name: status, steps: strikes(once(status, before), once(status, after)), loses: mistakeProxyPage, givesUp: mistakeProxyPage, repeats: mistakeNotStored}
	}
	delayed := func(name, when string) producerCase {
		return producerCase{name: name, kind: slow, steps: []step{delay(attemptTimeout+DelayMargin, when)},
			loses: "A timeout is treated as success.", givesUp: "A timeout is not retried.", repeats: mistakeCancelled}
	}
	outage := func(name string, fault client.FaultRule, loses, hides string) producerCase {
		return producerCase{name: name, kind: lasting, steps: []step{{fault: fault}}, mayGiveUp: true, loses: loses, hides: hides}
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
			loses: "A lost response ends the producer's work.", givesUp: "A lost response is not retried, or not often enough."},
		{name: "reset", steps: strikes(once("reset", before)),
			loses: "A lost connection is treated as success.", givesUp: "A lost connection is not retried, or not often enough."},
		{name: "refuse", steps: []step{refuse(refusalTime)}, loses: mistakeTooSoon, givesUp: mistakeTooSoon},
		{name: "cut", steps: strikes(once("cut", after)),
			loses: "The body is read outside the retry loop.", givesUp: "The body is read outside the retry loop."},
		{name: "409", steps: strikes(once("409", before)), onlyFor: "sends with a deduplication key over the native API",
			loses: "Every 4xx is treated as final.", givesUp: "Every 4xx is treated as final."},
		{name: "500", steps: strikes(once("500", before), once("500", after)),
			loses: "A 500 is ignored, although its outcome is unknown.", givesUp: "A 500 is not retried, or not often enough.", repeats: mistakeNotStored},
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
		outage(caseFull, client.FaultRule{Fault: "507"}, mistakeRefusal, "A send that a full spool refuses is skipped silently."),
		outage("suspended", client.FaultRule{Fault: "402"}, mistakeRefusal, "A send that gets a 4xx is skipped silently."),
		outage("unavailable", client.FaultRule{Fault: "503", PerItem: true}, mistakeSurrender, "The retry loop ends silently after its last 503."),
		{name: "quorum", kind: killsQuorum, steps: []step{{}}, mayGiveUp: true, loses: mistakeSurrender, repeats: mistakeNotStored,
			hides: "The retry loop ends silently in a real outage."},
		{name: caseUnknown, kind: lasting, steps: []step{{fault: client.FaultRule{Fault: "drop"}}}, mayGiveUp: true, loses: mistakeSurrender,
			repeats: "After the client has given up, the call is repeated with a new key. Choose the key once, outside every loop.",
			hides:   "After the last attempt, the send is repeated with a new key."},
		{name: caseUnreachable, kind: killsAll, mayGiveUp: true, loses: "A failure to connect is skipped silently. Exit with an error if a line is not stored.",
			hides: "A failure to connect is skipped silently."},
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
