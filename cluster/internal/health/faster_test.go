package health

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// fasterDisk returns the first voter that the leader may give way to because of its disk, or "".
func fasterDisk(vs Voters) member.ID {
	return cmp.Or(vs.Faster(vs.leader().LeastWriteTime(0, 0, 0))...)
}

func TestLeadershipLeavesASlowDiskOnce(t *testing.T) {
	times := []time.Duration{0, ms, 50 * ms, 300 * ms, 1000 * ms, 3000 * ms}
	farFaster := map[time.Duration][]time.Duration{300 * ms: times[1:3], 1000 * ms: times[1:3], 3000 * ms: times[1:5]}
	for _, a := range times {
		for _, b := range times {
			for _, c := range times {
				vs := withDisks(a, b, c)
				to, want := fasterDisk(vs), slices.Contains(farFaster[a], b) && slices.Contains(farFaster[a], c)
				if (to != "") != want || want && vs[0].LeastWriteTime(0, 0, 0).Harmless() {
					t.Errorf("%v, %v, %v: the successor is %q", a, b, c, to)
				}
				for i := range vs {
					vs[i].Leads = vs[i].ID == to
				}
				if next := fasterDisk(vs); next != "" {
					t.Errorf("%v, %v, %v: leadership moves on from %q to %s", a, b, c, to, next)
				}
			}
		}
	}
}

func TestAttemptsToGiveWayBecomeRare(t *testing.T) {
	var a Backoff
	now := time.Unix(0, 0)
	for _, minutes := range []time.Duration{1, 2, 4, 8, 16, 32, 32} {
		if !a.Allows(now, 1) || a.Resting(now) {
			t.Fatalf("%+v still waits at %v", a, now)
		}
		if a = a.After(now, 1); a.Allows(now.Add(minutes*3*time.Second-1), 1) || !a.Resting(now.Add(minutes*time.Minute-1)) {
			t.Fatalf("%+v does not wait for long enough", a)
		}
		if !a.Allows(now, 2) {
			t.Fatalf("%+v waits although the attempt has succeeded", a)
		}
		now = now.Add(minutes * time.Minute)
	}
	if now = now.Add(time.Hour); a.After(now, 1).Resting(now.Add(time.Minute)) {
		t.Error("old attempts still count")
	}
}

func TestALeaderComparesOnlyWhatTheOthersReport(t *testing.T) {
	for name, c := range map[string]struct {
		fsync     time.Duration // of every voter
		leader    WriteTime
		followers WriteTime
		moves     bool
	}{
		"the followers do not reach each other": {ms, WriteTime{80 * ms, 600 * ms}, WriteTime{ms, 0}, false},
		"all are loaded":                        {ms, WriteTime{80 * ms, ms}, WriteTime{60 * ms, ms}, false},
		"only the leader applies slowly":        {ms, WriteTime{80 * ms, ms}, WriteTime{ms, ms}, true},
		"the round trips differ by jitter":      {ms, WriteTime{ms, 300 * ms}, WriteTime{ms, 220 * ms}, false},
		"only the leader is distant":            {ms, WriteTime{ms, 300 * ms}, WriteTime{ms, 150 * ms}, true},
		"over the limit with slow disks":        {300 * ms, WriteTime{300 * ms, 600 * ms}, WriteTime{300 * ms, ms}, true},
		"over the limit, but still faster":      {ms, WriteTime{ms, 600 * ms}, WriteTime{900 * ms, ms}, false},
	} {
		vs := withDisks(c.fsync, c.fsync, c.fsync)
		for i := 1; i < len(vs); i++ {
			vs[i].Work, vs[i].RoundTrip = c.followers.Local, c.followers.Network
		}
		if to := vs.Faster(c.leader); (len(to) > 0) != c.moves {
			t.Errorf("%s: the candidates are %q", name, to)
		}
	}
}
