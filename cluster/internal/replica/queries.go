package replica

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// AppliedIndex returns the index of the last applied batch or restored snapshot.
func (r *Replica) AppliedIndex() uint64 { return r.index.Load() }

// Rules returns the log version that the cluster has upgraded to, as far as this node has applied the log.
func (r *Replica) Rules() fsm.Version { return fsm.Version(r.rules.Load()) }

// Restores returns how many snapshots this process has restored.
func (r *Replica) Restores() uint64 { return r.restored.Load() }

// NextBatch returns a channel that is closed after the next batch has been applied, or a snapshot restored.
func (r *Replica) NextBatch() <-chan struct{} { return r.moved.Wait() }

// DocumentsChanged returns a channel that is closed at the next change of the membership or of a document.
// A document is a stored piece of configuration, such as a channel or an API key. Schedules do not count.
func (r *Replica) DocumentsChanged() <-chan struct{} { return r.documents.Wait() }

// NowMs returns the log time for a new entry, clamped to the range that the log can hold.
func (r *Replica) NowMs() int64 {
	const maxMs = 1 << 49
	return min(max(r.Slewed(r.cfg.Clock().UnixMilli()), 0), maxMs)
}

// Grows reports whether applying c now would grow the state. See [fsm.Machine.Grows].
func (r *Replica) Grows(c *fsm.Command) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Grows(r.NowMs(), c)
}

// Rejection calls [fsm.Machine.Rejection].
func (r *Replica) Rejection(c *fsm.Command) fsm.Result {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Rejection(c)
}

// Honors calls [fsm.Machine.Honors].
func (r *Replica) Honors(p fsm.Permit) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Honors(p)
}

// LogTimeMs returns log time, which is the latest timestamp of any applied entry.
func (r *Replica) LogTimeMs() int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.NowMs()
}

// Sealer calls [fsm.Machine.Sealer].
func (r *Replica) Sealer() (fsm.Sealer, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Sealer()
}

// Ticket calls [fsm.Machine.Ticket].
func (r *Replica) Ticket() (fsm.Ticket, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Ticket()
}

// SpoolState calls [fsm.Machine.SpoolState].
func (r *Replica) SpoolState(spool string) fsm.Code {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.SpoolState(spool)
}

// QueueSettings calls [fsm.Machine.QueueSettings].
func (r *Replica) QueueSettings(spool, queue string) fsm.Settings {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.QueueSettings(spool, queue)
}

// QueueName calls [fsm.Machine.QueueName].
func (r *Replica) QueueName(spool string, number uint64) string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.QueueName(spool, number)
}

// Receivable calls [fsm.Machine.Receivable] with the current time, which it also returns.
func (r *Replica) Receivable(spool, queue string) (p fsm.Prospect, nowMs int64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	nowMs = max(r.NowMs(), r.m.NowMs())
	return r.m.Receivable(spool, queue, nowMs), nowMs
}

// KnowsReceiveKey reports whether the state machine remembers an earlier receive that leased messages
// under this idempotency key.
func (r *Replica) KnowsReceiveKey(spool, queue string, key fsm.Fingerprint) bool {
	if key == (fsm.Fingerprint{}) {
		return false
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.KnowsReceiveKey(spool, queue, key, r.NowMs())
}

// Due reports whether the state has a deadline, such as a lease expiry, that passed at least the given
// duration ago and has not taken effect. Deadlines take effect only when a log entry is applied, so they
// become overdue in an idle cluster.
func (r *Replica) Due(since time.Duration) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	at, ok := r.m.NextDueMs()
	return ok && at+since.Milliseconds() <= max(r.NowMs(), r.m.NowMs())
}

// NextTasks calls [fsm.Machine.NextTasks] with the current time.
func (r *Replica) NextTasks(after uint64) (tasks []fsm.Command, queue uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.NextTasks(after, r.NowMs())
}

// Hash returns the digest of the state and the index that it belongs to.
func (r *Replica) Hash() (index, hash uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.AppliedIndex(), r.m.Hash()
}

// Read runs a query on this node's state. An expensive query runs on a point-in-time copy (an
// [fsm.Image]), so that it does not block Apply.
func (r *Replica) Read(q fsm.Query) fsm.QueryResult {
	if q.Light() {
		r.mu.RLock()
		defer r.mu.RUnlock()
		return r.m.Read(r.NowMs(), q)
	}
	return r.ImageNow().Read(q)
}

// ImageNow returns a read-only copy of the state in which all deadlines up to now have taken effect.
func (r *Replica) ImageNow() *fsm.Image {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.m.ImageAt(r.NowMs())
}

// NextStored calls [fsm.Machine.NextStored].
func (r *Replica) NextStored(dst []fsm.Stored, from fsm.MessageID) []fsm.Stored {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.NextStored(dst, from)
}

// QueueOf calls [fsm.Machine.QueueOf].
func (r *Replica) QueueOf(id fsm.MessageID) (spool, queue string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.QueueOf(id)
}

// IsShared calls [fsm.Machine.IsShared].
func (r *Replica) IsShared(id fsm.MessageID) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.IsShared(id)
}

// Fanout returns the version of a topic's filters and the number of its subscriptions.
func (r *Replica) Fanout(spool, topic string) (filters fsm.FilterVersion, subscriptions int) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Fanout(spool, topic)
}

// Position returns the applied index, and the digest and the log time that belong to it.
func (r *Replica) Position() (index, hash uint64, nowMs int64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.AppliedIndex(), r.m.Hash(), r.m.NowMs()
}

// Ration returns two limits that apply while memory is critically low. count is how many messages the
// command c may act on, and moves is how many messages of c's queue may be moved to its dead-letter queue
// at once.
//
// The caller sets exhausted if memory is low even without counting [fsm.Machine.Reserve] as used. Only
// then does count also limit the creation of receipts, which are the records by which the state machine
// recognizes a repeated request. See [fsm.Machine.RationExceptReceipts].
func (r *Replica) Ration(c *fsm.Command, exhausted bool) (count, moves uint32) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	ration := r.m.RationExceptReceipts
	if exhausted {
		ration = r.m.Ration
	}
	return ration(r.NowMs(), c), r.m.Ration(r.NowMs(), &fsm.Command{Op: fsm.OpDeadLetter, Spool: c.Spool, Queue: c.Queue})
}

// WithReserve calls f with the result of [fsm.Machine.Reserve]: the extra bytes that the stored messages
// may come to need when they are leased, retried or failed. The state cannot change while f runs. If
// concurrent callers record the value in f, an older value therefore never overwrites a newer one.
func (r *Replica) WithReserve(f func(bytes int64)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	f(r.m.Reserve())
}

// Payload is the result of looking up the payload of one message.
type Payload struct {
	Found  bool
	Text   string      // the payload, if it is in memory
	Placed *fsm.Placed // its location, if it is on disk
}

// FindPayloads looks up all the wanted payloads in the same version of the state, and also returns that
// version's applied index.
func (r *Replica) FindPayloads(want []fsm.Stored) (payloads []Payload, index uint64) {
	payloads = make([]Payload, len(want))
	r.mu.RLock()
	defer r.mu.RUnlock()
	for i := range want {
		p := &payloads[i]
		p.Text, p.Placed, p.Found = r.m.Payload(&want[i])
	}
	return payloads, r.m.AppliedIndex()
}
