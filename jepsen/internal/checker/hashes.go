package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// digestReport is a state digest and the node or log that reported it.
type digestReport struct {
	reporter string
	index    uint64
	hash     string
	at       int64 // 0 if the digest was read after the run
}

// checkHashes verifies that all nodes have the same state after the same log entry, whether
// they applied every entry, restored a snapshot or restarted. Replaying a node's log after the
// run must produce that state too.
//
// The nodes also compare digests among themselves. A node that has diverged usually exits
// before the harness reads its next digest, so such an exit counts as a violation too.
func checkHashes(x *index, r *report) {
	for _, f := range x.h.Faults {
		if f.Name == FaultExit && !mayExit(x.h.Header.Faults) && strings.Contains(f.Detail, "state of this node differs") {
			r.add("states-differ", f.Target+" detected that its state had diverged, and exited")
			r.Violations[0].At = f.Start
			return
		}
	}
	var all []digestReport
	for _, d := range x.h.Digests {
		all = append(all, digestReport{d.Node, d.Index, d.Hash, d.At})
	}
	for _, l := range x.h.Logs {
		for _, e := range x.committed(l) {
			if e.Hash != "" {
				all = append(all, digestReport{"the log of " + l.Node, e.Index, e.Hash, 0})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b digestReport) int { return cmp.Compare(a.index, b.index) })
	several := slices.ContainsFunc(all, func(t digestReport) bool { return t.reporter != all[0].reporter })
	for len(all) > 0 {
		same := 1
		for same < len(all) && all[same].index == all[0].index {
			same++
		}
		if !digestsAgree(r, all[:same]) {
			return // All later digests would differ too.
		}
		all = all[same:]
	}
	if several && r.Checked == 0 && x.drained {
		r.add("never-compared", "all nodes had caught up at the end, but no two reported a state digest for the same entry")
	}
}

// digestsAgree reports whether all digests of one log entry are equal, and records a violation
// if they are not.
func digestsAgree(r *report, reports []digestReport) bool {
	reporters := map[string]bool{}
	for _, t := range reports {
		reporters[t.reporter] = true
		if first := reports[0]; t.hash != first.hash {
			r.add("states-differ", fmt.Sprintf("after log entry %d, the state digest from %s is %s, but the one from %s is %s",
				t.index, first.reporter, first.hash, t.reporter, t.hash))
			r.Violations[len(r.Violations)-1].At = max(first.at, t.at)
			return false
		}
	}
	r.Checked += len(reporters) - 1
	return true
}

// committed returns the entries of a log that are known to be committed. If the run ended by draining all
// queues, it returns every entry, because all nodes had caught up. Otherwise it returns nil.
func (x *index) committed(l *history.NodeLog) []history.LogEntry {
	if !x.drained {
		return nil
	}
	return l.Entries
}
