package model

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// ending is an entry in a queue's diary, which is the true history. Unlike the machine's trail, it has every
// ending, including the acks, and no limit. The two agree until the machine drops a row.
type ending struct {
	number uint64
	how    fsm.Ending
	atMs   int64
	to     fsm.MessageID

	lostPublish fsm.MessageID // from log version 31 on, the publish of a copy that was neither acked nor moved

	next      fsm.MessageID // what an ack-and-send has stored, or the replacement
	continues bool          // whether that is the next stage
	result    *string
	purged    bool
}

// forgetCopyAcks makes the search unsure of the acks of all publishes so far.
func (s *spool) forgetCopyAcks() {
	for _, t := range s.topics {
		t.forgottenTo = t.messagesMade
	}
}

func (q *queue) holdsCopies() bool {
	return slices.ContainsFunc(q.messages, func(msg *message) bool { return msg.publication != nil })
}

func (q *queue) lostCopies() bool {
	return slices.ContainsFunc(q.diary, func(e ending) bool { return e.lostPublish != fsm.MessageID{} })
}

func (m *Model) beginDiaries() {
	for _, s := range m.spools {
		for _, q := range s.queues {
			q.upgradedAt, q.forgottenTo = q.messagesMade, q.messagesMade
		}
	}
}

// birth returns the id and the time of a message's first send, as far as the log version of its moves kept them.
func (q *queue) birth(msg *message) fsm.Birth {
	switch o := msg.origin; {
	case msg.birth != fsm.Birth{}:
		return msg.birth
	case o != nil && o.ID != fsm.MessageID{}:
		return fsm.Birth{ID: o.ID, AtMs: o.CreatedAtMs}
	}
	return fsm.Birth{ID: q.id(msg), AtMs: msg.createdAtMs}
}

// first returns the birth of a message that has moved under log version 30, and otherwise nil.
func (m *Model) first(q *queue, msg *message) *fsm.Birth {
	if movedSince := m.rules >= 30 && msg.number > q.upgradedAt; movedSince && q.birth(msg).ID != q.id(msg) {
		return new(q.birth(msg))
	}
	return nil
}

func (q *queue) endingOf(number uint64) ending {
	if i := slices.IndexFunc(q.diary, func(e ending) bool { return e.number == number }); i >= 0 {
		return q.diary[i]
	}
	return ending{}
}

// ended reads the diary. A search may not tell the time of an ending apart from those of the neighboring
// messages that ended alike, and knows neither the time of an ack, nor of any ack before a purge or the upgrade.
func (q *queue) ended(number uint64) fsm.Ended {
	e := q.endingOf(number)
	isKept := slices.ContainsFunc(q.kept, func(k kept) bool { return k.Number == number })
	switch {
	case e.how == fsm.EndedAcked && isKept:
		return fsm.Ended{How: e.how}
	case e.how == 0, e.how == fsm.EndedAcked && number <= q.forgottenTo:
		return fsm.Ended{}
	case e.how == fsm.EndedAcked:
		return fsm.Ended{How: e.how}
	}
	out := q.endedAlike(e, func(e ending) fsm.MessageID { return e.to })
	out.To = e.to
	return out
}

// endedAlike gives the period in which e and its neighbors ended, as far as their ids in link are consecutive too.
func (q *queue) endedAlike(e ending, link func(ending) fsm.MessageID) fsm.Ended {
	out := fsm.Ended{How: e.how, FromMs: e.atMs, ToMs: e.atMs}
	for _, step := range []int64{-1, 1} {
		for distance := step; ; distance += step {
			other, to := q.endingOf(e.number+uint64(distance)), link(e)
			if to.Queue != 0 {
				to.Message += uint64(distance)
			}
			if other.how != e.how || link(other) != to {
				break
			}
			out.FromMs, out.ToMs = min(out.FromMs, other.atMs), max(out.ToMs, other.atMs)
		}
	}
	return out
}

func (m *Model) issuer(id fsm.MessageID) *queue {
	for _, q := range m.queues {
		if q.number == id.Queue && id.Message >= 1 && id.Message <= q.messagesMade {
			return q
		}
	}
	return nil
}

// search serves QueryTrail.
func (m *Model) search(query fsm.Query) (a fsm.QueryResult) {
	var publishes []fsm.MessageID
	for _, asked := range query.IDs {
		id, offset := asked, m.secret.IDOffset()
		if query.Stable && id.Queue > offset.Queue {
			id = fsm.MessageID{Queue: id.Queue - offset.Queue, Message: id.Message - offset.Message}
		}
		path, brokeOff := m.path(id)
		if brokeOff && !query.Scan {
			return fsm.QueryResult{More: true}
		}
		if query.Stable && len(path) > 0 {
			switch want, last := fsm.StableID(asked), path[len(path)-1]; {
			case last.StableID == want:
				path = []fsm.Found{last}
			case last.State != fsm.AnyState, m.issuer(id).ids.Of(id) != want:
				path = nil
			}
		}
		a.Found, publishes = append(a.Found, path...), append(publishes, id)
	}
	a.Found = append(a.Found, m.copiesOf(publishes)...)
	publishes = slices.DeleteFunc(publishes, func(id fsm.MessageID) bool { return m.issuer(id) != nil })
	a.OtherCopiesAcked = m.rules >= 31 && len(publishes) > 0
	for _, id := range publishes {
		a.LostCopies = append(a.LostCopies, m.lostCopiesOf(id)...)
		a.OtherCopiesAcked = a.OtherCopiesAcked && slices.ContainsFunc(m.topics, func(t *topic) bool {
			return t.number == id.Queue && t.forgottenTo < id.Message && id.Message <= t.messagesMade
		})
	}
	return a
}

func (m *Model) lostCopiesOf(publish fsm.MessageID) (lost []fsm.Found) {
	for _, q := range m.queuesByName() {
		for _, e := range slices.SortedFunc(slices.Values(q.diary), func(a, b ending) int { return cmp.Compare(a.number, b.number) }) {
			if e.lostPublish == publish && publish != (fsm.MessageID{}) {
				id := fsm.MessageID{Queue: q.number, Message: e.number}
				ended := q.endedAlike(e, func(e ending) fsm.MessageID { return e.lostPublish })
				lost = append(lost, fsm.Found{Queue: q.name, MessageInfo: fsm.MessageInfo{ID: id}, Ended: ended})
			}
		}
	}
	return lost
}

// findChannelKey adds what channels have stored in the spool under the key.
func (m *Model) findChannelKey(key fsm.Fingerprint, a *fsm.QueryResult) {
	for _, d := range m.documentsOf(fsm.ChannelDocument) {
		i := d.find(key)
		if i < 0 {
			continue
		}
		c := d.claims[i]
		for _, t := range m.topics {
			if t.number == c.stored.Queue {
				a.Publishes = append(a.Publishes, fsm.FoundPublish{Topic: t.name, ID: c.stored, AtMs: c.storedAtMs, KeyFreeAtMs: c.windowEndsMs})
			}
		}
		if q := m.issuer(c.stored); q != nil {
			f := fsm.Found{Queue: q.name, MessageInfo: fsm.MessageInfo{ID: c.stored, CreatedAtMs: c.storedAtMs}}
			if here := m.storedWhere(func(q *queue, msg *message) bool { return q.id(msg) == c.stored }); here != nil {
				f = here[0]
			}
			f.KeyFreeAtMs, f.StableID = c.windowEndsMs, q.ids.Of(c.stored)
			a.FromChannels = append(a.FromChannels, f)
		}
	}
}

func (m *Model) publishesWith(key fsm.Fingerprint) (found []fsm.FoundPublish) {
	for _, t := range slices.SortedFunc(slices.Values(m.topics), func(a, b *topic) int { return cmp.Compare(a.name, b.name) }) {
		for _, c := range t.claims {
			if c.key == key && len(c.attempts) == 0 {
				id, freeAtMs := fsm.MessageID{Queue: t.number, Message: c.message}, c.atMs+int64(t.settings.DedupWindowSeconds)*1000
				found = append(found, fsm.FoundPublish{Topic: t.name, ID: id, AtMs: c.atMs, KeyFreeAtMs: freeAtMs})
			}
		}
	}
	return found
}

func (m *Model) copiesOf(publishes []fsm.MessageID) []fsm.Found {
	return m.storedWhere(func(_ *queue, msg *message) bool {
		return msg.publication != nil && slices.Contains(publishes, msg.publication.ID)
	})
}

func (m *Model) storedWhere(wanted func(*queue, *message) bool) (found []fsm.Found) {
	for _, q := range m.queuesByName() {
		for _, msg := range q.messages {
			if wanted(q, msg) {
				found = append(found, fsm.Found{Queue: q.name, MessageInfo: m.item(q, msg)})
			}
		}
	}
	return found
}

// path lists the places of the message that has had the id start, and reports whether the diaries alone
// do not lead to its end.
func (m *Model) path(start fsm.MessageID) (path []fsm.Found, brokeOff bool) {
	id := start
	for q := m.issuer(id); q != nil; q = m.issuer(id) {
		if here := m.storedWhere(func(q *queue, msg *message) bool { return q.id(msg) == id }); here != nil {
			return append(path, here...), false
		}
		e := q.ended(id.Message)
		if to := m.issuer(e.To); to != nil {
			e.ToQueue = to.name
		}
		path = append(path, fsm.Found{Queue: q.name, MessageInfo: fsm.MessageInfo{ID: id}, Ended: e})
		if e.How == 0 {
			break
		}
		if e.To == (fsm.MessageID{}) {
			return path, false
		}
		id = e.To
	}
	now := m.storedWhere(func(q *queue, msg *message) bool {
		known := []fsm.MessageID{q.birth(msg).ID, fsm.MessageID(msg.stableID)}
		if msg.origin != nil {
			known = append(known, msg.origin.ID)
		}
		return slices.Contains(known, start) || slices.Contains(known, id)
	})
	if last := len(path) - 1; len(now) > 0 && last >= 0 && path[last].Ended.How == 0 {
		path[last].Ended = fsm.Ended{To: now[0].ID, ToQueue: now[0].Queue}
	}
	return append(path, now...), true
}
