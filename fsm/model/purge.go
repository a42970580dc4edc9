package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

func isPurge(j fsm.Job) bool { return j.EndedAtMs == 0 && j.Action == fsm.ActionDiscard }

// purged discards a message that a running purge selects, and reports whether it did. The message counts for
// its tenant's own purge if there is one.
func (m *Model) purged(q *queue, msg *message) bool {
	for _, tenant := range []string{msg.tenant(), ""} {
		for i := range q.jobs {
			j := &q.jobs[i]
			inRange := msg.number >= j.Range.First && msg.number <= j.AsOf.Last.Message
			if m.rules >= 34 && isPurge(*j) && j.Tenant == tenant && inRange && m.concerns(j, msg) {
				return m.handle(j, q, q, msg)
			}
		}
	}
	return false
}

// purgeNamed applies [Model.purged] to the message of a token.
func (m *Model) purgeNamed(t fsm.Token) {
	if q, msg := m.stored(t); msg != nil {
		m.purged(q, msg)
	}
}

// mayNotFollow reports whether j is a purge for all tenants, and a move or a recovery is running before it.
func mayNotFollow(j fsm.Job, earlier []fsm.Job) bool {
	return isPurge(j) && j.Tenant == "" && slices.ContainsFunc(earlier, func(e fsm.Job) bool { return e.EndedAtMs == 0 && !isPurge(e) })
}

func (m *Model) stopWaitingPurges() {
	for _, s := range m.spools {
		for _, q := range s.queues {
			for i := range q.jobs {
				if j := &q.jobs[i]; mayNotFollow(*j, q.jobs[:i]) {
					j.Status = fsm.JobStopped
					j.EndedAtMs = m.nowMs
				}
			}
		}
	}
}
