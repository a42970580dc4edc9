package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// fanoutLedger records the responses seen by the publishers and by the client that changes
// subscriptions. At the end of a run, it compares them with the copies in the subscribed queues.
type fanoutLedger struct {
	violate func(broken rule, format string, args ...any)

	mu           sync.Mutex
	clock        int // a counter that orders the clients' requests and responses
	publications []*publication
	histories    map[string]*history // the histories of the subscriptions that change, by queue
}

// interest says which events a subscription accepts: the events of one color, all events or none.
type interest string

const (
	red        interest = "red"
	blue       interest = "blue"
	everything interest = "everything"
	nothing    interest = "nothing"
)

// span is the interval from the first attempt of a command to the response that proved that the command
// was applied. Its bounds are values of the logical clock in [fanoutLedger].
type span struct{ begun, ended int }

const notYet = math.MaxInt

// publication is an event that one client publishes, with one attempt at a time.
type publication struct {
	payload string
	color   interest
	keyed   bool
	span

	id        fsm.MessageID // set once it is acknowledged
	uncertain bool          // An attempt had an unknown outcome.
}

func (p *publication) acknowledged() bool { return p.ended != notYet }

// history lists the changes of one subscription.
type history struct {
	queue    string
	changes  []change
	revision uint64 // the subscription's expected revision, which the next change must match to take effect
	// mayReturn is set once an attempt to create the subscription has had an unknown outcome. That attempt may
	// still arrive, and would create the subscription again if it is absent at that time.
	mayReturn bool
}

type change struct {
	to interest
	span
}

func newFanoutLedger(violate func(rule, string, ...any)) *fanoutLedger {
	return &fanoutLedger{violate: violate, histories: map[string]*history{
		filteredQueue:  {queue: filteredQueue, changes: []change{{to: everything}}},
		sometimesQueue: {queue: sometimesQueue, changes: []change{{to: nothing}}, revision: fsm.IfAbsent},
	}}
}

func (l *fanoutLedger) tick() int {
	l.clock++
	return l.clock
}

func (l *fanoutLedger) newPublication(color interest, keyed bool) *publication {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &publication{payload: fmt.Sprintf(`{"n":%d,"color":%q}`, len(l.publications), color), color: color, keyed: keyed, span: span{l.tick(), notYet}}
	l.publications = append(l.publications, p)
	return p
}

// published records the outcome of an attempt to publish an event, and reports whether the event must be
// retried.
func (l *fanoutLedger) published(p *publication, out fsm.Outcome) (retry bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch code := out.Result.Code; {
	case errors.Is(out.Err, fsm.ErrUnknown):
		p.uncertain = true
	case out.Err != nil, code == fsm.CodeSpoolFull && !p.acknowledged(), code == fsm.CodeDedupInFlight && p.uncertain:
	case code == fsm.CodeOK && !p.acknowledged(), code == fsm.CodeDuplicate && !p.acknowledged() && p.uncertain:
		p.id, p.ended = out.Result.ID, l.tick()
	case code != fsm.CodeDuplicate || out.Result.ID != p.id:
		l.violate(ruleFanout, "a publish of %s got code %d and the id %v (acknowledged before as %v)", p.payload, code, out.Result.ID, p.id)
	}
	return p.keyed && !p.acknowledged()
}

// changing records that a subscription is about to be changed.
func (l *fanoutLedger) changing(h *history, to interest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.changes = append(h.changes, change{to, span{l.tick(), notYet}})
}

// changed records the outcome of an attempt to make the latest change in h, the history of one
// subscription. It reports whether that change is now known to be applied. Only one client changes
// subscriptions, so a version conflict shows that an earlier attempt by that client has been applied.
func (l *fanoutLedger) changed(h *history, out fsm.Outcome) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := &h.changes[len(h.changes)-1]
	switch code := out.Result.Code; {
	case out.Err != nil, code == fsm.CodeSpoolFull:
		h.mayReturn = h.mayReturn || h.revision == fsm.IfAbsent && errors.Is(out.Err, fsm.ErrUnknown)
		return false
	case last.to == nothing && (code == fsm.CodeOK || code == fsm.CodeSubscriptionNotFound || code == fsm.CodeVersionConflict && h.mayReturn):
		h.revision = fsm.IfAbsent
	case last.to != nothing && (code == fsm.CodeOK || code == fsm.CodeVersionConflict):
		h.revision = out.Result.Version
	default:
		l.violate(ruleRouting, "a change of the subscription %s got code %d", h.queue, code)
	}
	last.ended = l.tick()
	return true
}

// allows reports whether the subscription's history explains what happened to an event. If the event
// was copied, the subscription must have matched it at some moment during the publish. If it was not
// copied, there must have been a moment at which the subscription did not match.
func (h *history) allows(p *publication, copied bool) bool {
	for i, c := range h.changes {
		inForce := c.begun < p.ended && (i == len(h.changes)-1 || h.changes[i+1].ended > p.begun)
		if inForce && copied == (c.to == everything || c.to == p.color) {
			return true
		}
	}
	return copied && h.mayReturn
}

// close checks the messages that the subscribed queues have received, and the topic's totals.
func (l *fanoutLedger) close(copies map[string][]fsm.Delivery, topic *fsm.TopicStats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := map[string]map[string]fsm.MessageID{}
	for _, queue := range subscribers {
		held[queue] = l.publishIDs(queue, copies[queue])
	}
	var published uint64
	for _, p := range l.publications {
		if l.checkCopies(p, held) {
			published++
		}
	}
	if stored := len(copies[steadyQueues[0]]); topic.Published != published || uint64(stored) != published {
		l.violate(ruleFanout, "clients published %d events, but the topic counts %d and a queue has %d", published, topic.Published, stored)
	}
	for _, s := range topic.Subscriptions {
		if s.Queue != sometimesQueue && (s.Copied != uint64(len(copies[s.Queue])) || s.Copied+s.Filtered+s.Skipped != published) {
			l.violate(ruleFanout, "%s has %d copies of %d events, but its totals are %+v", s.Queue, len(copies[s.Queue]), published, s.SubscriptionRecord)
		}
	}
}

// publishIDs maps the payload of each message in a queue to the id of the publish that produced it. It
// reports a violation if an event is in the queue twice, or if the messages are not in the order of their
// publish ids.
func (l *fanoutLedger) publishIDs(queue string, copies []fsm.Delivery) map[string]fsm.MessageID {
	slices.SortFunc(copies, func(a, b fsm.Delivery) int { return cmp.Compare(a.ID.Message, b.ID.Message) })
	ids := map[string]fsm.MessageID{}
	var last uint64
	for _, d := range copies {
		switch _, twice := ids[d.Payload]; {
		case twice:
			l.violate(ruleFanout, "%s has two copies of %s", queue, d.Payload)
		case d.Publication == nil || d.Publication.ID.Message <= last:
			l.violate(ruleFanout, "in %s, %s is from the publish %+v and follows publish %d", queue, d.Payload, d.Publication, last)
		default:
			ids[d.Payload], last = d.Publication.ID, d.Publication.ID.Message
		}
	}
	return ids
}

// checkCopies checks that one event reached the right queues, and reports whether the event was published.
// For each queue, held maps the payload of each message to the id of the publish that produced it.
func (l *fanoutLedger) checkCopies(p *publication, held map[string]map[string]fsm.MessageID) bool {
	id, published := held[steadyQueues[0]][p.payload]
	if p.acknowledged() && id != p.id || !p.acknowledged() && !p.uncertain && published {
		l.violate(ruleFanout, "%s was acknowledged as %v (0-0 if it was refused), but published as %v (0-0 if it was not)", p.payload, p.id, id)
	}
	for _, queue := range subscribers {
		copyID, copied := held[queue][p.payload]
		switch h := l.histories[queue]; {
		case copyID != id && (copied || h == nil):
			l.violate(ruleFanout, "%s is the publish %v in %s, but %v in %s (0-0 if it is missing)", p.payload, id, steadyQueues[0], copyID, queue)
		case published && h != nil && !h.allows(p, copied):
			l.violate(ruleRouting, "%s contradicts the subscription that %s had meanwhile (copied: %v)", p.payload, queue, copied)
		}
	}
	return published
}

func (l *fanoutLedger) acknowledgedCount() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.publications {
		if p.acknowledged() {
			n++
		}
	}
	return n
}
