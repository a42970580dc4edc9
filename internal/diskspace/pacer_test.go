package diskspace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesDelayABurstOfDeletionsWithinBounds(t *testing.T) {
	const took = 10 * time.Millisecond
	for name, c := range map[string]struct {
		files int
		free  uint64
		want  time.Duration
	}{
		"a few files":        {100, 100 << 30, 4 * time.Second},
		"a nearly full disk": {100, 2 << 30, time.Second},
		"a whole backlog":    {10_750, 100 << 30, 130 * time.Second},
	} {
		var elapsed time.Duration
		for range c.files {
			elapsed += took + pause(took, elapsed+took, c.free)
		}
		if elapsed != c.want {
			t.Errorf("%s: the deletions take %v, want %v", name, elapsed, c.want)
		}
	}
}

func TestAHurriedPacerDoesNotPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pacer
		p.Hurry()
		begun := time.Now()
		p.Delete(t.TempDir(), func() { time.Sleep(time.Second) })
		if took := time.Since(begun); took != time.Second {
			t.Errorf("a deletion of one second took %v", took)
		}
	})
}
