package cluster

import (
	"testing"
	"time"
)

func TestAnEntryIsDueFiveSecondsAfterTheLeaderAppliedIt(t *testing.T) {
	var p progress
	for second := range int64(20) {
		p.record(time.Unix(second, 0), uint64(100+second))
		want := uint64(100 + second - 5)
		if second < 5 {
			want = 0
		}
		if got := p.due(time.Unix(second, 0)); got != want {
			t.Errorf("after %d seconds, entry %d is due, want %d", second, got, want)
		}
	}
	if got := p.due(time.Unix(60, 0)); got != 119 || len(p.samples) > 7 {
		t.Errorf("after a pause, entry %d is due, and %d samples are kept", got, len(p.samples))
	}
}

func TestAMemberThatIsBehindHasAReason(t *testing.T) {
	failed, stalled := obstacle{Reason: reasonSnapshotFailed}, obstacle{Reason: reasonDiskStalled}
	for name, c := range map[string]struct {
		status peerStatus
		want   string
	}{
		"it is up to date":                {peerStatus{Applied: 10, Commit: 12}, ""},
		"an error has not held it up yet": {peerStatus{Applied: 10, Obstacle: failed}, ""},
		"its disk hangs while idle":       {peerStatus{Applied: 10, Obstacle: stalled}, reasonDiskStalled},
		"it reports an error":             {peerStatus{Applied: 9, Obstacle: failed}, reasonSnapshotFailed},
		"it has the entry":                {peerStatus{Applied: 9, Commit: 10}, reasonApplying},
		"it lacks the entry":              {peerStatus{Applied: 9, Commit: 9}, reasonNotReceived},
	} {
		if got := judgeProgress(&c.status, 10); got.Reason != c.want {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}
