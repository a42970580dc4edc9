package faults

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// These are the faults that a rule can inject.
const (
	faultDrop   = "drop"   // The request is applied, and its connection is reset before the response.
	faultReset  = "reset"  // The connection is reset, and the request is not applied.
	faultRefuse = "refuse" // Like faultReset, but the node then also refuses connections for a while.
	faultCut    = "cut"    // The request is applied, and its connection ends in the middle of the response.
	faultDelay  = "delay"  // The request or its response is delayed.
	fault402    = "402"    // The response imitates a suspended spool.
	fault409    = "409"    // The response is dedup_in_flight, as if an earlier attempt were in progress.
	fault429    = "429"    // The response imitates a rate limit.
	fault500    = "500"    // The response is operation_unconfirmed, as if the outcome were unknown.
	fault502    = "502"    // The response imitates a proxy that lost its connection to the server.
	fault503    = "503"    // The response imitates a cluster without a leader.
	fault504    = "504"    // The response imitates a proxy that timed out.
	fault507    = "507"    // The response imitates a full spool.
)

// A fault is injected either before or after the request is applied.
const (
	before = "before"
	after  = "after"
)

// Names returns the names of all faults.
func Names() []string { return slices.Sorted(maps.Keys(timing)) }

// timing lists when each fault can be injected. The first entry is the default.
var timing = map[string][]string{
	faultDrop:   {after},
	faultReset:  {before},
	faultRefuse: {before},
	faultCut:    {after},
	faultDelay:  {before, after},
	fault402:    {before},
	fault409:    {before},
	fault429:    {before},
	fault500:    {after, before},
	fault502:    {after, before},
	fault503:    {before},
	fault504:    {after, before},
	fault507:    {before},
}

const (
	// maxDelay is the longest delay that a rule can inject. It is long enough to trigger a client timeout of
	// one minute, but shorter than the server's write timeout.
	maxDelay = 90 * time.Second
	maxShut  = time.Minute
	maxCount = 1_000_000
	maxRules = 100
)

// spec is the JSON form of a rule.
type spec struct {
	wantedID uint64 // the id that the request asked for, or 0

	Fault       string  `json:"fault"`
	When        string  `json:"when"`
	Operation   string  `json:"operation,omitempty"` // empty matches every operation under /v1
	Spool       string  `json:"spool,omitempty"`     // empty matches every spool
	Queue       string  `json:"queue,omitempty"`     // empty matches every queue, and requests that name none
	Topic       string  `json:"topic,omitempty"`     // empty matches every topic, and requests that name none
	DelayMs     int64   `json:"delayMs,omitempty"`
	ForMs       int64   `json:"forMs,omitempty"` // how long the "refuse" fault lasts
	Probability float64 `json:"probability"`
	Count       uint64  `json:"count,omitempty"` // 0 means no limit
	// FirstOfKey, if it is not 0, is the maximum number of faults that the rule injects into a request and its
	// retries. Retries are recognized by their deduplication key, their lease, or their receive key (the key
	// that makes a receive safe to retry). If FirstOfKey is 0, the rule matches every attempt, including
	// requests that have no such key.
	FirstOfKey uint64 `json:"firstOfKey,omitempty"`
	Seed       uint32 `json:"seed"`
	PerItem    bool   `json:"perItem,omitempty"` // see [rule.failsItems]
}

// rule is an active fault injection rule: its settings (spec) and its counters. The injector's lock guards
// it.
type rule struct {
	spec
	id          uint64
	random      *rand.Rand
	matched     uint64        // requests that matched the rule
	injected    uint64        // requests into which the rule injected its fault
	hidden      uint64        // requests that succeeded, but whose success the fault hid from the client
	longestWait time.Duration // the longest injected delay during which the client of a send neither disconnected nor retried
	keys        keyCounts
	attempts    map[attempt]uint64 // injected faults by key, if FirstOfKey is set
	ended       chan struct{}      // closed once the rule injects nothing more and delays no request
}

func (r *rule) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// newRule returns the rule for a spec. The seed of the rule's random generator combines s.Seed with the
// fault, its timing, the operation and the queue or topic. Otherwise two rules with the same s.Seed would
// draw the same numbers, and would not fire independently. The seed leaves out the spool, so that a rule
// draws the same numbers whether or not it names a spool.
func newRule(id uint64, s spec) *rule {
	if op := operationNamed(s.Operation); op != nil && !op.inSpool() {
		s.Spool = "" // This operation belongs to no spool, so a rule that named a spool would never match it.
	}
	h := fnv.New64a()
	fmt.Fprintf(h, "%s %s %s %s", s.Fault, s.When, s.Operation, s.Queue+s.Topic) // never fails
	return &rule{spec: s, id: id, random: rand.New(rand.NewPCG(uint64(s.Seed), h.Sum64())), attempts: make(map[attempt]uint64), ended: make(chan struct{})}
}

// match reports whether r.Operation selects the request t, or at least one item of t if t is a batch. For
// example, "ack" selects a settle-batch or a receive that contains an ack.
//
// match also returns the attempts that count toward r.FirstOfKey, the limit on faults per key:
//   - If r.Operation is empty, or stores a message and t stores any in the same way, match returns t.messages.
//   - Otherwise it returns those receives and lease operations in t.attempts that r.Operation selects.
func (r *rule) match(t target) (attempts []attempt, ok bool) {
	switch {
	case r.Operation == "", r.Operation == t.operation.forOneMessage():
		return t.messages, true
	case r.Operation == t.operation.name, r.Operation == t.operation.set():
		return t.attempts, true
	}
	for _, a := range t.attempts {
		if a.operation == r.Operation || r.Operation == setSettlements && a.isSettlement() {
			attempts = append(attempts, a)
		}
	}
	return attempts, len(attempts) > 0
}

// isEarly reports whether the attempt has a key by which its retries can be recognized, such as a lease,
// and the rule has so far injected fewer than FirstOfKey faults for that key.
func (r *rule) isEarly(a attempt) bool { return a.key != "" && r.attempts[a] < r.FirstOfKey }

// awaitsResponse reports whether the rule must see the response to the request t before it decides whether
// to inject its fault. This is the case if the rule selects all receive operations (setReceives) and its
// fault drops, cuts or replaces the response. Such a rule injects its fault only if the receive returned a
// message.
func (r *rule) awaitsResponse(t target) bool {
	return r.Operation == setReceives && t.operation.set() == setReceives && r.When == after && r.Fault != faultDelay
}

// fires reports whether the rule injects its fault into the request t. If the request meets all of the
// rule's conditions, fires counts it as matched and returns true with the probability r.Probability.
func (r *rule) fires(t target) bool {
	attempts, ok := r.match(t)
	if !ok || r.hasEnded() ||
		r.Spool != "" && !t.isIn(r.Spool) ||
		r.Queue != "" && r.Queue != t.queue ||
		r.Topic != "" && r.Topic != t.topic ||
		!t.canGet(r.Fault) ||
		r.FirstOfKey > 0 && !slices.ContainsFunc(attempts, r.isEarly) ||
		r.Count > 0 && r.injected == r.Count {
		return false
	}
	r.matched++
	if r.random.Float64() >= r.Probability {
		return false
	}
	r.injected++
	r.keys.count(t)
	if r.FirstOfKey > 0 {
		for _, a := range attempts {
			r.attempts[a]++
		}
	}
	return true
}

// canGet reports whether the fault could really happen to the request.
func (t target) canGet(fault string) bool {
	switch fault {
	case fault402:
		return t.operation.inSpool()
	case fault409:
		return t.sqs == nil && t.hasKeys()
	case fault429:
		return t.sqs == nil
	case fault507:
		return t.operation.stores() && t.operation.inSpool()
	}
	return true
}

// parseSpec parses and validates a rule. Its errors are meant for users.
func parseSpec(body []byte) (spec, error) {
	s := spec{Probability: 1, Seed: rand.Uint32()}
	if err := readMembers(body, s.set); err != nil {
		return s, err
	}
	return s, s.check()
}

// set assigns one member of the JSON object.
func (s *spec) set(name string, value json.Token) error {
	switch name {
	case "id":
		text, _ := value.(string)
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil || n == 0 {
			return errors.New(`id must be a positive whole number in a string, such as "7"; omit it to get the next one`)
		}
		s.wantedID = n
		return nil
	case "fault":
		return setText(&s.Fault, name, value)
	case "when":
		return setText(&s.When, name, value)
	case "operation":
		return setText(&s.Operation, name, value)
	case "spool":
		return setText(&s.Spool, name, value)
	case "queue":
		return setText(&s.Queue, name, value)
	case "topic":
		return setText(&s.Topic, name, value)
	case "delayMs":
		n, err := whole(name, value, 1, uint64(maxDelay/time.Millisecond))
		s.DelayMs = int64(n)
		return err
	case "forMs":
		n, err := whole(name, value, 1, uint64(maxShut/time.Millisecond))
		s.ForMs = int64(n)
		return err
	case "count":
		n, err := whole(name, value, 1, maxCount)
		s.Count = n
		return err
	case "firstOfKey":
		n, err := whole(name, value, 1, maxCount)
		s.FirstOfKey = n
		return err
	case "seed":
		n, err := whole(name, value, 0, 1<<32-1)
		s.Seed = uint32(n)
		return err
	case "perItem":
		var ok bool
		if s.PerItem, ok = value.(bool); !ok {
			return errors.New("perItem must be true or false")
		}
		return nil
	case "probability":
		n, ok := value.(json.Number)
		p, err := n.Float64()
		if !ok || err != nil || p <= 0 || p > 1 {
			return errors.New("probability must be a number above 0 and at most 1")
		}
		s.Probability = p
		return nil
	default:
		return fmt.Errorf("the field %q is unknown; a rule has id, fault, when, operation, spool, queue, topic, delayMs, forMs, probability, count, firstOfKey, perItem and seed", name)
	}
}

// check fills in defaults and validates the rule. It rejects a rule that could never fire, or whose
// response would misstate whether the request was applied.
func (s *spec) check() error {
	times, known := timing[s.Fault]
	if !known {
		return errors.New("fault must be one of drop, reset, refuse, cut, delay, 402, 409, 429, 500, 502, 503, 504 and 507, as a string")
	}
	if s.When == "" {
		s.When = times[0]
	}
	switch {
	case s.When != before && s.When != after:
		return errors.New("when must be before or after")
	case !slices.Contains(times, s.When):
		return errors.New(wrongTime[s.Fault])
	case (s.Fault == faultDelay) != (s.DelayMs > 0):
		return fmt.Errorf("delayMs, from 1 to %d, is required for the fault delay and not allowed for any other", maxDelay/time.Millisecond)
	case (s.Fault == faultRefuse) != (s.ForMs > 0):
		return fmt.Errorf("forMs, from 1 to %d, is required for the fault refuse and not allowed for any other", maxShut/time.Millisecond)
	case s.PerItem && s.Fault != fault500 && s.Fault != fault503:
		return errors.New("perItem applies only to the faults 500 and 503")
	case s.Fault == faultRefuse && s.Count == 0:
		s.Count = 1 // Otherwise the next request would close the port again as soon as it reopens.
	}
	return s.checkTarget()
}

// wrongTime explains, for each fault that is valid only before or only after a request is applied, why
// the other timing is rejected.
var wrongTime = map[string]string{
	fault503:    "a 503 guarantees that the request was not applied, so when must be before; to fail a request after it was applied, use 500, 502, 504 or drop",
	fault409:    "a 409 guarantees that this attempt stored nothing, so when must be before",
	fault402:    "a 402 guarantees that the request was not applied, so when must be before",
	fault429:    "a 429 guarantees that the request was not applied, so when must be before",
	fault507:    "a 507 guarantees that the request was not applied, so when must be before",
	faultCut:    "a cut truncates the response to a processed request, so when must be after; to lose the request itself, use reset",
	faultDrop:   "a drop loses the response to a processed request, so when must be after; to lose the request itself, use reset",
	faultReset:  "a reset loses the request before it is processed, so when must be before; to lose the response, use drop",
	faultRefuse: "a node that refuses connections processes nothing, so when must be before",
}

func (s *spec) checkTarget() error {
	if s.Operation != "" {
		op := operationNamed(s.Operation)
		if op == nil {
			return fmt.Errorf("the operation %q is unknown; use one of %s", s.Operation, strings.Join(Operations(), ", "))
		}
		if s.Queue != "" && !op.queue {
			return fmt.Errorf("the operation %s names no queue, so the rule would never match: omit the queue", s.Operation)
		}
		if s.Topic != "" && !op.topic {
			return fmt.Errorf("the operation %s names no topic, so the rule would never match: omit the topic", s.Operation)
		}
		if s.Fault == fault409 && !op.keyed() {
			return fmt.Errorf("409 applies only to send, publish and ack_and_send, so the rule would never match %s: use another fault", s.Operation)
		}
		if withKey := (target{operation: *op, key: "any"}); !withKey.canGet(s.Fault) {
			return fmt.Errorf("%s never happens to the operation %s, so the rule would never match: use another fault", s.Fault, s.Operation)
		}
		if s.FirstOfKey > 0 && !op.keyed() && op.set() == "" {
			return fmt.Errorf("firstOfKey needs a deduplication key, a receive key or a settlement's lease, so the rule would never match %s: use count or probability", s.Operation)
		}
	}
	if s.Spool != "" && !fsm.ValidName(s.Spool) || s.Queue != "" && !fsm.ValidName(s.Queue) {
		return fmt.Errorf("spool and queue must have 1 to %d characters from A-Z a-z 0-9 _ : -", fsm.MaxNameBytes)
	}
	if s.Topic != "" && !fsm.ValidTopicName(s.Topic) {
		return fmt.Errorf("topic must have 1 to %d characters from A-Z a-z 0-9 _ : -", fsm.MaxTopicNameBytes)
	}
	return nil
}

// readMembers calls set for each member of one flat JSON object. It is stricter than encoding/json:
// names are case-sensitive, and repeated names, null and trailing data are errors.
func readMembers(body []byte, set func(name string, value json.Token) error) error {
	malformed := errors.New(`the body must be one JSON object of strings and numbers, like {"fault": "drop", "operation": "send"}`)
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(body, []byte("\ufeff"))))
	d.UseNumber()
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return malformed
	}
	seen := make(map[string]bool)
	for d.More() {
		t, err := d.Token()
		name, ok := t.(string)
		if err != nil || !ok {
			return malformed
		}
		value, err := d.Token()
		if err != nil {
			return malformed
		}
		if seen[name] {
			return fmt.Errorf("the field %q is given more than once", name)
		}
		seen[name] = true
		if err := set(name, value); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil { // the closing brace
		return malformed
	}
	if _, err := d.Token(); err != io.EOF {
		return malformed
	}
	return nil
}

func setText(to *string, name string, value json.Token) error {
	text, ok := value.(string)
	if !ok || text == "" {
		return fmt.Errorf("%s must be a non-empty string; omit it to use the default", name)
	}
	*to = text
	return nil
}

func whole(name string, value json.Token, lowest, highest uint64) (uint64, error) {
	number, _ := value.(json.Number)
	n, err := strconv.ParseUint(number.String(), 10, 64)
	if err != nil || n < lowest || n > highest {
		return 0, fmt.Errorf("%s must be a whole number from %d to %d", name, lowest, highest)
	}
	return n, nil
}
