package fsm

import (
	"iter"
	"math"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// ListedFinished is a row in the result of a [QueryFinished].
type ListedFinished struct {
	Finished
	ExpiresAtMs int64
	OutputBytes uint32 `json:",omitempty"`
}

// readFinished serves QueryFinished.
func (m *Machine) readFinished(nowMs int64, query *Query, a *QueryResult) {
	q, ok := m.peek(query.Spool, query.Queue, nowMs)
	switch {
	case !ok:
		a.Code = CodeQueueNotFound
		return
	case query.Limit < 1:
		a.Code = CodeInvalidCommand
		return
	case !q.keepsResults():
		a.Code = CodeResultsDisabled
		return
	}
	a.QueueNumber = q.number
	after := Finished{KeptFromMs: math.MaxInt64}
	if query.AfterMessage > 0 {
		after = Finished{KeptFromMs: query.AfterMs, Number: query.AfterMessage}
	}
	if query.Group != "" {
		after.Group = FingerprintOf(GroupKey(query.Tenant, query.Group))
	}
	for number := range q.archive.olderThan(&after) {
		if number%1024 == 0 && query.abandoned() {
			return
		}
		f, _ := q.archive.get(number)
		isInGroup := query.Group == "" || f.Group == after.Group
		matches := isInGroup && (query.Tenant == "" || f.Tenant == query.Tenant) && (query.Stage == 0 || f.Stage == query.Stage)
		if !matches {
			continue
		}
		a.More = len(a.Finished) == query.Limit
		if a.More {
			return
		}
		_, layout, _ := q.archive.outputs.find(f.Number)
		a.Finished = append(a.Finished, ListedFinished{f, f.KeptFromMs + q.archive.retentionMs, layout.size()})
	}
}

// olderThan yields the numbers of the rows that are older than f, newest first. If f has a group, it yields only those
// whose groups' fingerprints begin alike.
func (a *archive) olderThan(f *Finished) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if f.hasGroup() {
			var r [3]uint64
			place := f.placeInGroup()
			for older := a.byGroup.Seek(place); older.Previous(&r); {
				if r[0] != place.First || !yield(r[2]) {
					break
				}
			}
			return
		}
		var r [2]uint64
		for older := a.byAge.Seek(table.Key{First: uint64(f.KeptFromMs), Second: f.Number}); older.Previous(&r); {
			if !yield(r[1]) {
				break
			}
		}
	}
}
