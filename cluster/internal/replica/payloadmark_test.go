package replica

import "testing"

func TestCopiesThatAreNotInTheLogDoNotPostponeASnapshot(t *testing.T) {
	if got := (PayloadMark{inMemory: 2 * MinRewriteBytes}).RewrittenSince(PayloadMark{}); got != 0 {
		t.Errorf("%d bytes of a topic's copies postpone a snapshot, which would slow down a restart", got)
	}
}
