package model

import (
	"maps"
	"math"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// Model holds the spools with their queues, and the configuration documents with the deduplication keys of
// their channels. It also holds log time, a clock that advances with the timestamp of each batch.
type Model struct {
	nowMs       int64
	initialised bool
	secret      fsm.Secret
	*spool      // the spool of the current command or query; nil if it does not exist
	spools      []*spool
	queuesMade  uint64
	documents   []*document // all kinds of documents
	revision    uint64
	receipts    []receipt
	rules       fsm.Version
	defaults    fsm.Settings // the default settings of a new queue

	cluster        uint64 // see [fsm.ClusterHash]
	calls          []call // oldest first
	callsMade      uint64
	callsForgotten uint64
	callsLimit     int
}

type spool struct {
	name      string
	quotas    fsm.Quotas
	suspended bool
	queues    []*queue // in creation order
	topics    []*topic
}

type queue struct {
	number       uint64
	name         string
	uid          string
	createdAtMs  int64
	draining     bool
	settings     fsm.Settings
	fullAtMicros int64 // when the rate limit's bucket is full again
	totals       fsm.Totals
	messages     []*message // in creation order
	messagesMade uint64
	ids          fsm.IDSpace
	claims       []claim
	jobs         []fsm.Job

	grants        []grant
	changes       uint64 // the number of changes that commands have made to messages; see [fsm.Point.Changes]
	lastReceiveMs int64
	// receivedWithoutResultsMs is the last receive before the queue began to keep results.
	receivedWithoutResultsMs int64
	unacked                  []int64          // the times of the receives since the last ack or discard by a consumer
	lastGrantMs              map[string]int64 // when each tenant last got a lease
	metadata                 fsm.Metadata

	schedule    fsm.Schedule
	shares      map[string]fsm.Share // by tenant, including the unnamed one
	lastSuspect uint64
	probationMs int64 // when the latest probation of suspects began, or 0
	acquitted   int   // the redelivered messages that were acked since then

	diary       []ending // how every former message left the queue, from log version 30 on
	upgradedAt  uint64   // how many messages the queue had had when log version 30 was adopted
	forgottenTo uint64   // the machine cannot know which messages up to this number were acked

	kept []kept

	watched      uint64 // the waiting message of the debounced group whose postponements are counted
	watchedDueMs int64  // when that group was due at first

	ungroupedRecentUntilMs int64 // a day after the last delivery of a message without a group
}

type message struct {
	number      uint64
	createdAtMs int64
	state       fsm.MessageState // StateVisible also while delayed
	visibleAtMs int64            // for StateVisible
	keptFromMs  int64            // the time from which the message's retention period counts
	leaseEndMs  int64            // for StatePending; 0 if the lease never expires
	leasedUnder fsm.Settings     // for StatePending: the queue's settings when the lease was granted or last renewed, which apply if it expires
	moves       uint32
	retries     uint32
	priority    uint8
	payload     string
	trace       fsm.TraceContext
	failedAtMs  int64 // for StateFailed; 0 before log version 26
	failure     fsm.Failure
	origin      *fsm.Origin      // set if the message was moved here after failing
	stableID    fsm.StableID     // set from log version 28 on
	birth       fsm.Birth        // set if the message has moved under log version 28 or later
	publication *fsm.Publication // set if the message is a copy from a topic

	envelope          fsm.Envelope
	group             string // the result of [groupOf], or empty
	reason            string
	unblockedAtMs     int64  // when an earlier message of its group was last removed
	change            uint64 // the value of the queue's change counter (queue.changes) when this message last changed
	firstReceivedAtMs int64
	retriedAtMs       int64 // when a nack, an expired lease or, from log version 31 on, a postponement returned the message to the queue; 0 if the message has changed since

	progress *string // the last report

	sheltered     bool // its leases outlast its retention
	spared        bool // a consumer has postponed it, from log version 31 on
	suspect       bool // for StateVisible: it is kept apart from other suspects
	postponements int  // how often it can be postponed as a suspect
}

// size returns the number of bytes that the message counts toward limits.
func (msg *message) size() int { return len(msg.payload) + msg.envelope.Len() }

type claim struct {
	key     fsm.Fingerprint
	message uint64
	atMs    int64
	scoped  bool // whether the send had a [fsm.KeyScope]
	group   string

	attempts []uint8 // the [fsm.Command.Attempt] numbers of the sends applied with this key; empty if they had none
	collided bool    // the same attempt number arrived twice, so two different requests share the key
}

// New returns a model that has applied nothing.
func New() *Model {
	return &Model{
		spools:   []*spool{{name: "default"}},
		defaults: fsm.Settings{LeaseTimeoutSeconds: 30, MaxRetries: 5, RetentionSeconds: 345_600},

		callsLimit: 262_144,
	}
}

// enter selects the spool for the following command or query.
func (m *Model) enter(name string) {
	m.spool = nil
	for _, s := range m.spools {
		if s.name == name {
			m.spool = s
		}
	}
}

// NowMs returns log time.
func (m *Model) NowMs() int64 { return m.nowMs }

// Rules returns the log version that the model has adopted, or 0 for none.
func (m *Model) Rules() fsm.Version { return m.rules }

// LearnUID tells the model the uid that the real [fsm.Machine] has given to a queue. The model does not
// generate uids itself.
func (m *Model) LearnUID(spoolName, queueName, uid string) {
	m.enter(spoolName)
	if q := m.queueNamed(queueName); q != nil {
		q.uid = uid
	}
}

// At returns a copy of the model as it would be after an empty batch at nowMs.
func (m *Model) At(nowMs int64) *Model {
	c := *m
	c.spools, c.receipts = nil, slices.Clone(m.receipts)
	for _, s := range m.spools {
		c.spools = append(c.spools, s.copy())
	}
	c.documents = nil
	for _, d := range m.documents {
		dc := *d
		dc.claims, dc.marks = slices.Clone(d.claims), slices.Clone(d.marks)
		c.documents = append(c.documents, &dc)
	}
	c.Apply(fsm.Batch{NowMs: nowMs})
	return &c
}

func (s *spool) copy() *spool {
	c := *s
	c.queues, c.topics = nil, nil
	for _, t := range s.topics {
		c.topics = append(c.topics, t.copy())
	}
	for _, q := range s.queues {
		qc := *q
		qc.claims = slices.Clone(q.claims)
		qc.kept = slices.Clone(q.kept)
		qc.jobs = slices.Clone(q.jobs)
		qc.grants = slices.Clone(q.grants)
		qc.lastGrantMs, qc.shares = maps.Clone(q.lastGrantMs), maps.Clone(q.shares)
		qc.messages = nil
		for _, msg := range q.messages {
			mc := *msg
			qc.messages = append(qc.messages, &mc)
		}
		c.queues = append(c.queues, &qc)
	}
	return &c
}

// catchUp applies every expiry that is due by log time.
func (m *Model) catchUp() {
	for _, m.spool = range m.spools {
		m.catchUpQueues()
	}
	m.forgetRepeats()
	m.catchUpClaims()
}

func (m *Model) catchUpQueues() {
	for _, q := range m.queues {
		var expired []*message
		for _, msg := range q.messages {
			expiresAtMs := m.expiresAtMs(q, msg)
			leaseOver := msg.state == fsm.StatePending && msg.leaseEndMs != 0 && msg.leaseEndMs <= m.nowMs
			if leaseOver && msg.leaseEndMs < expiresAtMs {
				m.retry(q, msg, msg.leasedUnder, backoffMs(q, msg, msg.leasedUnder), msg.leaseEndMs, fsm.FailedByLease)
			}
			switch {
			case expiresAtMs > m.nowMs:
			case q.keepsExpired(msg):
				m.keep(q, msg)
			default:
				expired = append(expired, msg)
			}
		}
		for _, msg := range expired {
			q.totals.Expired++
			m.remove(q, msg, ending{how: fsm.EndedExpired, atMs: m.expiresAtMs(q, msg)})
		}
		m.forgetOldResults(q)
	}
	for _, q := range m.keyHolders() {
		q.claims = slices.DeleteFunc(q.claims, func(c claim) bool { return q.forgetsAtMs(c) <= m.nowMs })
	}
	m.queues = slices.DeleteFunc(m.queues, (*queue).isDrained)
}

func (q *queue) isDrained() bool { return q.draining && len(q.messages) == 0 && len(q.kept) == 0 }

// keepsExpired reports whether a message is dead-lettered at the end of its retention.
func (q *queue) keepsExpired(msg *message) bool {
	return q.settings.DeadLetterQueue != "" && (q.settings.DeadLetterExpired || msg.spared)
}

// keep handles the end of the retention of a message that is to be dead-lettered then. Instead of
// deleting the message, it marks the message as failed, if it has not failed already. It then extends the
// retention by whole periods, so that the retention ends after the current log time.
func (m *Model) keep(q *queue, msg *message) {
	msg.keptFromMs = m.expiresAtMs(q, msg)
	if msg.state != fsm.StateFailed {
		m.fail(q, msg, msg.keptFromMs, fsm.FailedByExpiry)
		q.totals.FailedByExpiry++
	}
	periodMs := int64(m.effectiveRetentionSeconds(q)) * 1000
	msg.keptFromMs += (m.nowMs - msg.keptFromMs) / periodMs * periodMs
}

// effectiveRetentionSeconds returns 0 if the queue's messages never expire.
func (m *Model) effectiveRetentionSeconds(q *queue) uint32 {
	own, limit := q.settings.RetentionSeconds, m.quotas.MaxRetentionSeconds
	if own == 0 || limit > 0 && limit < own {
		return limit
	}
	return own
}

// reportedExpiryMs returns when a message expires, or 0 if it never does.
func (m *Model) reportedExpiryMs(q *queue, msg *message) int64 {
	if m.effectiveRetentionSeconds(q) == 0 {
		return 0
	}
	return m.expiresAtMs(q, msg)
}

func (m *Model) expiresAtMs(q *queue, msg *message) int64 {
	if msg.sheltered && msg.state == fsm.StatePending {
		return max(msg.leaseEndMs, m.retentionEndMs(q, msg))
	}
	return m.retentionEndMs(q, msg)
}

func (m *Model) retentionEndMs(q *queue, msg *message) int64 {
	if m.effectiveRetentionSeconds(q) == 0 {
		return math.MaxInt64
	}
	return msg.keptFromMs + int64(m.effectiveRetentionSeconds(q))*1000
}

func (m *Model) queueNamed(name string) *queue {
	for _, q := range m.queues {
		if q.name == name {
			return q
		}
	}
	return nil
}

// named finds the message that a token identifies. It returns CodeOK only if the message has not changed
// state since the token was issued.
func (m *Model) named(t fsm.Token) (*queue, *message, fsm.Code) {
	for _, s := range m.spools {
		for _, q := range s.keyHolders() {
			if q.number == t.Queue && s != m.spool {
				return nil, nil, fsm.CodeInvalidToken
			}
		}
	}
	for _, q := range m.queues {
		for _, msg := range q.messages {
			if q.number != t.Queue || msg.number != t.Message || msg.moves != t.Moves {
				continue
			}
			if t.Sort == fsm.Lease && msg.state != fsm.StatePending {
				continue
			}
			return q, msg, fsm.CodeOK
		}
	}
	return nil, nil, fsm.CodeStaleToken
}

// refuseToken returns the result of a command whose token is invalid or stale.
func (m *Model) refuseToken(code fsm.Code, t fsm.Token) fsm.Result {
	_, msg := m.stored(t)
	return fsm.Result{Code: code, Stored: code == fsm.CodeStaleToken && msg != nil && m.rules >= 27}
}

// stored finds the message of a token, even if the token is stale.
func (m *Model) stored(t fsm.Token) (*queue, *message) {
	for _, q := range m.queues {
		for _, msg := range q.messages {
			if q.number == t.Queue && msg.number == t.Message {
				return q, msg
			}
		}
	}
	return nil, nil
}

// retry handles a delivery that ended without success at atMs. The message becomes visible again after
// waitMs. If it has no retry left, or if its retention would end during the wait, the message is marked as
// failed instead.
func (m *Model) retry(q *queue, msg *message, s fsm.Settings, waitMs, atMs int64, why fsm.Failure) {
	if !s.UnlimitedRetries && msg.retries >= s.MaxRetries || waitMs > 0 && atMs+waitMs >= m.retentionEndMs(q, msg) {
		m.fail(q, msg, atMs, why)
		return
	}
	msg.retries, msg.retriedAtMs = min(msg.retries+1, 65_535), atMs
	msg.comeBack(atMs + waitMs)
	msg.suspect = why == fsm.FailedByLease && msg.postponements > 0
}

// backoffMs returns the wait before a leased message's next retry. The exact jitter is unspecified, so the
// model takes the wait from [fsm.Backoff.WaitMs] and enforces only its bounds.
func backoffMs(q *queue, msg *message, s fsm.Settings) int64 {
	b := s.RetryBackoff
	longestMs := int64(b.InitialSeconds) * 1000
	for range min(msg.retries, 20) {
		longestMs = min(2*longestMs, int64(b.MaxSeconds)*1000)
	}
	return min(max(b.WaitMs(msg.retries+1, q.id(msg), msg.moves), longestMs/2), longestMs)
}

func (q *queue) id(msg *message) fsm.MessageID {
	return fsm.MessageID{Queue: q.number, Message: msg.number}
}

func (m *Model) fail(q *queue, msg *message, atMs int64, why fsm.Failure) {
	if msg.failedAtMs, msg.failure = 0, 0; m.rules >= 26 {
		msg.failedAtMs, msg.failure = atMs, why
	}
	msg.state = fsm.StateFailed
	msg.moves++
	q.totals.Failed++
}

func (msg *message) comeBack(visibleAtMs int64) {
	msg.state, msg.suspect = fsm.StateVisible, false
	msg.visibleAtMs = visibleAtMs
	msg.moves++
}

// changed notes that a command has changed a message.
func (m *Model) changed(q *queue, msg *message) {
	if m.rules >= 27 {
		q.changes++
	}
	msg.change, msg.retriedAtMs = q.changes, 0
}

// remove deletes a message, which stops blocking its group. A replaced message has not blocked it.
func (m *Model) remove(q *queue, msg *message, e ending) {
	for _, later := range q.successors(msg) {
		if later.unblockedAtMs = max(later.unblockedAtMs, msg.unblockedAtMs); e.how != fsm.EndedReplaced {
			later.unblockedAtMs = max(later.unblockedAtMs, e.atMs)
			if msg.tenant() != "" {
				later.unblockedAtMs = max(later.unblockedAtMs, q.lastReceiveMs)
			}
		}
	}
	q.keepEnding(msg, e)
	lost := e.how != fsm.EndedAcked && e.to == (fsm.MessageID{})
	if lost && msg.publication != nil && m.rules >= 31 {
		e.lostPublish = msg.publication.ID
	}
	if e.number = msg.number; m.rules >= 30 {
		q.diary = append(slices.Clip(q.diary), e)
	}
	q.messages = slices.DeleteFunc(q.messages, func(other *message) bool { return other == msg })
}

func (q *queue) holderOf(key fsm.Fingerprint) (uint64, bool) {
	for _, c := range q.claims {
		if c.key == key && len(c.attempts) == 0 {
			return c.message, true
		}
	}
	return 0, false
}
