package fsm

import (
	"errors"
	"fmt"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// Builder restores a machine from the records of a snapshot. They must come in this order:
//   - the header
//   - the spools
//   - the shared payloads
//   - each queue, followed by its messages, finished messages, outputs and deduplication keys
//   - each topic, followed by its deduplication keys
//   - each channel, followed by its deduplication keys and its read positions in sources such as Kafka
//   - the connectors
//   - the API keys
//   - the key stores
//   - the receipts, which let a client repeat a receive or a request that ended a lease, and then their runs
//   - the calls
type Builder struct {
	m          *Machine
	hash       uint64
	lastSpool  string
	lastShared MessageID
	queue      *queue // the queue that is being built, or nil
	channel    *channel

	topicNames tree.Map[string, *string] // interns topic names, so that all messages from one topic share one string

	lastNumber      uint64 // the number of the queue's latest message
	lastCreatedAtMs int64
}

var errNoQueue = errors.New("a message or deduplication key comes before the first queue")

// NewBuilder returns a builder for a machine with the given header.
func NewBuilder(h HeaderRecord) *Builder {
	m := New()
	m.spools = tree.NewMap[string, *spool]()
	m.index, m.nowMs, m.nextQueue, m.secret, m.clusterID = h.Index, h.NowMs, h.NextQueue, h.Secret, h.ClusterID
	m.revision, m.idOffset = h.Revision, h.IDOffset
	m.calls.CallCounts = h.Calls
	if h.Rules > 0 {
		m.rules, m.defaults = h.Rules, h.Defaults
	}
	return &Builder{m: m, hash: h.Hash, topicNames: tree.NewMap[string, *string]()}
}

// AddSpool adds a spool. Spools must be added in ascending order of name.
func (b *Builder) AddSpool(r SpoolRecord) error {
	if !ValidName(r.Name) || r.Name <= b.lastSpool {
		return fmt.Errorf("spool %q has an invalid name or is out of order", r.Name)
	}
	b.lastSpool = r.Name
	sp := newSpool(b.m.epoch, r.Name)
	sp.quotas, sp.suspended = r.Quotas, r.Suspended
	b.m.spools.Set(r.Name, sp)
	return nil
}

// allows reports whether a state of the snapshot's log version can have the settings.
func (b *Builder) allows(s Settings) bool {
	return FullPatch(s).Valid() && (s.RetentionSeconds > 0 || b.m.rules >= NoRetention)
}

// AddQueue adds a queue. Queues must be added in ascending order of number, and after their spool.
func (b *Builder) AddQueue(r QueueRecord) error {
	if err := b.endQueue(); err != nil {
		return err
	}
	sp, ok := b.m.spools.Get(r.Spool)
	if !ok {
		return fmt.Errorf("queue %d belongs to the missing spool %q", r.Number, r.Spool)
	}
	last, _, _ := b.m.queues.Max()
	_, named := sp.queues.Get(r.Name)
	switch {
	case r.Number <= last, r.Number >= b.m.nextQueue, named, b.m.shared.pool(r.Number) != nil, !ValidName(r.Name):
		return fmt.Errorf("queue %d (%q) is out of order, or its name is invalid or taken", r.Number, r.Name)
	case r.State != QueueActive && r.State != QueueDraining, !b.allows(r.Settings), r.NextMessage == 0, r.Settings.DeadLetterQueue == r.Name,
		(r.Settings.DeadLetterExpired || r.Settings.Coalesce != 0) && r.Settings.DeadLetterQueue == "",
		r.CreatedAtMs < 0, r.CreatedAtMs > b.m.nowMs, r.UnnamedGrantMs > b.m.nowMs, !r.Schedule.Unnamed.valid(b.m.nowMs), !r.Probation.valid(b.m.nowMs),
		!r.Restart.valid(r.NextMessage, b.m.nowMs), !r.Metadata.valid(), r.Metadata.Revision == 0 && r.Metadata.Text != "":
		return fmt.Errorf("queue %d has an impossible state or setting", r.Number)
	case len(r.Jobs) > MaxJobs:
		return fmt.Errorf("queue %d has %d jobs, but the limit is %d", r.Number, len(r.Jobs), MaxJobs)
	}
	q := b.m.newQueue(r.Number, r.Spool, r.Name, r.CreatedAtMs)
	q.state, q.settings, q.nextMessage, q.rateMicros, q.totals = r.State, r.Settings, r.NextMessage, r.RateMicros, r.Totals
	q.changes, q.lastReceiveMs, q.gaps, q.ids.From = r.Changes, r.LastReceiveMs, r.Gaps, r.OffsetFrom
	q.unnamedGrantMs, q.schedule, q.lastSuspect, q.unackedSinceMs = r.UnnamedGrantMs, r.Schedule, r.LastSuspect, r.UnackedSinceMs
	q.probation, q.restart, q.raise = r.Probation, r.Restart, r.Raise
	q.watch, q.ungroupedGrantMs = r.Watch, r.UngroupedGrantMs
	q.setMetadata(r.Metadata)
	q.outputCount = r.OutputCount
	q.applyResultRetention(sp)
	if q.keepsResults() {
		q.archive.sinceMs = r.ResultsSinceMs
	}
	if !q.trail.restore(&r.Trail, r.NextMessage, (*TrailRow).describesDepartures) ||
		!q.lostCopies.restore(&TrailRecord{Rows: r.LostCopies}, r.NextMessage, (*TrailRow).describesLostCopies) {
		return fmt.Errorf("queue %d has an impossible trail", r.Number)
	}
	if q.retentionMs = retentionMs(sp, &q.settings); !q.raise.valid(q.retentionMs, b.m.nowMs) {
		return fmt.Errorf("queue %d has an impossible raise of retention", r.Number)
	}
	for _, j := range r.Jobs {
		if !j.valid() || q.jobs.find(j.ID) >= 0 || j.Status < JobRunning || j.Status > JobTargetGone || (j.Status == JobRunning) != (j.EndedAtMs == 0) {
			return fmt.Errorf("job %q of queue %d is invalid", j.ID, r.Number)
		}
		q.jobs.add(j)
	}
	b.m.queues.Set(q.number, q)
	sp.queues.Set(q.name, q.number)
	b.queue, b.lastNumber, b.lastCreatedAtMs = q, 0, r.CreatedAtMs
	return nil
}

// AddMessage adds a message to the queue that was added last. Messages must be added in ascending order of
// number. AddMessage does not retain the pointer r.Placed.
func (b *Builder) AddMessage(r MessageRecord) error {
	q := b.queue
	if q == nil || q.topic != nil {
		return errNoQueue
	}
	if r.Shares {
		if r.Placed = b.sharedBy(&r); r.Placed == nil {
			return fmt.Errorf("the shared payload of message %d of queue %d is missing", r.Number, q.number)
		}
	}
	switch {
	case r.Number <= b.lastNumber, r.Number >= q.nextMessage, r.CreatedAtMs < b.lastCreatedAtMs, r.CreatedAtMs > b.m.nowMs:
		return fmt.Errorf("message %d of queue %d is out of order", r.Number, q.number)
	case r.State != StateVisible && r.State != StatePending && r.State != StateFailed, r.DueMs < 0,
		r.FirstVisibleMs != 0 && r.FirstVisibleMs < r.CreatedAtMs,
		r.Retries > MaxMaxRetries, r.LeaseMaxRetries > MaxMaxRetries, !r.fits(), !r.Origin.valid(), !validReason(r.Reason),
		r.Publication != nil && (!ValidTopicName(r.Publication.Topic) || b.m.rules < SubscriptionOptions && r.Publication.Form() > formSNS),
		r.Change > q.changes, r.UnblockedAtMs != 0 && r.Group == Fingerprint{}, r.ReceiveKey != Fingerprint{} && r.State != StatePending,
		r.Tenant != "" && (!ValidTenant(r.Tenant) || r.Group != Fingerprint{} && b.m.rules < TenantGroups), r.TurnMs > b.m.nowMs,
		!r.Share.valid(b.m.nowMs), r.Suspicion > suspectedOnLastAttempt, r.Sheltered && r.State == StatePending && r.DueMs == 0,
		r.Spared && r.Moves == 0, r.Priority > MaxPriority:
		return fmt.Errorf("message %d of queue %d has an impossible state", r.Number, q.number)
	}
	b.lastNumber, b.lastCreatedAtMs = r.Number, r.CreatedAtMs
	payload := b.storedOf(&r)
	x := message{
		payload: payload, createdAtMs: r.CreatedAtMs, firstVisibleMs: r.FirstVisibleMs, dueMs: r.DueMs, moves: r.Moves,
		retries: uint16(r.Retries), leaseMaxRetries: uint16(r.LeaseMaxRetries), state: r.State,
		change: r.Change, backoffMs: r.BackoffMs, unlimitedRetries: r.UnlimitedRetries, firstReceivedMs: r.FirstReceivedAtMs,
		sheltered: r.Sheltered, spared: r.Spared, suspicion: r.Suspicion, priority: r.Priority,
	}
	if r.Group != (Fingerprint{}) {
		group := r.Group
		x.group = &group
		q.groups.addUnblocked(r.Number, r.UnblockedAtMs)
	}
	if p := r.Publication; p != nil {
		q.addCopy(r.Number, copyOf{b.topicName(p.Topic), p.ID, p.Form(), r.Shares})
	}
	q.insert(r.Number, x, r.Tenant, r.Payload, r.Placed, r.Origin)
	if r.TurnMs != 0 || r.Share != (Share{}) {
		q.tenants.restore(r.Tenant, r.TurnMs, r.Share)
	}
	q.addBirth(r.Number, r.Birth)
	q.keepID(r.Number, r.KeptID)
	q.setReason(r.Number, r.Reason)
	if r.ReceiveKey != (Fingerprint{}) {
		q.keyed.add(keyedLease{r.ReceiveKey, r.Position, r.Number})
	}
	return nil
}

func (b *Builder) storedOf(r *MessageRecord) payloadLayout {
	if p := r.Placed; p != nil {
		return storedAs(p.Bytes, p.Sum, r.Saved, r.Traced, r.Enveloped)
	}
	return storedAs(uint32(len(r.Payload)), b.m.checksum.of(r.Payload), r.Saved, r.Traced, r.Enveloped)
}

func (b *Builder) topicName(name string) *string {
	shared, ok := b.topicNames.Get(name)
	if !ok {
		shared = new(name)
		b.topicNames.Set(name, shared)
	}
	return shared
}

// AddReceipt adds a receipt, the record of an applied request by which the machine recognizes a retry.
// Receipts must be added in chronological order.
func (b *Builder) AddReceipt(r ReceiptRecord) error {
	if r.AtMs < b.m.receipts.claims.newestMs || r.AtMs > b.m.nowMs {
		return errors.New("a receipt is out of order")
	}
	b.m.receipts.add(r.Key, r.Sent, r.AtMs)
	return nil
}

// fits reports whether the length of the payload, without its trace context, is within bounds.
func (r *MessageRecord) fits() bool {
	bytes := len(r.Payload)
	if r.Placed != nil {
		bytes = int(r.Placed.Bytes)
	}
	if r.Traced {
		bytes -= traceBytes
	}
	return bytes >= 0 && int64(bytes)+int64(r.Saved) <= MaxPayloadBytes
}

// AddClaim adds a deduplication key to the last queue or topic. Keys must come in the order in
// which they were claimed.
func (b *Builder) AddClaim(r ClaimRecord) error {
	q := b.queue
	if q == nil {
		return errNoQueue
	}
	list := &q.claims
	if r.Attempts != 0 {
		list = &q.invocations.claims
	}
	list.positions = nil // Skip indexing for now. endQueue builds the index once the number of keys is known.
	if q.windowMs() == 0 || r.Message == 0 || r.Message >= q.nextMessage || attemptSet(r.Attempts) >= 2*collided ||
		r.Group != 0 && (r.Attempts != 0 || b.m.rules < KeyScopes) ||
		r.ClaimedAtMs < list.newestMs || r.ClaimedAtMs > b.m.nowMs {
		return errBadKey(q)
	}
	if x := (dedupClaim{key: r.Key, message: r.Message, atMs: r.ClaimedAtMs, group: r.Group}); r.Attempts != 0 {
		q.invocations.add(x, attemptSet(r.Attempts))
	} else {
		q.claims.add(x)
	}
	return nil
}

func errBadKey(q *queue) error {
	return fmt.Errorf("a deduplication key of queue %d is invalid, repeated or out of order", q.number)
}

// Relieve calls f with the partly built machine, so that f can move the machine's payloads from memory to
// disk.
func (b *Builder) Relieve(f func(*Machine)) {
	if q := b.queue; q != nil {
		b.countQueue(q)
		defer func() {
			now, _ := b.m.queues.Get(q.number)
			b.queue = b.m.own(now)
		}()
	}
	f(b.m)
}

// Finish returns the restored state machine. It returns an error if the snapshot records that were added
// contradict each other, or if the state does not match the hash in the snapshot's header.
func (b *Builder) Finish() (*Machine, error) {
	if err := b.endQueue(); err != nil {
		return nil, err
	}
	b.endChannel()
	if err := b.checkShared(); err != nil {
		return nil, err
	}
	if _, ok := b.m.spools.Get(DefaultSpool); !ok {
		return nil, fmt.Errorf("spool %q is missing", DefaultSpool)
	}
	if !b.allows(b.m.defaults) {
		return nil, errors.New("the default queue settings are invalid")
	}
	if got := b.m.Hash(); got != b.hash {
		return nil, fmt.Errorf("the restored state has the hash %016x, but the saved hash is %016x", got, b.hash)
	}
	return b.m, nil
}

// endQueue finishes building the queue that was added last, unless that queue is already finished.
func (b *Builder) endQueue() error {
	q := b.queue
	if q == nil {
		return nil
	}
	b.queue = nil
	b.countQueue(q)
	windowMs := q.windowMs()
	if q.rules < SparingSweeps {
		// Before the log version SparingSweeps, the machine always removed an expired deduplication key before a
		// send could reuse it, so no key may appear twice. The index method below rejects a key that appears twice
		// within the window, so an endless window rejects every repeated key.
		windowMs = never
	}
	if !q.claims.index(windowMs) || !q.invocations.claims.index(q.attemptWindowMs()) {
		return errBadKey(q)
	}
	return nil
}

func (b *Builder) countQueue(q *queue) {
	sp, _ := b.m.spools.Get(q.spool)
	b.m.count(sp, q, q.counts())
}
