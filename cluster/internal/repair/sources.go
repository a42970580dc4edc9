package repair

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file decides which member is asked for payloads first, and for how many.

const (
	// sampleBytes is the size of the smallest request. Even a slow link completes it soon.
	sampleBytes = 64 << 10
	// sampleInterval is how long a member may go unasked before its speed is measured again.
	sampleInterval = time.Minute
	// leaderHandicap is how many times faster than a follower the leader must be to go first, because it has other work.
	leaderHandicap = 2
)

// candidate is a member that may have payloads.
type candidate struct {
	id    member.ID
	fit   bool // whether it is up to date, reports all payloads, and can send large responses
	leads bool
}

// source is what this node has learned from a member's responses.
type source struct {
	chosen  time.Time // when the member last went first
	sentAll bool      // whether its last response had every payload

	// In these sums, each response counts twice as much as the one before.
	bytes int
	took  time.Duration
}

// bytesPerSecond is 0 for a member that has sent nothing.
func (s source) bytesPerSecond() float64 {
	return float64(s.bytes) / max(s.took, time.Microsecond).Seconds()
}

// sources holds a [source] for each member. The zero value is ready to use.
type sources struct {
	mu   sync.Mutex
	byID map[member.ID]source
}

// plan returns the order in which to ask the members, and the size of the request. The fastest fit member goes first,
// and is asked for what it sends in a second. A fit member that is due for a sample takes its place for one request.
func (s *sources) plan(all []candidate, now time.Time) (order []member.ID, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isDue := func(c candidate) bool { return now.Sub(s.byID[c.id].chosen) >= sampleInterval }
	merit := func(c candidate) float64 {
		if c.leads {
			return s.byID[c.id].bytesPerSecond() / leaderHandicap
		}
		return s.byID[c.id].bytesPerSecond()
	}
	rank := func(c candidate) int {
		switch {
		case !c.fit:
			return 2
		case isDue(c):
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(merit(b), merit(a)))
	})
	for _, c := range all {
		order = append(order, c.id)
	}
	if len(all) == 0 || !all[0].fit {
		return order, backlog.BatchBytes // Every member may have to be asked, so few requests are best.
	}
	first := s.byID[all[0].id]
	if isDue(all[0]) {
		first = source{sentAll: first.sentAll} // Its speed is out of date.
	}
	first.chosen = now
	s.set(all[0].id, first)
	return order, int(min(max(first.bytesPerSecond(), sampleBytes), backlog.BatchBytes))
}

// record notes the outcome of a request. A failed request has no responses.
func (s *sources) record(id member.ID, responses []copyResponse, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.byID[id]
	from.sentAll = len(responses) > 0
	from.took = from.took/2 + took
	from.bytes /= 2
	for _, r := range responses {
		from.bytes += len(r.bytes)
		from.sentAll = from.sentAll && r.code == copyFollows
	}
	s.set(id, from)
}

func (s *sources) set(id member.ID, to source) {
	if s.byID == nil {
		s.byID = make(map[member.ID]source)
	}
	s.byID[id] = to
}

func (s *sources) sentAll(id member.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byID[id].sentAll
}
