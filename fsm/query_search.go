package fsm

import (
	"iter"
	"slices"
)

// Ended says what became of a message that has left a queue.
type Ended struct {
	How          Ending `json:",omitempty"` // 0 if the queue no longer knows
	FromMs, ToMs int64  `json:",omitempty"` // when it happened, at the earliest and at the latest; 0 for an ack

	// To is the id that a move gave to the message. If How is 0, it is the id that the message has now.
	To      MessageID `json:",omitzero"`
	ToQueue string    `json:",omitempty"` // empty if that queue has been deleted
}

// maxSteps limits the places that a search lists for one message. It lists the first and the latest ones.
const maxSteps = 100

// search answers a [QueryTrail]. It follows the queues' trails, and then scans the spool once for the
// messages whose trails break off, and for the copies of publishes.
type search struct {
	m     *Machine
	query *Query
	nowMs int64

	ids       []MessageID       // what the query asks for, as ordinary ids
	paths     [][]Found         // the places of each message
	lost      map[MessageID]int // the index in paths, by the known ids of a message whose trail breaks off
	publishes map[MessageID]bool
}

func (m *Machine) search(nowMs int64, query *Query, a *QueryResult) {
	s := search{m: m, query: query, nowMs: nowMs, lost: map[MessageID]int{}, publishes: map[MessageID]bool{}}
	for _, id := range query.IDs {
		if query.Stable {
			id = m.sentAs(StableID(id))
		}
		if _, isMessage := s.queueOf(id); !isMessage {
			s.publishes[id] = true
		}
		s.ids = append(s.ids, id)
		s.follow(id)
	}
	if a.More = len(s.lost) > 0 && !query.Scan; a.More {
		return
	}
	copies := s.scan()
	for i, path := range s.paths {
		if query.Stable && len(path) > 0 {
			path = s.ofStableID(StableID(query.IDs[i]), path)
		}
		a.Found = append(a.Found, path...)
	}
	a.Found = append(a.Found, copies...)
	a.LostCopies, a.OtherCopiesAcked = s.lostCopies()
}

// lostCopies returns the lost copies of the publishes, and whether there was a publish and no loss can be missing.
func (s *search) lostCopies() (lost []Found, complete bool) {
	sp, _ := s.m.spools.Get(s.query.Spool)
	known, unknown := false, false
	for _, id := range s.ids {
		if !s.publishes[id] {
			continue
		}
		for _, number := range sp.queues.Values() {
			if q, _ := s.m.queues.Get(number); !q.drained(s.nowMs) {
				lost = append(lost, q.lostCopiesOf(id)...)
			}
		}
		if t, published := s.topicOf(id); published && t.knowsLostCopies(id.Message) {
			known = true
		} else {
			unknown = true
		}
	}
	return lost, known && !unknown
}

// topicOf returns the topic of the spool that has issued the id of a publish.
func (s *search) topicOf(id MessageID) (*queue, bool) {
	t, ok := s.m.queues.Get(id.Queue)
	if !ok || t.topic == nil || t.spool != s.query.Spool {
		return nil, false
	}
	return t, t.issued(id.Message)
}

// queueOf returns the queue of the spool that has issued an id.
func (s *search) queueOf(id MessageID) (*queue, bool) {
	q, ok := s.m.queues.Get(id.Queue)
	if !ok || q.topic != nil || q.spool != s.query.Spool {
		return nil, false
	}
	return q, !q.drained(s.nowMs) && q.issued(id.Message)
}

// follow adds the path of the message that has had the id start.
func (s *search) follow(start MessageID) {
	var path []Found
	id, ended := start, false
	for q, ok := s.queueOf(id); ok; {
		f := q.found(id.Message, s.nowMs)
		if q.rules >= Trails && !q.messages.has(id.Message) {
			f.Ended = q.ending(id.Message)
		}
		ended = f.State != AnyState || f.Ended.How != 0 && !f.Ended.How.moves()
		if ok = f.Ended.How.moves(); ok {
			id = f.Ended.To
			if q, ok = s.queueOf(id); ok {
				f.Ended.ToQueue = q.name
			}
		}
		if len(path) == maxSteps {
			path = slices.Delete(path, 1, 2)
		}
		if path = append(path, f); s.givesUp(id.Message) {
			break
		}
	}
	if !ended {
		s.lost[start], s.lost[id] = len(s.paths), len(s.paths)
	}
	s.paths = append(s.paths, path)
}

// ending returns what became of a message that the queue no longer has. The archive knows of acks that the trail
// has forgotten.
func (q *queue) ending(number uint64) Ended {
	if q.keepsResults() {
		if f, _ := q.archive.get(number); f.Stage == StageSucceeded || f.Stage == StageContinued {
			return Ended{How: EndedAcked}
		}
	}
	return q.trail.outcome(number)
}

// scan completes the paths that break off, and returns the stored copies of the publishes.
func (s *search) scan() (copies []Found) {
	if len(s.lost) == 0 { // The id of a publish counts as lost too.
		return nil
	}
	sp, _ := s.m.spools.Get(s.query.Spool)
	for _, number := range sp.queues.Values() {
		q, _ := s.m.queues.Get(number)
		for _, formerIDs := range q.formerIDs() {
			s.scanFor(q, formerIDs)
		}
		if len(s.publishes) > 0 {
			copies = s.appendCopies(copies, q)
		}
	}
	return copies
}

// formerIDs returns sequences of messages, each with an id that it had before a move.
func (q *queue) formerIDs() [3]iter.Seq2[uint64, MessageID] {
	return [...]iter.Seq2[uint64, MessageID]{idsIn(&q.origins, 2), idsIn(&q.births, 1), idsIn(&q.keptIDs, 1)}
}

func (s *search) scanFor(q *queue, formerIDs iter.Seq2[uint64, MessageID]) {
	for number, former := range formerIDs {
		if i, wanted := s.lost[former]; wanted {
			s.complete(i, q.found(number, s.nowMs))
		}
		if s.givesUp(number) {
			return
		}
	}
}

// complete ends a path at the place where its message is stored.
func (s *search) complete(i int, place Found) {
	path := s.paths[i]
	if place.State == AnyState || len(path) > 0 && path[len(path)-1].ID == place.ID {
		return
	}
	if len(path) > 0 && path[len(path)-1].Ended.How == 0 {
		path[len(path)-1].Ended = Ended{To: place.ID, ToQueue: place.Queue}
	}
	s.paths[i] = append(path, place)
}

func (s *search) appendCopies(copies []Found, q *queue) []Found {
	for number, publish := range idsIn(&q.copies, 1) {
		if s.publishes[publish] {
			if f := q.found(number, s.nowMs); f.State != AnyState {
				copies = append(copies, f)
			}
		}
		if s.givesUp(number) {
			break
		}
	}
	return copies
}

// givesUp asks now and then whether the caller has stopped waiting.
func (s *search) givesUp(number uint64) bool { return number%1024 == 0 && s.query.abandoned() }

// ofStableID reduces a path to the stored message, if there is one, as [QueryFindStable] does. It drops a path
// that belongs to another stable id.
func (s *search) ofStableID(want StableID, path []Found) []Found {
	first, last := path[0], path[len(path)-1]
	if last.StableID == want {
		return []Found{last}
	}
	if q, _ := s.queueOf(first.ID); last.State == AnyState && q.ids.Of(first.ID) == want {
		return path
	}
	return nil
}
