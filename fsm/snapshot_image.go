package fsm

import (
	"iter"
	"math"
)

// Image is a point-in-time copy of a machine, taken between two batches of commands. Taking one costs
// constant time. One goroutine can read it while the machine continues.
type Image struct {
	m     *Machine
	dueMs int64 // the time up to which queries apply expiries to this copy; if 0, they apply none
}

// imageEpoch is the copy-on-write epoch of every [Image]. Data from an earlier epoch counts as shared. No
// live machine reaches this epoch, so an Image treats all data as shared and copies it before changing it.
const imageEpoch = math.MaxUint64

// Image returns a copy of the machine for saving. It needs the same lock as Apply. The copy may still hold
// leases, messages and keys whose expiry time has passed, so use [Machine.ImageAt] for queries.
func (m *Machine) Image() *Image {
	m.epoch++ // From now on, the machine copies any data that it shares with the image before changing that data.
	c := *m
	c.epoch, c.checksum = imageEpoch, nil
	c.justEnded = nil
	c.spools, c.queues, c.due, c.working = m.spools.Copy(), m.queues.Copy(), m.due.Copy(), m.working.Copy()
	c.channels, c.connectors, c.apiKeys, c.channelsDue = m.channels.Copy(), m.connectors.Copy(), m.apiKeys.Copy(), m.channelsDue.Copy()
	c.keyStores = m.keyStores.Copy()
	c.declared = m.declared.Copy()
	c.schedules = m.schedules.copy()
	c.receipts = m.receipts.image(m.epoch)
	c.calls = m.calls.image()
	c.shared = new(m.shared.fork(imageEpoch))
	*m.shared = m.shared.fork(m.epoch)
	return &Image{m: &c}
}

// ImageAt returns a read-only copy of the machine as it would be after an empty batch at nowMs, with all
// due expiries applied. The caller must hold the same lock as for Apply. The expiries are applied later,
// when the copy is read.
func (m *Machine) ImageAt(nowMs int64) *Image {
	i := m.Image()
	i.dueMs = max(nowMs, m.nowMs)
	i.m.due.Scan(func(next timed) bool {
		if next.atMs > i.dueMs {
			return false
		}
		// A later query of this copy of the machine applies the queue's due expiries, which changes the queue and
		// its spool. Both are still shared with the live machine, so copy them now. Copying needs the machine's
		// lock, which the query does not hold.
		q, _ := i.m.queues.Get(next.number)
		sp, _ := i.m.spools.Get(q.spool)
		i.m.own(q)
		i.m.ownSpool(sp)
		return true
	})
	i.m.channelsDue.Scan(func(next dueChannel) bool {
		if next.atMs > i.dueMs {
			return false
		}
		i.m.findChannel(next.name)
		return true
	})
	return i
}

// Read serves a query from this point-in-time copy of the machine. If the copy came from
// [Machine.ImageAt], Read first applies the expiries that affect the query and are due by the time given
// to that call.
func (i *Image) Read(q Query) QueryResult {
	if i.dueMs != 0 {
		i.m.nowMs = i.dueMs
		i.sweep(&q)
	}
	return i.m.Read(i.m.nowMs, q)
}

// sweep applies the due expiries, such as the end of a lease or of a message's retention, that can affect
// a query. If the query reads only one spool or the queues that it names, sweep skips the others. After an
// outage, one queue can have millions of due expiries, and they must not delay queries about other queues.
func (i *Image) sweep(q *Query) {
	names := q.Names
	switch {
	case q.Kind == QueryTopic, q.Kind == QueryTopics:
		return
	case q.Kind == QueryQueue, q.Kind == QueryMessages, q.Kind == QueryTenants, q.Kind == QueryPayloads, q.Kind == QueryReasons, q.Kind == QueryFinished,
		q.Kind == QueryDiagnosis && q.Queue != "":
		names = []string{q.Queue}
	case q.Kind == QueryQueues && len(names) > 0:
	case q.Kind == QueryQueues, q.Kind == QueryStats, q.Kind == QuerySpool, q.Kind == QueryDiagnosis:
		if sp, ok := i.m.spools.Get(q.Spool); ok {
			i.m.sweepSpool(sp, nil)
		}
		return
	default:
		i.m.sweep(math.MaxInt)
		return
	}
	for _, name := range names {
		if found, ok := i.m.peek(q.Spool, name, i.dueMs); ok && found.counted.dueMs <= i.dueMs {
			i.m.sweepQueue(found.number, math.MaxInt)
		}
	}
}

// Header returns the cluster-wide state, which belongs to no spool.
func (i *Image) Header() HeaderRecord {
	m := i.m
	return HeaderRecord{
		Index: m.index, NowMs: m.nowMs, NextQueue: m.nextQueue, Secret: m.secret, ClusterID: m.clusterID, Hash: m.Hash(),
		Revision: m.revision, Rules: m.rules, Defaults: m.defaults, IDOffset: m.idOffset, Calls: m.calls.CallCounts,
	}
}

// PayloadSizes is like [Machine.PayloadSizes].
func (i *Image) PayloadSizes() PayloadSizes { return i.m.PayloadSizes() }

// Spools yields the spools, ordered by name.
func (i *Image) Spools() iter.Seq[SpoolRecord] {
	return func(yield func(SpoolRecord) bool) {
		i.m.spools.Scan(func(_ string, sp *spool) bool {
			return yield(SpoolRecord{Name: sp.name, Quotas: sp.quotas, Suspended: sp.suspended})
		})
	}
}

// Queues yields the queues, ordered by number.
func (i *Image) Queues() iter.Seq[SavedQueue] {
	return func(yield func(SavedQueue) bool) {
		i.m.queues.Scan(func(_ uint64, q *queue) bool { return q.topic != nil || yield(SavedQueue{q, i.m.shared}) })
	}
}

// SavedQueue is a queue in an [Image], which is a point-in-time copy of the state machine.
type SavedQueue struct {
	q      *queue
	shared *shared
}

// Record returns the queue's own data, such as its settings and counters, without its messages and
// deduplication keys.
func (s SavedQueue) Record() QueueRecord {
	r := s.Summary()
	r.Trail, r.LostCopies = s.q.trail.saved(), s.q.lostCopies.saved().Rows
	return r
}

// Summary is like [SavedQueue.Record], but takes constant time because it leaves out the trails.
func (s SavedQueue) Summary() QueueRecord {
	q := s.q
	return QueueRecord{
		Number: q.number, Spool: q.spool, Name: q.name, CreatedAtMs: q.createdAtMs, State: q.state, Settings: q.settings,
		NextMessage: q.nextMessage, RateMicros: q.rateMicros, Totals: q.totals, Jobs: q.jobs.all,
		Changes: q.changes, LastReceiveMs: q.lastReceiveMs, Gaps: q.gaps, Metadata: q.metadata, OffsetFrom: q.ids.From,
		UnnamedGrantMs: q.unnamedGrantMs, Schedule: q.schedule, LastSuspect: q.lastSuspect, Probation: q.probation, Restart: q.restart, Raise: q.raise,
		Watch: q.watch, UngroupedGrantMs: q.ungroupedGrantMs, UnackedSinceMs: q.unackedSinceMs, OutputCount: q.outputCount,
		ResultsSinceMs: q.resultsSinceMs(),
	}
}

// Stats returns the queue's stats as of nowMs, which must not be earlier than the time of the [Image] that
// s comes from.
func (s SavedQueue) Stats(nowMs int64) Stats { return s.q.stats(nowMs) }

// FirstVisibleMs returns the earliest time at which a waiting message became receivable, or will become
// receivable. It reports false if no message is waiting.
func (s SavedQueue) FirstVisibleMs() (ms int64, ok bool) {
	first, ok := s.q.firstReady()
	return first.atMs, ok
}

// BlockedSinceMs returns when the oldest blocked message became visible. A message is blocked while an
// earlier message of its group exists. BlockedSinceMs reports false if no message is blocked.
//
// It examines only the grouped message that became visible first. That message is certainly blocked if it
// became visible before every deliverable message. Otherwise it may be deliverable itself, so
// BlockedSinceMs reports false even if other messages are blocked.
func (s SavedQueue) BlockedSinceMs() (ms int64, ok bool) {
	first, ok := s.q.messages.firstQueued()
	ready, some := s.q.firstReady()
	if !ok || some && ready.atMs <= first.atMs {
		return 0, false
	}
	return first.atMs, true
}

// RetentionMs returns the queue's effective retention: its own setting or the spool's limit, whichever is
// lower. It is 0 if messages never expire.
func (s SavedQueue) RetentionMs() int64 { return unlessNever(s.q.retentionMs) }

// Len returns the number of messages in the queue.
func (s SavedQueue) Len() int { return s.q.messages.len() }

// Messages yields the queue's messages in the order of their numbers, with their payloads as they are stored.
// [PlaceReader.Read] returns the payloads that are not in memory. [MessageRecord.Shares] is set in place
// of a payload that is among [Image.SharedPayloads].
func (s SavedQueue) Messages() iter.Seq[MessageRecord] {
	return func(yield func(MessageRecord) bool) {
		s.q.messages.ascend(0, func(number uint64, x message) bool {
			r := MessageRecord{
				Number: number, State: x.state, CreatedAtMs: x.createdAtMs, FirstVisibleMs: x.firstVisibleMs, DueMs: x.dueMs, Moves: x.moves,
				Retries: uint32(x.retries), LeaseMaxRetries: uint32(x.leaseMaxRetries), Traced: x.payload.front() > 0, Origin: s.q.origin(number),
				Enveloped: x.payload.bytes&enveloped != 0, UnlimitedRetries: x.unlimitedRetries, BackoffMs: x.backoffMs, Change: x.change, Reason: s.q.reason(number),
				FirstReceivedAtMs: x.firstReceivedMs, Birth: s.q.recordedBirth(number), KeptID: s.q.keptID(number),
				Publication: s.q.recordedPublication(number), Sheltered: x.sheltered, Spared: x.spared, Suspicion: x.suspicion, Saved: x.payload.saved,
				Priority: x.priority,
			}
			if x.group != nil {
				r.Group = *x.group
				r.UnblockedAtMs, _ = s.q.groups.unblocked.Get(number)
			}
			if x.tenant != 0 {
				r.Tenant, r.TurnMs, r.Share = s.q.tenants.saved(number, x.tenant)
			}
			if lease, ok := s.q.keyed.byNumber.Get(number); ok {
				r.ReceiveKey, r.Position = lease.key, lease.position
			}
			if c, _ := s.q.copyOf(number); c.shares {
				r.Shares = true
			} else {
				r.Payload, r.Placed = s.shared.get(s.q, number, x.payload)
			}
			return yield(r)
		})
	}
}

// Claims yields the deduplication keys that the queue remembers, in the order in which sends first used
// them.
func (s SavedQueue) Claims() iter.Seq[ClaimRecord] {
	return func(yield func(ClaimRecord) bool) {
		for c := range s.q.claims.log.all {
			if !yield(ClaimRecord{Key: c.key, Message: c.message, ClaimedAtMs: c.atMs, Group: c.group}) {
				return
			}
		}
		v := &s.q.invocations
		v.claims.log.all(func(c dedupClaim) bool {
			return yield(ClaimRecord{Key: c.key, Message: c.message, ClaimedAtMs: c.atMs, Attempts: uint32(v.get(c.message))})
		})
	}
}

// Receipts yields the receipts that are in no [ReceiptRun], oldest first. A receipt records a recent request that is safe to repeat,
// such as an ack or a receive with an idempotency key, so that the machine can recognize a retry of that
// request.
func (i *Image) Receipts() iter.Seq[ReceiptRecord] {
	return func(yield func(ReceiptRecord) bool) {
		i.m.receipts.claims.log.all(func(c dedupClaim) bool {
			return yield(ReceiptRecord{Key: c.key, AtMs: c.atMs, Sent: i.m.receipts.sentBy(c.key)})
		})
	}
}

// Channels yields the channels, and the schedules in the form of channels, ordered by name.
func (i *Image) Channels() iter.Seq[SavedChannel] {
	return func(yield func(SavedChannel) bool) {
		channels := i.m.channels.Values()
		for _, s := range i.m.schedules.byID.Scan {
			for ; len(channels) > 0 && channels[0].document.name < s.name; channels = channels[1:] {
				if !yield(SavedChannel{channels[0]}) {
					return
				}
			}
			if !yield(SavedChannel{s.channel()}) {
				return
			}
		}
		for _, ch := range channels {
			if !yield(SavedChannel{ch}) {
				return
			}
		}
	}
}

// Connectors yields the connectors, ordered by name.
func (i *Image) Connectors() iter.Seq[DocumentRecord] { return i.plain(ConnectorDocument) }

// APIKeys yields the documents of the API keys, ordered by digest.
func (i *Image) APIKeys() iter.Seq[DocumentRecord] { return i.plain(APIKeyDocument) }

// KeyStores yields the documents of kind [KeyStoresDocument], ordered by name. Each one lists where a
// channel stores its deduplication keys.
func (i *Image) KeyStores() iter.Seq[DocumentRecord] { return i.plain(KeyStoresDocument) }

// Declarations yields the documents of kind [DeclarationsDocument], ordered by name.
func (i *Image) Declarations() iter.Seq[DocumentRecord] { return i.plain(DeclarationsDocument) }

func (i *Image) plain(kind DocumentKind) iter.Seq[DocumentRecord] {
	return func(yield func(DocumentRecord) bool) {
		i.m.plain(kind).Scan(func(_ string, d document) bool { return yield(d.record()) })
	}
}

func (d document) record() DocumentRecord {
	return DocumentRecord{Name: d.name, Version: d.version, ChangedAtMs: d.changedAtMs, Document: d.text}
}

// SavedChannel is a channel in an [Image], which is a point-in-time copy of the machine.
type SavedChannel struct{ ch *channel }

// Record returns the saved channel without its deduplication keys and read positions, which
// [SavedChannel.Claims] and [SavedChannel.Marks] yield.
func (s SavedChannel) Record() ChannelRecord {
	return ChannelRecord{DocumentRecord: s.ch.document.record(), Totals: s.ch.claims.totals}
}

// Claims yields the channel's claims, ordered by key. A claim records that the channel is processing, or
// has processed, an incoming event with a certain deduplication key.
func (s SavedChannel) Claims() iter.Seq[ChannelClaimRecord] {
	return func(yield func(ChannelClaimRecord) bool) {
		s.ch.claims.scan(func(x channelClaim) bool {
			return yield(ChannelClaimRecord{
				Key: x.key, Owner: x.owner, ClaimedAtMs: x.claimedAtMs, LapsesAtMs: x.lapsesAtMs(), WindowEndsMs: x.windowEndsMs,
				Settled: x.settled(), Stored: x.stored(),
			})
		})
	}
}

// Marks yields the channel's read position in each source, such as a Kafka partition, ordered by source.
func (s SavedChannel) Marks() iter.Seq[MarkRecord] {
	return func(yield func(MarkRecord) bool) {
		s.ch.marks.bySource.Scan(func(x mark) bool {
			return yield(MarkRecord{Source: x.source, Generation: x.generation, Next: x.next})
		})
	}
}
