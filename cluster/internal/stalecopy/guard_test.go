package stalecopy

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// TestEnumeration simulates a cluster under many combinations of conditions. The tests in this file cover
// the cases that it leaves out: nodes that have restarted many times, outdated
// configurations, and a node that returns after its peers have accepted a process that runs on a copy of
// its data directory.

const b, c member.ID = "b/1", "c/1"

var (
	epoch = time.Unix(0, 0)
	three = Configuration{Members: []member.ID{b, c}, Voters: []member.ID{b, c}}
)

func nobody(string) (Report, bool) { return Report{}, false }

func remembering(restarted bool) *Guard {
	return New(map[member.ID]Record{b: {Start: 5, Applied: 20, Address: "b"}}, restarted, grace, epoch)
}

func processOfB(standing Standing, base uint64, starts ...int64) Report {
	r := Report{Member: b, Starts: starts, Standing: standing, Base: base, Last: base}
	if len(starts) > 0 {
		r.Start = r.latestStart()
	}
	return r
}

func TestVerdicts(t *testing.T) {
	original := func(string) (Report, bool) { return processOfB(Established, 20, 5), true }
	outgrown := processOfB(Established, 10, 5, 9)
	outgrown.Last = 99
	onFullDisk := func(last uint64) Report { // Its disk is full, so this process could not record its start number in its data directory.
		r := processOfB(Provisional, 10, 5)
		r.Start, r.Last = 9, last
		return r
	}
	for _, tt := range []struct {
		name  string
		r     Report
		probe Probe
		want  Verdict
	}{
		{"a restart", processOfB(Provisional, 20, 5, 9), nobody, Accept},
		{"a short log", processOfB(Provisional, 19, 5, 9), nobody, Stale},
		{"a missed start", processOfB(Provisional, 20, 4, 9), nobody, Stale},
		{"an original that was superseded", processOfB(Established, 20, 4), nobody, Stale},
		{"a reinstated directory", processOfB(Provisional, 20, 8, 9), nobody, Accept},
		{"a reinstated directory with a short log", processOfB(Provisional, 19, 8, 9), nobody, Stale},
		{"a copy that wrote more than it lacks", outgrown, nobody, Stale},
		{"a process that started on a full disk and has run since", onFullDisk(20), nobody, Accept},
		{"a stale copy on a full disk", onFullDisk(10), nobody, Stale},
		{"a clone of a running node", processOfB(Provisional, 20, 5, 9), original, Duplicate},
	} {
		g := remembering(false)
		if got := g.Request(tt.r, "elsewhere", tt.probe); got != tt.want {
			t.Errorf("%s: verdict %d, want %d", tt.name, got, tt.want)
		}
		if got := g.MayUseRaft(b, 9, three, epoch); got != (tt.want == Accept) {
			t.Errorf("%s: may use Raft: %t", tt.name, got)
		}
		if record, _ := g.Record(b); record != (Record{Start: 5, Applied: 20, Address: "b"}) {
			t.Errorf("%s: the record changed to %+v", tt.name, record)
		}
	}
}

func TestCopyThatCaughtUpIsAcceptedAfterItWasTold(t *testing.T) {
	g, r := remembering(true), processOfB(Established, 10, 5, 9)
	r.Last, r.HasLeader = 30, true
	verdict := func(r Report, reply Verdict) Verdict {
		v, retire := g.Response(r, "b", reply, epoch, nobody)
		if retire {
			t.Error("a stale copy retired the node")
		}
		return v
	}
	if verdict(r, Accept) != Stale || g.Request(r, "b", nobody) != Stale {
		t.Error("it was accepted before it was told")
	}
	leaderless, behind := r, r
	leaderless.HasLeader, behind.Last = false, 19
	if verdict(leaderless, Accept) != Stale || verdict(behind, Accept) != Stale || verdict(r, Duplicate) != Stale {
		t.Error("it was accepted without a leader, without the entries, or while it rejects this node")
	}
	if verdict(r, Accept) != Accept {
		t.Error("it is still rejected")
	}
}

func TestEstablishedNodeIgnoresObjections(t *testing.T) {
	g := remembering(true)
	g.Establish()
	if v, retire := g.Response(processOfB(Established, 20, 5), "b", Duplicate, epoch, nobody); v != Accept || retire {
		t.Errorf("an objection from the accepted process: verdict %d, retire %t", v, retire)
	}
	if v, retire := g.Response(processOfB(Established, 20, 5, 9), "copy", Duplicate, epoch, nobody); v != Wait || retire {
		t.Errorf("an objection from another set of copies: verdict %d, retire %t", v, retire)
	}
}

func TestGracePeriod(t *testing.T) {
	const newcomer member.ID = "d/1"
	g := remembering(true)
	if g.MayUseRaft(newcomer, 1, three, epoch) || !g.MayUseRaft(newcomer, 1, three, epoch.Add(grace)) {
		t.Error("a node outside the configuration must be admitted when the grace period ends, and not before")
	}
	late := epoch.Add(time.Hour)
	if g.MayUseRaft(b, 5, three, late) {
		t.Error("the node vouched for itself")
	}
	g.Response(processOfB(Established, 20, 5), "b", Accept, late, nobody)
	if g.MayUseRaft(b, 5, three, late) || !g.MayUseRaft(b, 5, three, late.Add(grace)) {
		t.Error("the grace period must count from the latest acceptance")
	}
	g.Response(Report{Member: c, Start: 1, Starts: []int64{1}}, "c", Wait, late, nobody)
	if g.MayUseRaft(b, 5, three, late.Add(grace)) {
		t.Error("an undecided voter was not waited for")
	}
	g.Unreachable(c)
	if !g.MayUseRaft(b, 5, three, late.Add(grace)) {
		t.Error("an unreachable voter is waited for forever")
	}
}

func TestCrashLoopDoesNotExtendTheGracePeriod(t *testing.T) {
	const looping, down member.ID = "d/1", "e/1"
	five := Configuration{Members: []member.ID{b, c, looping, down}, Voters: []member.ID{b, c, looping, down}}
	g, now := remembering(true), epoch
	g.Response(processOfB(Provisional, 20, 5, 9), "b", Accept, now, nobody)
	g.Response(Report{Member: c, Start: 1, Starts: []int64{1}}, "c", Accept, now, nobody)
	for start := range int64(10) {
		now = now.Add(grace / 2)
		g.Response(Report{Member: looping, Start: start + 1, Starts: []int64{start + 1}, Standing: Provisional}, "d", Accept, now, nobody)
	}
	if !g.MayUseRaft(b, 9, five, now) {
		t.Error("three healthy voters of five cannot elect a leader")
	}
}

// While the guard is still checking a peer's connection, the guard's own node may dial the peer. The guard
// must keep the dialed address, because the peer may have given none, or a wrong one.
func TestCallKeepsTheAddressThatWasDialedMeanwhile(t *testing.T) {
	for _, given := range []string{"", "unverified"} {
		g, restarted := remembering(false), processOfB(Provisional, 20, 5, 9)
		dialDuringProbe := func(string) (Report, bool) {
			g.Response(restarted, "dialed", Accept, epoch, nobody)
			return restarted, true
		}
		if got := g.Request(restarted, given, dialDuringProbe); got != Accept {
			t.Fatalf("verdict %d, want acceptance", got)
		}
		if _, address, _ := g.Accepted(b); address != "dialed" {
			t.Errorf("after a call from %q, Raft would dial %q", given, address)
		}
	}
}
