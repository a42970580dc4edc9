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

func TestAStuckLeaderGivesWayToAVoterThatCanWin(t *testing.T) {
	for n := 1; n <= 5; n++ {
		everyNetwork(n, func(vs Voters, broken map[[2]int]bool) {
			vs[0].Stalled, vs[0].Last = stallGrace, 2
			for logs := range uint64(1) << (n - 1) {
				for i := 1; i < n; i++ {
					vs[i].Last = logs >> (i - 1) & 1
				}
				var winners []member.ID
				for c := 1; c < n; c++ {
					votes := 0
					for i := range n {
						if !broken[[2]int{c, i}] && vs[i].Last <= vs[c].Last {
							votes++
						}
					}
					if 2*votes > n {
						winners = append(winners, vs[c].ID)
					}
				}
				if to := vs.Unstuck(); !slices.Equal(to, winners) {
					t.Fatalf("%+v: the candidates are %q, but %v can win", vs, to, winners)
				}
			}
		})
	}
}

func TestAStuckLeaderStaysUnlessTheOthersCanDoBetter(t *testing.T) {
	for name, c := range map[string]struct {
		change func(a, b, c *Voter)
		want   string
	}{
		"the stall is brief":            {func(a, _, _ *Voter) { a.Stalled-- }, ""},
		"a follower cannot write":       {func(_, _, c *Voter) { c.Obstacle = "quota" }, ""},
		"a follower is unfit":           {func(_, _, c *Voter) { c.Unfit = true }, ""},
		"a follower's disk slows down":  {func(_, _, c *Voter) { c.FsyncHigh = 4 * time.Second }, ""},
		"a follower is dead":            {func(_, b, c *Voter) { c.Reachable, b.Unreached = false, []member.ID{c.ID} }, ""},
		"only the leader has lost one":  {func(_, _, c *Voter) { c.Reachable = false }, "b"},
		"one has just given way":        {func(_, b, _ *Voter) { b.Resting = true }, "c"},
		"the stall lasts":               {func(a, b, c *Voter) { a.Stalled, b.Resting, c.Resting = time.Minute, true, true }, "b"},
		"they run an earlier release":   {func(_, b, c *Voter) { b.Report, c.Report = Report{}, Report{} }, "b"},
		"nobody applies the entry":      {func(a, _, _ *Voter) { a.Committed = 1 }, ""},
		"only the followers applied it": {func(a, b, c *Voter) { a.Committed, b.Applied, c.Applied = 1, 1, 1 }, "b"},
	} {
		vs := withDisks(ms, ms, ms)
		vs[0].Stalled, vs[0].Last = stallGrace, 1
		var got member.ID
		if c.change(&vs[0], &vs[1], &vs[2]); vs[0].Stuck() {
			got = cmp.Or(vs.Unstuck()...)
		}
		if got.Node() != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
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

// Earlier releases report neither their work nor their round trips within the limit.
func TestALeaderComparesOnlyWhatTheOthersReport(t *testing.T) {
	for name, c := range map[string]struct {
		fsync     time.Duration // of every voter
		leader    WriteTime
		followers WriteTime // zero for an earlier release
		moves     bool
	}{
		"loaded among earlier releases":         {ms, WriteTime{80 * ms, ms}, WriteTime{}, false},
		"at the limit among earlier releases":   {ms, WriteTime{ms, 370 * ms}, WriteTime{}, false},
		"over the limit among earlier releases": {ms, WriteTime{ms, 380 * ms}, WriteTime{}, true},
		"all are loaded":                        {ms, WriteTime{80 * ms, ms}, WriteTime{60 * ms, ms}, false},
		"only the leader applies slowly":        {ms, WriteTime{80 * ms, ms}, WriteTime{ms, ms}, true},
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
