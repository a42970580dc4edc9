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

func TestOnlyPayloadsThatHaveMovedToFilesAreLeftOutOfTheNextSnapshot(t *testing.T) {
	const size, grown = 1000, 500
	earlier := PayloadMark{placed: 5000}
	for name, c := range map[string]struct {
		mark PayloadMark
		want int64
	}{
		"all stay in memory":       {PayloadMark{applied: 400, inMemory: 400, placed: 5000}, size + grown},
		"most are spilled":         {PayloadMark{applied: 400, inMemory: 100, placed: 5300, written: 300}, size + grown - 300},
		"files are compacted":      {PayloadMark{applied: 400, inMemory: 400, placed: 5000, written: 300}, size + grown},
		"the backlog is consumed":  {PayloadMark{applied: 400, inMemory: 400, placed: 1000}, size + grown},
		"records exceed the log":   {PayloadMark{applied: 400, inMemory: 100, placed: 5300, records: 700}, size + 100 + 700},
		"a leader's files come in": {PayloadMark{placed: 9000, written: 4000}, size + grown},
	} {
		if got := c.mark.SnapshotBytes(earlier, size, grown); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestASnapshotFillsTheDiskByWhatTheLogDoesNotGiveBack(t *testing.T) {
	const freedLog = 300
	earlier := PayloadMark{inMemory: 1000, records: 1000}
	for name, c := range map[string]struct {
		mark PayloadMark
		want int64
	}{
		"records exceed the log":    {PayloadMark{inMemory: 1100, records: 1700}, 100 + 700 - freedLog},
		"the log exceeds the state": {PayloadMark{inMemory: 1100, records: 1100}, 0},
		"payloads have moved":       {PayloadMark{inMemory: 800, records: 1700}, -200 + 700 - freedLog},
		"the backlog is consumed":   {PayloadMark{}, 0},
	} {
		if got := c.mark.DiskGrowth(earlier, freedLog); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
