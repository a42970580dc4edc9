package fsm

import (
	"strings"
	"unicode/utf8"
)

// Backoff is an exponential backoff with jitter between the deliveries of a message. The
// zero value retries immediately. Otherwise 1 ≤ InitialSeconds ≤ MaxSeconds ≤ [MaxDelaySeconds].
type Backoff struct {
	InitialSeconds uint32
	MaxSeconds     uint32
}

func (b Backoff) valid() bool {
	return b == Backoff{} || b.InitialSeconds >= 1 && b.InitialSeconds <= b.MaxSeconds && b.MaxSeconds <= MaxDelaySeconds
}

// WaitMs returns the wait before the given retry, where the first retry is 1. The wait lies between d/2
// and d, where d = min(max, initial × 2^(retry−1)). The jitter is a fixed hash of the message's id and of
// moves, its count of state changes, so every node computes the same wait.
func (b Backoff) WaitMs(retry uint32, id MessageID, moves uint32) int64 {
	if b == (Backoff{}) {
		return 0
	}
	half := 500 * min(uint64(b.MaxSeconds), uint64(b.InitialSeconds)<<min(retry-1, 31))
	jitter := uint64(digest(10).word(id.Queue).word(id.Message).word(uint64(moves)))
	return int64(half + jitter%(half+1))
}

// MaxReasonBytes is the length limit of a failure reason.
const MaxReasonBytes = 256

// CleanReason makes any text a valid failure reason. It replaces malformed UTF-8 and
// truncates the text to [MaxReasonBytes] at a character boundary.
func CleanReason(s string) string {
	s = strings.ToValidUTF8(s, string(utf8.RuneError))
	return strings.ToValidUTF8(s[:min(len(s), MaxReasonBytes)], "")
}

func validReason(s string) bool { return len(s) <= MaxReasonBytes && utf8.ValidString(s) }

// retried returns x as it is after an unsuccessful delivery that ended at atMs. It uses the retry policy
// that was copied into the message when the message was leased. The message fails if it has no retry left.
// The message also fails if its retention would end during the backoff, so that it can be dead-lettered
// instead of being deleted.
func (q *queue) retried(x message, atMs int64, why Failure) message {
	dueMs := atMs + int64(x.backoffMs)
	if x.retries >= x.leaseMaxRetries && !x.unlimitedRetries || x.backoffMs > 0 && q.retentionEndMs(&x) <= dueMs {
		return x.failed(atMs, why)
	}
	after := x.returned(dueMs)
	after.retries, after.backoffMs = min(x.retries, MaxMaxRetries-1)+1, x.backoffMs
	if why == FailedByLease {
		after.suspicion = x.suspicion
	}
	return after
}

// afterLease returns the message x as it is after its lease has expired: either waiting for a retry, or
// failed.
func (q *queue) afterLease(x message) message { return q.kept(x, q.retried(x, x.dueMs, FailedByLease)) }

// capturePolicy copies the queue's current retry policy into a leased message.
func (q *queue) capturePolicy(number uint64, x *message) {
	s := &q.settings
	x.leaseMaxRetries, x.unlimitedRetries = uint16(s.MaxRetries), s.UnlimitedRetries
	x.backoffMs = uint32(s.RetryBackoff.WaitMs(uint32(x.retries)+1, MessageID{q.number, number}, x.moves))
}

// captureTerms records in a message that is being leased or renewed what happens at the end of that lease.
func (q *queue) captureTerms(number uint64, x *message, nowMs int64, forever bool) {
	q.capturePolicy(number, x)
	x.unlimitedRetries = x.unlimitedRetries || forever
	q.shelter(x, nowMs)
	if x.suspicion = 0; q.rules >= Suspects && x.dueMs > nowMs { // A lease of 0 seconds ends on purpose.
		x.suspicion = x.suspicionAtExpiry()
	}
}

// nack ends a lease and applies the queue's current retry policy. If the command has its own delay, that
// delay replaces the policy's backoff.
func (q *queue) nack(number uint64, x message, c *Command, nowMs int64) {
	after := x
	q.capturePolicy(number, &after)
	if c.HasDelay {
		after.backoffMs = c.DelaySeconds * 1000
	}
	if after = q.retried(after, nowMs, FailedByNack); after.state == StateFailed {
		q.totals.Failed++
	}
	q.change(number, x, after)
	q.setReason(number, c.Reason)
	q.totals.Nacked++
}

// recover makes a failed message visible from the given time, with its retries reset.
func (q *queue) recover(number uint64, x message, visibleAtMs int64, restartRetention bool) {
	q.change(number, x, q.restarted(x.recovered(visibleAtMs), restartRetention))
	q.removeReason(number)
}

func (q *queue) reason(number uint64) string {
	reason, _ := q.reasons.Get(number)
	return reason
}

// setReason replaces a message's failure reason, unless the new one is empty.
func (q *queue) setReason(number uint64, reason string) {
	if reason != "" {
		q.removeReason(number)
		q.reasons.Set(number, reason)
		q.content += reasonDigest(number, reason)
	}
}

func (q *queue) removeReason(number uint64) {
	if reason, ok := q.reasons.Delete(number); ok {
		q.content -= reasonDigest(number, reason)
	}
}

func reasonDigest(number uint64, reason string) uint64 {
	return uint64(digest(14).word(number).text(reason))
}
