package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A listing of queues or spools must stop as soon as its caller has abandoned it, because matching the
// remaining names against a pattern can be expensive.
func TestAbandonedReadsStop(t *testing.T) {
	m := fsm.New()
	m.Apply(1, fsm.Batch{NowMs: 1, Commands: []fsm.Command{{Op: fsm.OpInit, ClusterID: "c"}, {Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"}}})
	for _, kind := range []fsm.QueryKind{fsm.QueryQueues, fsm.QuerySpools} {
		for want, abandoned := range map[int]func() bool{0: func() bool { return true }, 1: nil} {
			a := m.Image().Read(fsm.Query{Kind: kind, Spool: fsm.DefaultSpool, Limit: 9, Abandoned: abandoned})
			if got := len(a.Queues) + len(a.Spools); got != want {
				t.Errorf("query %d finds %d, want %d", kind, got, want)
			}
		}
	}
}
