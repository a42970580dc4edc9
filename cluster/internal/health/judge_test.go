package health

import (
	"fmt"
	"math/bits"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

const ms = time.Millisecond

// withDisks returns healthy voters named a, b and so on, of which a leads. A time of 0 stands for a disk that is not measured yet.
func withDisks(fsyncs ...time.Duration) (vs Voters) {
	for i, d := range fsyncs {
		vs = append(vs, Voter{Report: Report{FsyncLow: d, FsyncHigh: d, RoundTrip: ms}, ID: member.IDOf(string(rune('a'+i)), "0"), Leads: i == 0, Reachable: true, Well: true})
	}
	return vs
}

// everyNetwork calls f for every set of broken links between n voters. Only one end reports each link.
func everyNetwork(n int, f func(vs Voters, broken map[[2]int]bool)) {
	for links := range 1 << (n * (n - 1) / 2) {
		vs, broken := withDisks(slices.Repeat([]time.Duration{ms}, n)...), map[[2]int]bool{}
		for i := range n {
			for j := range i {
				if from, to := i, j; links&1 == 1 {
					if (i+j)%2 == 0 {
						from, to = j, i
					}
					vs[from].Unreached = append(vs[from].Unreached, vs[to].ID)
					broken[[2]int{i, j}], broken[[2]int{j, i}] = true, true
				}
				links >>= 1
			}
		}
		f(vs, broken)
	}
}

// alwaysElects reports whether the running voters, a bit set, elect a leader for every order of their logs.
// The voter with the longest log either wins, or votes for nobody else.
func alwaysElects(n int, running uint, broken map[[2]int]bool) bool {
	for longest := range n {
		votes := 0
		for i := range n {
			if running>>i&1 == 1 && !broken[[2]int{longest, i}] {
				votes++
			}
		}
		if running>>longest&1 == 1 && 2*votes <= n && !alwaysElects(n, running&^(1<<longest), broken) {
			return false
		}
	}
	return running != 0
}

func TestAVoterThatCannotStoreEntriesIsNoSpare(t *testing.T) {
	for last, want := range map[uint64]int{9: 0, 10: 1} {
		vs := withDisks(ms, ms, ms)
		vs[0].Last, vs[2].Last, vs[2].Obstacle = 10, last, "it cannot write to its log"
		if v := vs.Judge(true); !v.Healthy || v.MayFail != want {
			t.Errorf("with %d of 10 entries, the verdict is %+v, want that %d may fail", last, v, want)
		}
	}
}

func TestVotersThatMayFailCanReallyStop(t *testing.T) {
	for n := 1; n <= 5; n++ {
		everyNetwork(n, func(vs Voters, broken map[[2]int]bool) {
			for well := range uint(1) << n {
				for i := range vs {
					vs[i].Well = well>>i&1 == 1
				}
				got, spare := vs.Judge(true), bits.OnesCount(well)-n/2-1
				if got.Healthy != (spare >= 0 && !vs.InTheWay(vs[0].ID)) || len(got.Faults) != len(broken)/2 || len(broken) == 0 && got.MayFail != max(spare, 0) {
					t.Fatalf("%+v: %+v", vs, got)
				}
				for stopped := uint(1); stopped < 1<<n; stopped++ {
					if bits.OnesCount(stopped) <= got.MayFail && !alwaysElects(n, well&^stopped, broken) {
						t.Fatalf("%+v: %d may fail, but not the set %b", vs, got.MayFail, stopped)
					}
				}
			}
		})
	}
}

func TestVerdicts(t *testing.T) {
	changed := func(vs Voters, change func(Voters)) Voters { change(vs); return vs }
	for name, c := range map[string]struct {
		voters Voters
		want   string // whether the cluster is healthy, how many voters are well, how many may fail, and the faults
	}{
		"a harmless difference":  {withDisks(90*ms, ms, ms), "true 3 1"},
		"one slow disk":          {withDisks(ms, 300*ms, ms), "true 3 1 disk_slow:b"},
		"all disks at the limit": {withDisks(1050*ms, 1050*ms, 1050*ms), "true 3 1"},
		"two beyond the limit":   {withDisks(ms, 2000*ms, 2000*ms), "true 3 0 disk_slow:b disk_slow:c"},
		"unmeasured disks":       {withDisks(300*ms, 0, 0), "true 3 1"},
		"one link among five":    {changed(withDisks(ms, ms, ms, ms, ms), func(vs Voters) { vs[1].Unreached = []member.ID{vs[2].ID} }), "true 5 1 link_down:bc"},
		"a dead voter":           {changed(withDisks(ms, ms, ms), func(vs Voters) { vs[1].Unreached, vs[2] = []member.ID{vs[2].ID}, Voter{ID: vs[2].ID} }), "true 2 0"},
		"nothing is stored":      {changed(withDisks(ms, 0, 0), func(vs Voters) { vs[0].Stalled, vs[0].Last = 1, 1 }), "false 1 0 writes_stalled:a"},
		"nothing is applied":     {changed(withDisks(ms, ms, ms), func(vs Voters) { vs[0].Stalled = 1 }), "false 3 0 writes_stalled:a"},
		"a former leader":        {changed(withDisks(ms, ms, ms), func(vs Voters) { vs[1].Stalled = 1 }), "true 3 1"},
	} {
		v := c.voters.Judge(true)
		got := fmt.Sprint(v.Healthy, v.Well, v.MayFail)
		for _, f := range v.Faults {
			got += " " + f.Kind + ":" + f.Member.Node() + f.Peer.Node()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyProgressEndsAStandstill(t *testing.T) {
	var s Standstill
	for i, step := range []struct {
		at      Position
		waiting bool
		want    time.Duration
	}{
		{Position{1, 5, 5, 5}, false, 0},
		{Position{1, 5, 5, 5}, false, 0},
		{Position{1, 5, 5, 5}, true, 1},
		{Position{1, 0, 5, 5}, true, 2}, // The links break and return.
		{Position{1, 5, 5, 5}, true, 3},
		{Position{1, 9, 5, 5}, true, 0},
		{Position{1, 9, 6, 5}, true, 0},
		{Position{1, 9, 6, 6}, true, 0},
		{Position{3, 7, 6, 6}, true, 0},
		{Position{3, 8, 6, 6}, true, 0},
	} {
		if got := s.Observe(1, step.at, step.waiting); got != step.want {
			t.Errorf("step %d: got %d, want %d", i, got, step.want)
		}
	}
}
