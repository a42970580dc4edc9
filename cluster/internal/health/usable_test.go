package health

import (
	"math/bits"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// hasLinkedQuorum reports whether some of the voters in a bit set are a quorum in which no link is broken.
func hasLinkedQuorum(n int, among uint, broken map[[2]int]bool) bool {
	for set := range uint(1) << n {
		linked := set&^among == 0 && 2*bits.OnesCount(set) > n
		for link := range broken {
			linked = linked && (set>>link[0]&1 == 0 || set>>link[1]&1 == 0)
		}
		if linked {
			return true
		}
	}
	return false
}

func TestALeaderIsInTheWayOfAQuorumThatCannotUseIt(t *testing.T) {
	for n := 1; n <= 5; n++ {
		everyNetwork(n, func(vs Voters, broken map[[2]int]bool) {
			for storing := uint(0); storing < 1<<n; storing += 2 { // These are the followers whose disks work.
				followers := 0
				for i := 1; i < n; i++ {
					vs[i].Unfit = storing>>i&1 == 0
					if !vs[i].Unfit && !broken[[2]int{0, i}] {
						followers++
					}
				}
				usable, got := 2*(1+followers) > n, vs.InTheWay(vs[0].ID)
				if usable && got || !usable && hasLinkedQuorum(n, storing, broken) && !got {
					t.Fatalf("%+v: a quorum can use the leader: %v; it is in the way: %v", vs, usable, got)
				}
				if everyone := uint(1)<<n - 2; got && !hasLinkedQuorum(n, everyone, broken) {
					t.Fatalf("%+v: the leader is in the way, although the others cannot do without it", vs)
				}
			}
		})
	}
}

func TestOnlyTheLeaderCanServeOnOldConnections(t *testing.T) {
	for n := 1; n <= 5; n++ {
		everyNetwork(n, func(vs Voters, _ map[[2]int]bool) {
			withoutOldOnes := vs.InTheWay(vs[0].ID)
			for i := range vs {
				vs[i].StillLinked = vs[i].Unreached
			}
			if vs.InTheWay(vs[0].ID) {
				t.Fatalf("%+v: the leader is in the way, although all its old connections work", vs)
			}
			vs[0].Leads = false
			if got := vs.SitsOut(vs[0].ID); got != withoutOldOnes {
				t.Fatalf("%+v: the candidate sits out: %v", vs, got)
			}
		})
	}
}

func TestAVoterThatReachesNoQuorumStandsForElection(t *testing.T) {
	vs := withDisks(ms, ms, ms)
	vs[0].Leads = false
	vs[1].Reachable = false
	vs[2].Reachable = false
	if vs.SitsOut(vs[0].ID) {
		t.Error("the voter sits out, so a voter that returns finds no request for its vote")
	}
}

func TestAStalledLeaderStaysUnlessTheOthersCanDoBetter(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(a, b, c *Voter)
		resigns bool
	}{
		"the stall has ended":           {func(a, _, _ *Voter) { a.Stalled = 0 }, false},
		"a follower cannot write":       {func(_, _, c *Voter) { c.Obstacle = "quota" }, false},
		"a follower is unfit":           {func(_, _, c *Voter) { c.Unfit = true }, false},
		"a follower's disk slows down":  {func(_, _, c *Voter) { c.FsyncHigh = 4 * time.Second }, false},
		"a follower is dead":            {func(_, b, c *Voter) { c.Reachable, b.Unreached = false, []member.ID{c.ID} }, false},
		"only the leader has lost one":  {func(_, _, c *Voter) { c.Reachable = false }, true},
		"a snapshot is on its way":      {func(_, _, c *Voter) { c.Obstacle = "installing" }, false},
		"a snapshot does not arrive":    {func(a, _, c *Voter) { c.Obstacle, a.Unreached = "installing", []member.ID{c.ID} }, true},
		"old connections do not help":   {func(a, b, c *Voter) { a.Unreached = []member.ID{b.ID, c.ID}; a.StillLinked = a.Unreached }, true},
		"the others have given way":     {func(_, b, c *Voter) { b.Resting, c.Resting = true, true }, true},
		"the leader has given way":      {func(a, _, _ *Voter) { a.Resting = true }, true},
		"the stall follows leadership":  {func(a, b, _ *Voter) { a.Resting, b.Resting = true, true }, false},
		"such a stall lasts":            {func(a, b, _ *Voter) { a.Stalled, a.Resting, b.Resting = time.Minute, true, true }, true},
		"the links explain it":          {func(a, b, c *Voter) { a.Resting, b.Resting, a.Unreached = true, true, []member.ID{b.ID, c.ID} }, true},
		"they have not reported yet":    {func(_, b, c *Voter) { b.Report, c.Report = Report{}, Report{} }, true},
		"nobody applies the entry":      {func(a, _, _ *Voter) { a.Committed = 1 }, false},
		"only the followers applied it": {func(a, b, c *Voter) { a.Committed, b.Applied, c.Applied = 1, 1, 1 }, true},
	} {
		vs := withDisks(ms, ms, ms)
		vs[0].Stalled, vs[0].Last = 1, 1
		c.change(&vs[0], &vs[1], &vs[2])
		if got := vs.InTheWay(vs[0].ID); got != c.resigns {
			t.Errorf("%s: the leader resigns: %v", name, got)
		}
	}
}

func TestAClusterIsHealthyOnlyIfLargeSendsGetThrough(t *testing.T) {
	for _, lossy := range []bool{false, true} {
		vs := withDisks(ms, ms, ms) // No voter can open a working connection to any other, so no other leader would help.
		for i := range vs {
			vs[i].Unreached = []member.ID{vs[(i+1)%3].ID, vs[(i+2)%3].ID}
			if lossy {
				vs[i].Lossy = vs[i].Unreached
			}
		}
		if v := vs.Judge(true); v.Healthy == lossy || vs.LosesSends() != lossy || vs.InTheWay(vs[0].ID) {
			t.Errorf("large packets are lost: %v; the verdict is %+v", lossy, v)
		}
	}
}
