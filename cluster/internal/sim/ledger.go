package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// maxTimeError is how far log time, the clock that stamps log entries, may be from the true time while one
// node's clock is wrong. Some error is unavoidable, because the nodes treat clocks within five seconds of
// each other as agreeing, and log time never goes back.
const maxTimeError = 10 * time.Second

// ledger records the results that the clients have received, and checks each result against all earlier
// ones. It also tracks which nodes have a copy of each message (see copies.go).
type ledger struct {
	violate func(broken rule, format string, args ...any)

	mu       sync.Mutex
	messages []*message
	byName   map[string]*message
	byID     map[fsm.MessageID]*message
	seen     counts // the highest counts that clients have observed; no later read may report less
	voters   int    // the minimum number of voters that the cluster can have now
	acks     uint64 // the number of acks that clients know to have succeeded

	step time.Duration // how far most clocks were set ahead

	hasMirrors bool
}

// counts holds how many messages were added to the first queue, and how many of them were acked. Messages
// are numbered from 1, so a message numbered n proves that at least n were added.
type counts struct{ added, acked uint64 }

// message is a message of the workload. One client sends it, and makes one attempt at a time.
type message struct {
	name, payload string
	keyed         bool
	call          *fsm.Call // set if the message has no key, and its client repeats it as part of a call
	item          uint16

	ids          [len(queues)]fsm.MessageID // the message's id in each queue; zero until a response or a delivery reveals it
	acknowledged bool
	uncertain    bool // An attempt to send the message had an unknown outcome.
	refused      bool // Its only attempt was refused.
	mirrored     bool // The first mirror has delivered it.
	isOutput     bool // It is no message, but a result or a progress report.
	cancelSent   bool
	leases       []*lease
	copies
	outcome
}

func (m *message) acked() bool {
	return slices.ContainsFunc(m.leases, func(l *lease) bool { return l.acked })
}

// loseTrack stops tracking the message's copies. The client may retry, and a retry's log entry is no proof of a copy,
// because the state machine may drop it as a duplicate.
func (m *message) loseTrack() {
	m.uncertain = true
	m.good = nil
	m.logged = nil
}

// lease is one delivery of a message.
type lease struct {
	message         *message
	id              fsm.MessageID
	moves           uint32 // the message's count of state changes, which orders its leases within a queue
	fromMs, untilMs int64  // in log time
	released        bool   // The client may have ended the lease early.
	ackSent, acked  bool

	progress, result *message // nil if the client sends none
}

// command returns a command that uses the lease. The output may be nil.
func (l *lease) command(op fsm.Op, output *message) fsm.Command {
	token := fsm.Token{Sort: fsm.Lease, Queue: l.id.Queue, Message: l.id.Message, Moves: l.moves}
	c := fsm.Command{Op: op, Spool: fsm.DefaultSpool, Token: token, Repeatable: op != fsm.OpReport}
	if output != nil {
		c.Payload = output.payload
		c.HasResult = op == fsm.OpAck
	}
	return c
}

func newLedger(violate func(rule, string, ...any)) *ledger {
	return &ledger{violate: violate, byName: map[string]*message{}, byID: map[fsm.MessageID]*message{}}
}

// payloadOf returns a message's name in angle brackets, followed by filler that takes about size bytes on a
// node. Every other long payload is compressible, as long as the name is too short to repeat itself:
// [messagesIn] must find it in the compressed bytes.
func payloadOf(number int, name string, size int) string {
	head := "<" + name + ">"
	size = len(head) + size - size%len(name)
	if size > 410 && number%2 == 1 && number < 11_111 { // A quarter more reaches the 512 bytes from which nodes compress.
		return filler.Compressible(filler.Pad(head, size+size/4))
	}
	return filler.Pad(head, size)
}

func (l *ledger) newMessage(size int, keyed bool) *message {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := fmt.Sprintf("m%d", len(l.messages))
	m := &message{name: name, payload: payloadOf(len(l.messages), name, size), keyed: keyed}
	l.messages, l.byName[name] = append(l.messages, m), m
	return m
}

func (l *ledger) expectVoters(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voters = n
}

func (l *ledger) allowStep(step time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.step = step
}

// acknowledge records that a client was told that a message is stored.
func (l *ledger) acknowledge(m *message) {
	if !m.acknowledged && len(m.fsynced) <= l.voters/2 {
		l.violate(ruleFsync, "%s was acknowledged when %v of at least %d voters had fsynced it", m.name, m.fsynced, l.voters)
	}
	m.acknowledged = true
}

// known returns the highest counts of added and acked messages that clients have observed so far for the
// first queue. A request that begins now must report at least these counts.
func (l *ledger) known() counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen
}

// sent records the outcome of an attempt to send m. The argument before holds the numbers of messages that
// were known to have been stored and to have been acked when the attempt began. If m has a deduplication
// key or a call, sent reports whether the client must retry the send to learn whether m is stored.
func (l *ledger) sent(m *message, before counts, out fsm.Outcome) (retry bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := !m.acknowledged && !m.uncertain
	switch code := out.Result.Code; {
	case errors.Is(out.Err, fsm.ErrUnknown) && m.acknowledged:
		m.uncertain = true
	case errors.Is(out.Err, fsm.ErrUnknown):
		m.loseTrack()
	case out.Err == nil && code == fsm.CodeOK:
		if m.acknowledged {
			l.violate(ruleKeys, "%s was acknowledged as %v, and its repeat was stored as %v", m.name, m.ids[0], out.Result.ID)
		} else if out.Result.ID.Message <= before.added {
			l.violate(ruleMessages, "%s got the id %v, although %d messages had been stored before it was sent", m.name, out.Result.ID, before.added)
		}
		l.acknowledge(m)
		l.identify(m, out.Result.ID)
		return false
	case out.Err == nil && code == fsm.CodeDuplicate:
		if first {
			l.violate(ruleKeys, "the first send of %s was called a duplicate of %v", m.name, out.Result.ID)
		}
		l.acknowledge(m)
		l.identify(m, out.Result.ID)
		return false
	case out.Err == nil && code == fsm.CodeDedupInFlight:
		if !m.uncertain {
			l.violate(ruleKeys, "the key of %s is said to be in flight, but all its sends have had their responses", m.name)
		}
	case out.Err == nil && (code != fsm.CodeSpoolFull || m.acknowledged):
		l.violate(ruleMessages, "a send of %s got code %d (acknowledged before: %v)", m.name, code, m.acknowledged)
	case first:
		m.refused = true
		l.checkAbsent(m)
	}
	return (m.keyed || m.call != nil) && !m.refused
}

// identify records that the message m has the given id. It reports a violation unless messages and ids
// correspond one to one within each queue.
func (l *ledger) identify(m *message, id fsm.MessageID) {
	if other := l.byID[id]; other != nil && other != m {
		l.violate(ruleMessages, "%s and %s both have the id %v", other.name, m.name, id)
	}
	if id.Queue < 1 || id.Queue > uint64(len(queues)) {
		l.violate(ruleMessages, "%s has the id %v, which is of no queue", m.name, id)
		return
	}
	known := &m.ids[id.Queue-1]
	if *known != (fsm.MessageID{}) && *known != id {
		l.violate(ruleKeys, "%s has the ids %v and %v", m.name, *known, id)
	}
	if *known, l.byID[id] = id, m; id.Queue == 1 {
		l.seen.added = max(l.seen.added, id.Message)
	}
}

func (l *ledger) checkAbsent(m *message) {
	if m.refused && len(m.leases) > 0 {
		l.violate(ruleMessages, "%s was refused, but it was delivered as %v", m.name, m.leases[0].id)
	}
}

// read checks the counts that a read returned (got) against the counts that were known when the read began
// (before).
func (l *ledger) read(node string, before, got counts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if got.added < before.added || got.acked < before.acked || got.added > uint64(len(l.messages)) {
		l.violate(ruleReads, "a read at %s returned %+v, after clients had seen %+v of %d messages", node, got, before, len(l.messages))
	}
	l.seen = counts{max(l.seen.added, got.added), max(l.seen.acked, got.acked)}
}

// granted records the result of a receive that lasted from begun to ended.
func (l *ledger) granted(r fsm.Result, begun, ended time.Time) (leases []*lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := time.UnixMilli(r.AtMs); at.Before(begun.Add(-maxTimeError)) || at.After(ended.Add(maxTimeError+l.step)) {
		l.violate(ruleTime, "a receive at %v has the log time %v", ended.UTC(), at.UTC())
	}
	for _, d := range r.Deliveries {
		m := l.messageOf(d)
		if m == nil {
			continue
		}
		l.identify(m, d.ID)
		granted := &lease{message: m, id: d.ID, moves: d.Moves, fromMs: r.AtMs, untilMs: d.LeaseExpiresAtMs}
		m.leases, leases = append(m.leases, granted), append(leases, granted)
		l.checkAbsent(m)
		l.checkLeases(m)
	}
	return leases
}

// messageOf returns the message that was sent with a delivery's payload, or reports that there is none.
func (l *ledger) messageOf(d fsm.Delivery) *message {
	name, _, _ := strings.Cut(strings.TrimPrefix(d.Payload, "<"), ">")
	if m := l.byName[name]; m != nil && m.payload == d.Payload {
		return m
	}
	l.violate(ruleMessages, "%v was delivered with a payload that no client sent: %.40q", d.ID, d.Payload)
	return nil
}

func (l *ledger) checkLeases(m *message) {
	slices.SortFunc(m.leases, func(a, b *lease) int {
		return cmp.Or(cmp.Compare(a.id.Queue, b.id.Queue), cmp.Compare(a.moves, b.moves))
	})
	for i := 1; i < len(m.leases); i++ {
		switch a, b := m.leases[i-1], m.leases[i]; {
		case a.acked:
			l.violate(ruleLeases, "%s was delivered again after its ack", m.name)
		case a.id == b.id && a.moves == b.moves || !a.released && b.fromMs < a.untilMs:
			l.violate(ruleLeases, "%s was leased until %d ms, and again from %d ms", m.name, a.untilMs, b.fromMs)
		}
	}
}

// releasing records that a client is about to release leases.
func (l *ledger) releasing(leases []*lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, released := range leases {
		released.released = true
	}
}

// endLeases records that a rebuild has ended all leases.
func (l *ledger) endLeases() {
	for _, m := range l.all() {
		l.releasing(m.leases)
	}
}

func (l *ledger) acked(acked *lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if acked.acked = true; acked.id.Queue == 1 {
		l.acks++
	}
	l.seen.acked = max(l.seen.acked, l.acks)
	l.checkLeases(acked.message)
	l.ended(acked.message, fsm.StageSucceeded)
	if acked.result != nil {
		l.acknowledge(acked.result)
	}
}

// close checks that every acknowledged message was delivered. The queues must have been
// drained.
func (l *ledger) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	var delivered uint64
	for _, m := range l.messages {
		if l.hasMirrors && m.mirrored != (len(m.leases) > 0) {
			l.violate(ruleFanout, "%s was delivered to only one of two subscribers", m.name)
		}
		if len(m.leases) > 0 {
			delivered++
		} else if m.acknowledged && !m.isOutput {
			l.violate(ruleMessages, "%s was acknowledged as %v, but never delivered", m.name, m.ids[0])
		}
	}
	if delivered != l.seen.added {
		l.violate(ruleMessages, "the queue has stored %d messages, but %d were delivered", l.seen.added, delivered)
	}
}

func (l *ledger) all() []*message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.messages)
}

// repeatable returns the messages that a client can safely send again: those that have a deduplication key
// and that the cluster has confirmed as stored.
func (l *ledger) repeatable(messages []*message) []*message {
	return slices.DeleteFunc(l.acknowledged(messages), func(m *message) bool { return !m.keyed })
}

// acknowledged returns the messages that the cluster has confirmed as stored.
func (l *ledger) acknowledged(messages []*message) []*message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(messages), func(m *message) bool { return !m.acknowledged })
}

func (l *ledger) acknowledgedCount() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages {
		if m.acknowledged {
			n++
		}
	}
	return n
}
