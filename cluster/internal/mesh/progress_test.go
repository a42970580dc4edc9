package mesh

import (
	"testing"
	"time"
)

func TestAnEntryIsDueFiveSecondsAfterTheLeaderAppliedIt(t *testing.T) {
	var p Progress
	for second := range int64(20) {
		p.Record(time.Unix(second, 0), uint64(100+second))
		want := uint64(100 + second - 5)
		if second < 5 {
			want = 0
		}
		if got := p.Due(time.Unix(second, 0)); got != want {
			t.Errorf("after %d seconds, entry %d is due, want %d", second, got, want)
		}
	}
	if got := p.Due(time.Unix(60, 0)); got != 119 || len(p.samples) > 7 {
		t.Errorf("after a pause, entry %d is due, and %d samples are kept", got, len(p.samples))
	}
}

func TestAMemberThatIsBehindHasAReason(t *testing.T) {
	failed, stalled := Obstacle{Reason: ReasonSnapshotFailed}, Obstacle{Reason: ReasonDiskStalled}
	for name, c := range map[string]struct {
		status Status
		want   string
	}{
		"it is up to date":                {Status{Applied: 10, Commit: 12}, ""},
		"an error has not held it up yet": {Status{Applied: 10, Obstacle: failed}, ""},
		"its disk hangs while idle":       {Status{Applied: 10, Obstacle: stalled}, ReasonDiskStalled},
		"it reports an error":             {Status{Applied: 9, Obstacle: failed}, ReasonSnapshotFailed},
		"it has the entry":                {Status{Applied: 9, Commit: 10}, ReasonApplying},
		"it lacks the entry":              {Status{Applied: 9, Commit: 9}, ReasonNotReceived},
	} {
		if got := JudgeProgress(&c.status, 10); got.Reason != c.want {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}
