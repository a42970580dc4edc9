package fsm

import "math"

// A message that kills its consumer makes all of that consumer's leases expire. If those messages were
// retried together, they would all run out of retries together. The machine cannot tell which of them is to
// blame, so it treats each as a suspect and keeps them apart. DELIVERY.md gives the reasons for the details.

// These are the values of [message.suspicion] with which a suspect starts.
const (
	suspectedOnRetry       = 1 + 1
	suspectedOnLastAttempt = 1 + lastPostponements
)

const (
	maxPostponementMs = 15 * 60 * 1000
	// Before its last attempt, a suspect is postponed up to this often, for up to lastWaitLeases in all.
	lastPostponements = 12
	lastWaitLeases    = 2
)

// suspicionAtExpiry returns the suspicion that the leased message x comes under if its lease expires.
func (x *message) suspicionAtExpiry() uint8 {
	switch {
	case !x.unlimitedRetries && int(x.retries)+1 == int(x.leaseMaxRetries):
		return suspectedOnLastAttempt
	case x.retries > 0:
		return suspectedOnRetry
	}
	return 0
}

// Probation counts the acks that show that suspects had a common cause which has passed, such as an outage.
// It is zero before log version [Probations].
type Probation struct {
	SinceMs int64  // when it began; it covers the suspects whose leases had expired by then
	Acks    uint32 // the redelivered messages that were acked since, up to [MaxReceiveCount]
}

func (p Probation) valid(nowMs int64) bool { return p.SinceMs <= nowMs && p.Acks <= MaxReceiveCount }

func (p Probation) covers(x *message) bool { return x.expiredMs() <= p.SinceMs }

func (p *Probation) countAck(x *message) {
	if p.SinceMs != 0 && x.retries > 0 {
		p.Acks = min(p.Acks+1, MaxReceiveCount)
	}
}

// expiredMs returns when the last lease of the waiting suspect x expired.
func (x *message) expiredMs() int64 { return x.dueMs - int64(x.backoffMs) }

// responseLimit returns the most messages in a response that has the suspect x:
//
//   - On its last attempt, x goes alone, so that no other message can make it fail.
//   - If x was postponed, it is already apart from the messages with which it expired, and may join any response.
//   - Otherwise x gets one companion for each ack during its probation. After an outage all messages are acked, so
//     responses double in size. A message that kills its consumer again starts a new probation, with no acks.
func (q *queue) responseLimit(x *message, forever bool) int {
	switch {
	case x.suspicion > suspectedOnRetry, !forever && q.onLastAttempt(x):
		return 1
	case x.suspicion < suspectedOnRetry:
		return MaxReceiveCount
	case q.rules >= Probations && q.probation.covers(x):
		return 1 + int(q.probation.Acks)
	}
	return 1
}

// noteSuspect records that the suspect x is about to be leased.
func (q *queue) noteSuspect(number uint64, x *message, nowMs int64) {
	q.lastSuspect = number
	if q.rules >= Probations && !q.probation.covers(x) {
		q.probation = Probation{SinceMs: nowMs}
	}
}

// postponeSuspect delays the suspect x if another one is leased, and reports whether it did.
func (q *queue) postponeSuspect(number uint64, x message, nowMs int64) bool {
	other, ok := q.messages.get(q.lastSuspect)
	if x.suspicion == 1 || !ok || other.state != StatePending || other.leaseOver(nowMs) || q.gone(other, nowMs) {
		return false
	}
	expiredMs := x.expiredMs()
	attemptMs := min((expiredMs-x.firstReceivedMs)/int64(max(x.retries, 1)), maxPostponementMs)
	waitMs := q.spread(attemptMs)
	if q.rules >= BriefSuspicion && q.onLastAttempt(&x) {
		waitMs = q.briefWaitMs(&x, attemptMs)
	}
	dueMs := nowMs + 1 + waitMs
	if q.gone(x, dueMs+attemptMs+nowMs-x.dueMs) {
		return false // The message could expire while it waits behind the backlog again.
	}
	after := x
	after.dueMs, after.backoffMs = dueMs, uint32(min(dueMs-expiredMs, math.MaxUint32))
	after.suspicion--
	q.change(number, x, after)
	return true
}

// onLastAttempt reports whether the waiting suspect x has no retry to spare.
func (q *queue) onLastAttempt(x *message) bool {
	return x.suspicion > suspectedOnRetry || q.hasNoRetryLeft(x)
}

// briefWaitMs returns one postponement before a last attempt. The first spreads the suspects evenly over one
// step, and the others keep them that way.
func (q *queue) briefWaitMs(x *message, attemptMs int64) int64 {
	if timeoutMs := int64(q.settings.LeaseTimeoutSeconds) * 1000; timeoutMs > 0 {
		attemptMs = min(attemptMs, timeoutMs)
	}
	stepMs := attemptMs * lastWaitLeases / lastPostponements
	if x.suspicion == suspectedOnLastAttempt {
		return q.spread(stepMs)
	}
	return stepMs
}

// spread returns a part of ms. Successive multiples of the golden ratio spread any number of suspects evenly.
func (q *queue) spread(ms int64) int64 { return ms * int64(q.changes*618%1000) / 1000 }
