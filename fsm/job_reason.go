package fsm

import (
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm/internal/reason"
	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// MaxReasonFilterBytes leaves room for a pattern whose gaps are longer than the variables that they replace.
const MaxReasonFilterBytes = 4 * MaxReasonBytes

// These bound a ranking of reasons. It ends with the message that reaches one of them.
const (
	maxRankedMessages = 100_000
	maxRankedReasons  = 5_000
)

// ReasonFilter selects messages by their failure reasons. The zero value selects every message.
type ReasonFilter struct {
	// Text is a pattern as in [ReasonCount], which must match the whole reason.
	Text string
	// Partial makes Text any part of the reason instead.
	Partial bool `json:",omitempty"`
}

// Valid reports whether the filter is unset, or has a text that is not blank.
func (f ReasonFilter) Valid() bool {
	return !f.isSet() || !reason.Blank(f.Text) && len(f.Text) <= MaxReasonFilterBytes && utf8.ValidString(f.Text)
}

func (f ReasonFilter) isSet() bool { return f != ReasonFilter{} }

// Selects reports whether the filter selects a message with the given reason.
func (f ReasonFilter) Selects(why string) bool {
	switch {
	case !f.isSet():
		return true
	case f.Partial:
		return reason.Contains(f.Text, why)
	}
	return reason.Matches(f.Text, why)
}

// impliedReasons stand in for the reasons that no consumer gave. Jobs select by them, so they are part of the log format.
var impliedReasons = map[Failure]string{
	FailedByCall:   "failed without a reason",
	FailedByNack:   "nacked without a reason",
	FailedByLease:  "lease expired",
	FailedByExpiry: "retention ended",
}

// whyFailed returns the reason by which a message is ranked and selected, or "". A failure in this queue comes before that
// of its [Origin].
func (q *queue) whyFailed(number uint64, x message) string {
	if own := q.reason(number); !reason.Blank(own) {
		return own
	}
	if x.state == StateFailed {
		return impliedReasons[x.failure()]
	}
	var row [8]uint64
	origin, moved := q.origins.Get(table.Key{First: number}, &row)
	switch {
	case !moved:
		return ""
	case reason.Blank(origin.reason):
		return impliedReasons[originFailure(&row)]
	}
	return origin.reason
}

// hasReasonOf reports whether a message has the reason that a job asks for, and has had it since the job's cutoff.
func (q *queue) hasReasonOf(j *Job, number uint64, x message) bool {
	if !j.ByReason.isSet() {
		return true
	}
	failedLater := x.state == StateFailed && x.dueMs > j.AsOf.AtMs
	return x.change <= j.AsOf.Changes && !failedLater && j.ByReason.Selects(q.whyFailed(number, x))
}

// ReasonCount is a pattern and the number of messages that match it. A pattern is a reason, in which "…" may stand for
// quoted text, or for a word with a digit or an @.
type ReasonCount struct {
	Pattern  string
	Messages uint64
}

// Reasons answers a [QueryReasons].
type Reasons struct {
	Ranked   []ReasonCount `json:",omitempty"`
	Messages uint64        // how many messages it has ranked, with or without a reason, or how many the filter selects
	AsOf     Point
}

// readReasons serves QueryReasons.
func (m *Machine) readReasons(nowMs int64, query *Query, a *QueryResult) {
	q, ok := m.peek(query.Spool, query.Queue, nowMs)
	switch {
	case !ok:
		a.Code = CodeQueueNotFound
		return
	case query.Limit < 1:
		a.Code = CodeInvalidCommand
		return
	}
	a.Reasons.AsOf = q.point(nowMs)
	counts := map[string]uint64{}
	q.ascendSelected(query, nowMs, func(number uint64, x message) bool {
		if !query.ByReason.isSet() {
			a.More = a.Reasons.Messages == maxRankedMessages || len(counts) == maxRankedReasons
			if a.More {
				return false
			}
			counts[q.whyFailed(number, x)]++
		}
		a.Reasons.Messages++
		return true
	})
	delete(counts, "")
	for _, count := range reason.Rank(counts, query.Limit) {
		a.Reasons.Ranked = append(a.Reasons.Ranked, ReasonCount(count))
	}
}
