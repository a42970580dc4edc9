package fsm

import "slices"

// This file decides which rows a trail forgets. A row takes less memory than the message that it stands for, so a
// removal needs none, and these limits bound what stays.

// A trail always keeps its newest MaxTrailRows rows, or an equal share of clusterTrailRows if that is less.
const (
	MaxTrailRows     = 1_000
	clusterTrailRows = 250_000
)

// MaxOlderTrailRows is how many rows a trail can hold beyond [MaxTrailRows], from log version [WiderSearches] on.
const MaxOlderTrailRows = MaxTrailRows / newestRowsPerOlderRow

const newestRowsPerOlderRow = 2

// trailRoom is how many rows each trail may hold.
type trailRoom struct{ newest, older int }

func (r trailRoom) total() int { return r.newest + r.older }

func (m *Machine) trailRoom() trailRoom {
	room := trailRoom{newest: min(MaxTrailRows, clusterTrailRows/max(m.queues.Len()-m.topicCount, 1))}
	if m.rules >= WiderSearches {
		room.older = room.newest / newestRowsPerOlderRow
	}
	return room
}

// shorten returns the rows that it has dropped. Once the older rows exceed their room, it frees half of that room
// at the cost of their commonest endings, so that routine endings do not push out rare ones.
func (t *trail) shorten(room trailRoom) []TrailRow {
	if t.rows.Len() <= room.total() {
		return nil
	}
	older := t.oldest(t.rows.Len() - room.newest)
	excess := excessOfEachEnding(older, room.older/2)
	dropped := older[:0]
	for _, row := range older {
		if excess[row.How] > 0 {
			excess[row.How]--
			t.drop(&row)
			t.completeFrom = max(t.completeFrom, row.Last+1)
			dropped = append(dropped, row)
		}
	}
	return dropped
}

func (t *trail) oldest(count int) []TrailRow {
	rows := make([]TrailRow, 0, count)
	for row := range t.all {
		if rows = append(rows, row); len(rows) == count {
			break
		}
	}
	return rows
}

// excessOfEachEnding takes rows from the commonest ending until keep are left, and counts what it has taken.
func excessOfEachEnding(rows []TrailRow, keep int) (excess [EndedReplaced + 1]int) {
	left := make([]int, len(excess))
	for _, row := range rows {
		left[row.How]++
	}
	for range len(rows) - keep {
		commonest := slices.Index(left, slices.Max(left))
		left[commonest]--
		excess[commonest]++
	}
	return excess
}

func (q *queue) longestTrail() int { return max(q.trail.rows.Len(), q.lostCopies.rows.Len()) }

// shortenTrails drops the rows for which the queue has no room.
func (m *Machine) shortenTrails(sp *spool, q *queue) {
	room := m.trailRoom()
	q.trail.shorten(room)
	for _, row := range q.lostCopies.shorten(room) {
		m.forgetCopyAcksThrough(sp, row.idFor(row.Last))
	}
}

// shareTrails shortens the trails for which a new queue has left too little room. The argument was is the room
// before that queue.
func (m *Machine) shareTrails(was trailRoom) {
	room := m.trailRoom()
	if room == was {
		return
	}
	for _, q := range m.queues.Values() {
		if q.longestTrail() > room.total() {
			sp, _ := m.spools.Get(q.spool)
			m.done(m.ownSpool(sp), m.own(q))
		}
	}
}
