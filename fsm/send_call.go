package fsm

import (
	"errors"
	"iter"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// This file stores each message of a call once, however often the client repeats the call. CALLS.md has the design.

// Call names one call of a client. All attempts of the call have equal values.
type Call struct {
	Session Fingerprint // a session makes one call at a time
	Number  uint64      // higher than that of the session's earlier calls
	ID      uint64      // tells the call from another with the same session and number
	Ticket  Ticket      // issued before the first attempt
}

// Ticket marks a point in a cluster's history, from which the machine can tell whether it may have forgotten a call.
type Ticket struct {
	Cluster uint64 // see [ClusterHash]
	Calls   uint64 // how many calls the machine had recorded
}

// ClusterHash returns what a [Ticket] has of a cluster's id.
func ClusterHash(clusterID string) uint64 { return uint64(digest(92).text(clusterID)) }

// MaxCallItems is the number of messages that one call can have.
const MaxCallItems = 1_000

// The size of the table of calls is counted in runs. These numbers are rules of the log.
const (
	maxCallsSize   = 1 << 18
	callRecordSize = 6 // a record without its runs
)

// CallRecord is what the machine remembers of a session's latest call.
type CallRecord struct {
	Count   uint64 // the record's position among all that the machine has made, from 1
	Session Fingerprint
	Number  uint64
	ID      uint64
	Runs    []CallRun // in the order in which they were accepted
}

// CallRun describes consecutive items of a call whose messages have consecutive ids.
type CallRun struct {
	First       MessageID
	Item, Items uint16 // the first item, and the number of items
}

// CallCounts says how many records of calls the machine has made and dropped.
type CallCounts struct {
	Recorded  uint64 // the count of the newest record
	Forgotten uint64 // the count of the last record that was dropped for lack of room
}

// calls is the table of each session's latest call.
type calls struct {
	CallCounts
	bySession tree.Set[sessionEntry]
	byCount   tree.Map[uint64, Fingerprint]
	size      int
	maxSize   int    // constant, except in tests
	content   uint64 // the sum of the digests of all records
}

type sessionEntry struct {
	session Fingerprint
	*callRecord
}

type callRecord struct {
	CallRecord
	epoch uint64 // a record of an earlier epoch may be shared with an [Image]
}

func newCalls() calls {
	less := func(a, b sessionEntry) bool { return string(a.session[:]) < string(b.session[:]) }
	return calls{bySession: tree.NewSet(less), byCount: tree.NewMap[uint64, Fingerprint](), maxSize: maxCallsSize}
}

// image returns a copy of t that its later changes do not affect.
func (t *calls) image() calls {
	c := *t
	c.bySession = t.bySession.Copy()
	c.byCount = t.byCount.Copy()
	return c
}

// latest returns the record of a session, or nil.
func (t *calls) latest(session Fingerprint) *callRecord {
	entry, _ := t.bySession.Get(sessionEntry{session: session})
	return entry.callRecord
}

func (t *calls) add(r *callRecord) {
	t.bySession.Set(sessionEntry{r.Session, r})
	t.byCount.Set(r.Count, r.Session)
	t.size += r.size()
	t.content += r.digest()
}

func (t *calls) remove(r *callRecord) {
	t.bySession.Delete(sessionEntry{session: r.Session})
	t.byCount.Delete(r.Count)
	t.size -= r.size()
	t.content -= r.digest()
}

// extend adds an item to a record that is in the table, and drops the oldest records if that overfills it.
func (t *calls) extend(r *callRecord, item uint16, id MessageID) {
	if last := len(r.Runs) - 1; last >= 0 && r.Runs[last].precedes(item, id) {
		t.content -= r.Runs[last].digest(r.Count)
		r.Runs[last].Items++
	} else {
		r.Runs = append(r.Runs, CallRun{First: id, Item: item, Items: 1})
		t.size++
	}
	t.content += r.Runs[len(r.Runs)-1].digest(r.Count)
	for t.size > t.maxSize {
		count, session, _ := t.byCount.Min()
		t.remove(t.latest(session))
		t.Forgotten = count
	}
}

func (r *callRecord) isOf(c *Call) bool { return r != nil && r.Number == c.Number && r.ID == c.ID }

func (r *CallRecord) size() int { return callRecordSize + len(r.Runs) }

func (r *CallRecord) digest() uint64 {
	sum := uint64(digest(90).word(r.Count).fingerprint(&r.Session).word(r.Number).word(r.ID))
	for _, run := range r.Runs {
		sum += run.digest(r.Count)
	}
	return sum
}

// idOf returns the id that an item of the call got, and reports whether it got one.
func (r *CallRecord) idOf(item uint16) (MessageID, bool) {
	for _, run := range r.Runs {
		if run.Item <= item && item < run.Item+run.Items {
			return run.idOf(item), true
		}
	}
	return MessageID{}, false
}

func (r CallRun) idOf(item uint16) MessageID {
	return MessageID{r.First.Queue, r.First.Message + uint64(item-r.Item)}
}

func (r CallRun) precedes(item uint16, id MessageID) bool {
	return item == r.Item+r.Items && id == r.idOf(item)
}

func (r CallRun) digest(count uint64) uint64 {
	return uint64(digest(91).word(count).word(r.First.Queue).word(r.First.Message).word(uint64(r.Item)<<16 | uint64(r.Items)))
}

// Ticket returns a ticket for the calls that begin from now on. It reports false before log version [Calls].
func (m *Machine) Ticket() (Ticket, bool) {
	return Ticket{Cluster: ClusterHash(m.clusterID), Calls: m.calls.Recorded}, m.rules >= Calls
}

// recall returns the result that a send gets from the table of calls, or [CodeOK] if the message is certainly new.
// The argument latest is the record of the send's session, or nil.
func (m *Machine) recall(c *Command, latest *callRecord) Result {
	if latest.isOf(c.Call) {
		if id, ok := latest.idOf(c.CallItem); ok {
			return Result{Code: CodeDuplicate, ID: id}
		}
		return Result{}
	}
	now, _ := m.Ticket()
	ticket := c.Call.Ticket
	foreign := ticket.Cluster != now.Cluster || ticket.Calls > now.Calls
	superseded := latest != nil && latest.Number >= c.Call.Number
	if foreign || superseded || ticket.Calls < m.calls.Forgotten {
		return Result{Code: CodeCallForgotten}
	}
	return Result{}
}

// isRecalled reports whether the table of calls decides the result of a send, which then stores nothing.
func (m *Machine) isRecalled(c *Command) bool {
	return c.Call != nil && m.recall(c, m.calls.latest(c.Call.Session)).Code != CodeOK
}

// sendInCall applies a send that belongs to a call.
func (m *Machine) sendInCall(sp *spool, c *Command) Result {
	latest := m.calls.latest(c.Call.Session)
	if r := m.recall(c, latest); r.Code != CodeOK {
		return r
	}
	r := m.sendNew(sp, c)
	if r.Code == CodeOK || r.Code == CodeDuplicate {
		m.calls.extend(m.ownCall(c.Call, latest), c.CallItem, r.ID)
	}
	return r
}

// ownCall returns the record of a call, ready to be changed. A new record replaces the session's latest one.
func (m *Machine) ownCall(c *Call, latest *callRecord) *callRecord {
	if latest.isOf(c) && latest.epoch == m.epoch {
		return latest
	}
	r := &callRecord{epoch: m.epoch}
	if latest.isOf(c) {
		r.CallRecord = latest.CallRecord
		r.Runs = slices.Clone(latest.Runs)
	} else {
		m.calls.Recorded++
		r.CallRecord = CallRecord{Count: m.calls.Recorded, Session: c.Session, Number: c.Number, ID: c.ID}
	}
	if latest != nil {
		m.calls.remove(latest)
	}
	m.calls.add(r)
	return r
}

// Calls yields the records of calls, oldest first. The caller must not change their runs.
func (i *Image) Calls() iter.Seq[CallRecord] {
	return func(yield func(CallRecord) bool) {
		t := &i.m.calls
		t.byCount.Scan(func(_ uint64, session Fingerprint) bool { return yield(t.latest(session).CallRecord) })
	}
}

// AddCall adds the record of a call. Records must be added oldest first.
func (b *Builder) AddCall(r CallRecord) error {
	t := &b.m.calls
	last, _, _ := t.byCount.Max()
	inOrder := max(last, t.Forgotten) < r.Count && r.Count <= t.Recorded
	impossible := func(run CallRun) bool { return run.Items == 0 || int(run.Item)+int(run.Items) > MaxCallItems }
	if !inOrder || t.latest(r.Session) != nil || len(r.Runs) == 0 || slices.ContainsFunc(r.Runs, impossible) {
		return errors.New("the record of a call is invalid, repeated or out of order")
	}
	t.add(&callRecord{CallRecord: r}) // Its epoch is 0, so the runs are copied before they change.
	return nil
}
