package replica

import "testing"

func TestCopiesThatAreNotInTheLogDoNotPostponeASnapshot(t *testing.T) {
	if got := (PayloadMark{inMemory: 2 * MinRewriteBytes}).RewrittenSince(PayloadMark{}); got != 0 {
		t.Errorf("%d bytes of a topic's copies postpone a snapshot, which would slow down a restart", got)
	}
}

// Compactions and repairs write payload files too, but add nothing to the log.
func TestOnlyNewPayloadsCountAsSpilled(t *testing.T) {
	const unit = MinRewriteBytes
	for mark, want := range map[PayloadMark]int64{
		{applied: 3 * unit, written: unit}:                     unit,
		{written: unit}:                                        0,
		{applied: 3 * unit, inMemory: unit, written: 5 * unit}: 2 * unit,
	} {
		if got := mark.SpilledSince(PayloadMark{}); got != want {
			t.Errorf("%+v: %d bytes, want %d", mark, got, want)
		}
	}
}
