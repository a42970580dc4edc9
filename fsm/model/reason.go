package model

import (
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/internal/reason"
)

// why returns the reason by which a message is selected.
func (msg *message) why() string {
	text, failure := msg.reason, msg.failure
	if msg.state != fsm.StateFailed {
		failure = 0
		if msg.origin != nil && strings.TrimSpace(text) == "" {
			text, failure = msg.origin.Reason, msg.origin.Failure
		}
	}
	if strings.TrimSpace(text) != "" {
		return text
	}
	return [...]string{"", "failed without a reason", "nacked without a reason", "lease expired", "retention ended"}[failure]
}

// queryReasons serves QueryReasons.
func (m *Model) queryReasons(query fsm.Query) fsm.QueryResult {
	q := m.queueNamed(query.Queue)
	if q == nil {
		return fsm.QueryResult{Code: fsm.CodeQueueNotFound}
	}
	all := fsm.Reasons{AsOf: m.point(q)}
	counts := map[string]uint64{}
	for _, msg := range m.filtered(q, query) {
		all.Messages++
		if msg.why() != "" && query.ByReason.Text == "" {
			counts[msg.why()]++
		}
	}
	for _, count := range reason.Rank(counts, query.Limit) {
		all.Ranked = append(all.Ranked, fsm.ReasonCount(count))
	}
	return fsm.QueryResult{Reasons: all}
}
