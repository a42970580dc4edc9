package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/await"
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

// TestAStuckFollowerIsKnownAtOnce covers two observers without samples of their own: a leader that
// has just started, and one of an earlier release.
func TestAStuckFollowerIsKnownAtOnce(t *testing.T) {
	t.Parallel()
	log := new(refusingLog)
	c := newCluster(t, 3, func(name string, cfg *Config) {
		if cfg.tuning.version = reportsProgress - 1; name == "c" {
			cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
				log.LogStore = s
				return log
			}
		}
	})
	lead(t, c, "a")
	c.settled()
	log.full.Store(true)
	makeQueue(t, c.nodes["a"], "q")
	c.stop("a")
	c.stop("b")
	c.start("a")
	c.start("b")
	leader := c.leader("c")
	follower := c.others("c", name(leader))[0]
	await.Until(t, "both have applied the log and heard from c", func() bool {
		_, leaderKnows := leader.mesh.view(c.nodes["c"].self)
		_, followerKnows := follower.mesh.view(c.nodes["c"].self)
		return leaderKnows && followerKnows && follower.Ready() == nil
	})
	for _, n := range []*Node{leader, follower} {
		if due, applied := n.dueIndex(time.Time{}), c.nodes["c"].replica.index.Load(); due <= applied {
			t.Errorf("without samples, entry %d is due at %s, which c has applied", due, name(n))
		}
	}
	await.Until(t, "the follower completes an old leader's overview", func() bool {
		o := leader.ownView()
		for i := range o.Members {
			o.Members[i].Behind, o.Members[i].BehindDetail = "", ""
		}
		o.countVoters(true)
		follower.addProgress(t.Context(), &o)
		return o.Well == 2 && o.MayFail == 0 && o.Members[2].BehindDetail == "it cannot write to its log: "+syscall.ENOSPC.Error()
	})
}
