package effort_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/internal/effort"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const (
	smallBacklog = 300
	largeBacklog = 10 * smallBacklog
)

// grows reports whether the steps rose by more than deeper trees and fuller leaves explain.
func grows(small, large int) bool { return large > 2*small+(largeBacklog-smallBacklog)/2 }

// steps returns the work of f.
func steps(f func()) int {
	before := effort.Steps
	f()
	return effort.Steps - before
}

// run applies a scenario, and returns the most work that an entry or the leader's checks before it took. It adds
// the operations that succeeded to covered.
func (s scenario) run(fill func(*backlog, int), size int, ageSeconds int64, covered map[fsm.Op]bool) (most int) {
	version := fsm.LastVersion
	if s.adopts() {
		version--
	}
	b := newBacklog(version, fill, size)
	b.apply(slices.Clone(s.before)...)
	b.nowMs += ageSeconds * 1000
	for _, c := range s.commands(b) {
		most = max(most, steps(func() {
			c.Spool = cmp.Or(c.Spool, spool)
			b.m.Grows(b.nowMs, &c)
			b.m.Ration(b.nowMs, &c)
			b.m.Receivable(spool, "q", b.nowMs)
			b.m.NextTasks(0, b.nowMs)
			b.m.ImageAt(b.nowMs)
			if b.apply(c)[0].Code == fsm.CodeOK {
				covered[c.Op] = true
			}
		}))
	}
	return most
}

// scanningQueries lists the queries whose work may grow, with the reason. Besides, any query that runs on an image first
// applies the expiries that are overdue in what it reads, because its counts must be exact.
var scanningQueries = map[fsm.QueryKind]string{
	fsm.QueryMessages: "an index by state or tenant would cost every message memory, so a listing skips the others",
	fsm.QueryTenants:  "the largest tenants are not indexed, because every send and ack would change that index",
	fsm.QueryPayloads: "a search reads up to MaxSearchedMessages, which is more than these backlogs have",
	fsm.QueryReasons:  "an index by reason would cost every node memory, so a ranking or a count reads the messages",
	fsm.QueryTrail:    "a search that has lost a message's trail scans the moved messages, only if the caller asks",
}

// queries returns each kind of query, with each option that changes its way of reading.
func queries(b *backlog) (all []fsm.Query) {
	last := fsm.MessageID{Queue: b.lease.Queue, Message: smallBacklog}
	for kind := fsm.QueryKind(1); (&fsm.Query{Kind: kind}).Needs() <= fsm.LastVersion; kind++ {
		q := fsm.Query{
			Kind: kind, Spool: spool, Queue: "q", Topic: "t", Limit: batch, Token: b.handle, Document: fsm.ChannelDocument,
			Message: last, IDs: []fsm.MessageID{last}, Key: fsm.FingerprintOf("1"), Text: "absent",
		}
		named, filtered, grouped := q, q, q
		named.Name = "c"
		filtered.State, filtered.Largest, filtered.Scan = fsm.StateDelayed, true, true
		grouped.Group = "g"
		all = append(all, q, named, filtered, grouped)
	}
	return all
}

func readSteps(b *backlog) (work []int) {
	image := b.m.ImageAt(b.nowMs)
	for _, q := range queries(b) {
		if q.Light() {
			work = append(work, steps(func() { b.m.Read(b.nowMs, q) }))
		} else {
			image.Read(q) // This applies the overdue expiries.
			work = append(work, steps(func() { image.Read(q) }))
		}
	}
	return work
}

func TestBoundedWork(t *testing.T) {
	testtier.Need(t, testtier.All, "compiles a copy of the state machine")
	if counts(t) {
		t.Run("no work grows with the backlog", testNoWorkGrows)
		t.Run("the results are those of unbounded work", testSameResults)
	}
}

func testNoWorkGrows(t *testing.T) {
	covered := map[fsm.Op]bool{}
	all := maps.Clone(backlogs)
	maps.Copy(all, recentBacklogs)
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		for age, seconds := range ages {
			fill, where := all[kind], fmt.Sprintf("%s, %s", kind, age)
			for _, s := range scenarios() {
				if s.adopts() && recentBacklogs[kind] != nil {
					continue
				}
				small, large := s.run(fill, smallBacklog, seconds, covered), s.run(fill, largeBacklog, seconds, covered)
				// Until the command has been applied, the previous version's sweep runs, whose search can skip all delayed messages.
				followsEarlierRules := s.adopts() && kind == "delayed messages"
				if small == 0 || grows(small, large) && !followsEarlierRules {
					t.Errorf("%s: %q takes %d steps, and %d with ten times as many", where, s.name, small, large)
				}
			}
			few, many := newBacklog(fsm.LastVersion, fill, smallBacklog), newBacklog(fsm.LastVersion, fill, largeBacklog)
			few.nowMs, many.nowMs = few.nowMs+seconds*1000, many.nowMs+seconds*1000
			small, large := readSteps(few), readSteps(many)
			for i, q := range queries(few) {
				if mayScan := scanningQueries[q.Kind] != "" && !q.Light(); !mayScan && grows(small[i], large[i]) {
					t.Errorf("%s: query %d takes %d steps, and %d with ten times as many", where, q.Kind, small[i], large[i])
				}
			}
		}
	}
	for op := fsm.OpInit; op <= fsm.LastOp; op++ {
		if !covered[op] {
			t.Errorf("no scenario has a successful command %d", op)
		}
	}
}
