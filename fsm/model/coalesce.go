package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

func lacksCoalescingTarget(s fsm.Settings, p fsm.Patch) bool {
	change(&s, p)
	return s.Coalesce != 0 && s.DeadLetterQueue == ""
}

// coalesce lets a message that has just arrived replace the last one of its group, if that has never been
// delivered. A moved message that was sent before that last one is replaced itself.
func (m *Model) coalesce(q *queue, msg, last *message) {
	if q.settings.Coalesce == 0 {
		return
	}
	if msg.group == "" {
		q.totals.Ungrouped++
		return
	}
	if last == nil {
		return
	}
	ours, theirs := q.birth(msg), q.birth(last)
	older := ours.AtMs < theirs.AtMs || ours.AtMs == theirs.AtMs && ours.ID.Message < theirs.ID.Message
	loser := last
	switch delayed := msg.visibleAtMs > m.nowMs; {
	case older && ours.ID != q.id(msg):
		loser = msg
	case last.moves > 0:
		return
	case q.settings.Coalesce == fsm.Throttle, !delayed:
		msg.visibleAtMs = min(msg.visibleAtMs, last.visibleAtMs)
	}
	msg.priority = max(msg.priority, last.priority)
	if m.rules >= 31 && q.settings.Coalesce == fsm.Debounce && loser == last {
		switch q.watchedMessage() {
		case nil:
			first := slices.IndexFunc(q.messages, func(other *message) bool { return other.group == msg.group })
			if wasSentHere := ours.ID == q.id(msg); wasSentHere && q.messages[first] == last {
				q.watched, q.watchedDueMs = msg.number, last.visibleAtMs
			}
		case last:
			q.watched = msg.number
		}
	}
	q.totals.Replaced++
	q.totals.Discarded++
	winner := msg
	if loser == msg {
		winner = last
	}
	m.remove(q, loser, ending{how: fsm.EndedReplaced, atMs: m.nowMs, next: q.id(winner)})
}

func (q *queue) watchedMessage() *message {
	for _, msg := range q.messages {
		if msg.number == q.watched && msg.moves == 0 && msg.state == fsm.StateVisible {
			return msg
		}
	}
	return nil
}

func (m *Model) addCoalescingStats(q *queue, s *fsm.Stats) {
	holdsUngrouped := slices.ContainsFunc(q.messages, func(msg *message) bool { return msg.group == "" })
	if m.rules >= 31 && q.totals.Ungrouped > 0 {
		s.UngroupedLongAgo = !holdsUngrouped && m.nowMs >= q.ungroupedRecentUntilMs
	}
	if msg := q.watchedMessage(); msg != nil && !q.settings.Paused {
		if postponedMs := msg.visibleAtMs - q.watchedDueMs; postponedMs >= 60_000 && postponedMs >= 10*(msg.visibleAtMs-msg.createdAtMs) {
			s.Starving = fsm.Starvation{Tenant: msg.tenant(), Group: msg.envelope.Group(), PostponedMs: postponedMs}
		}
	}
}
