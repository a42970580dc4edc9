package snapshotter

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestSnapshotTurn(t *testing.T) {
	const limit = 100
	for name, c := range map[string]struct {
		free, rank int
		grown      int64
		want       bool
	}{
		"the first goes at once":       {1, 0, limit, true},
		"the second waits":             {2, 1, limit, false},
		"but not for ever":             {3, 1, limit, true},
		"one at a time":                {0, 0, limit, false},
		"unless the log grows too far": {0, 2, limit + limit/2, true},
	} {
		if got := snapshotTurn(c.free, c.rank, c.grown, limit, 0); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	for slack, end := range map[int64]int64{10: 160, 1 << 30: 300} {
		if snapshotTurn(0, 0, end-1, limit, slack) || !snapshotTurn(0, 0, end, limit, slack) {
			t.Errorf("with a slack of %d, the wait does not end at %d", slack, end)
		}
	}
}

func TestADrainFromDiskPostponesASnapshotWithinBounds(t *testing.T) {
	for name, c := range map[string]struct {
		left, slack int64
		want        bool
	}{
		"half is consumed":       {500, 5000, true},
		"nothing is consumed":    {1000, 5000, false},
		"most of it is consumed": {250, 5000, false},
		"the disk lacks slack":   {500, 500, false},
	} {
		var d drains
		d.postpones(fsm.PayloadSizes{Placed: 1000}, 0, 0, c.slack)
		if got := d.postpones(fsm.PayloadSizes{Placed: uint64(c.left)}, 10, 1000-c.left, c.slack); got != c.want {
			t.Errorf("%s: the snapshot waits: %t", name, got)
		}
	}
}

func TestEarlySnapshotWhenIdle(t *testing.T) {
	const minBytes = 64 << 20
	for _, c := range []struct {
		name                      string
		bytes, perCheck, snapshot int64
		want                      bool
	}{
		{"idle after a burst", 200 << 20, 0, 800 << 20, true},
		{"a trickle after a burst", 200 << 20, 100, 800 << 20, true},
		{"400 small sends a second", 200 << 20, 400 * 50, 800 << 20, false},
		{"little log beside a large snapshot", 80 << 20, 0, 800 << 20, false},
		{"an emptied node", 16 << 20, 0, 16 << 20, true},
		{"less log than is ever worth a snapshot", 500 << 10, 0, 0, false},
	} {
		var idle idleDetector
		got := false
		for i := range int64(restChecks + 1) {
			if got {
				t.Errorf("%s: due after only %d checks", c.name, i)
			}
			got = idle.check(c.bytes+i*c.perCheck) && untidy(c.bytes, c.snapshot, minBytes)
		}
		if got != c.want {
			t.Errorf("%s: due: %t", c.name, got)
		}
	}
}

func TestASnapshotWaitsWhileABacklogDrains(t *testing.T) {
	var drain drainDetector
	for _, step := range []struct {
		name               string
		inMemory, logBytes int64
		want               bool
	}{
		{"filling", 1_000, 1_100, false},
		{"draining", 700, 1_110, true},
		{"draining slowly beside many sends", 600, 1_500, false},
		{"draining again", 0, 1_520, true},
		{"idle", 0, 1_520, false},
	} {
		if got := drain.check(step.inMemory, step.logBytes); got != step.want {
			t.Errorf("%s: the snapshot waits: %t", step.name, got)
		}
	}
}

func TestADrainOutlastsAPauseUntilItsGainIsUndone(t *testing.T) {
	var drain drainDetector
	drain.check(200<<20, 200<<20)
	for i := range int64(12) {
		if got := drain.check(100<<20, (201+10*i)<<20); got != (i < 10) {
			t.Errorf("after %d checks without progress, the snapshot waits: %t", i, got)
		}
	}
}
