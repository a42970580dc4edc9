package versions

import (
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// TestUninformedFollowerKeepsTraces covers a joining node that has received neither the log nor the
// leader's status, and so cannot tell whether the cluster supports trace contexts. The node must make the
// caller retry the command, instead of dropping the command's trace context.
func TestUninformedFollowerKeepsTraces(t *testing.T) {
	g, n := testGate(t)
	traced := fsm.ParseTraceContext("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	send := fsm.Command{Op: fsm.OpSend, Trace: traced}
	if err := g.dropUnsupportedTrace(&send); err != fsm.ErrNoLeader || send.Trace != traced {
		t.Errorf("before the leader's status: %v, trace context %v", err, send.Trace)
	}
	n.Raft.BeginLeadership(new(raftview.Leadership))
	if err := g.dropUnsupportedTrace(&send); err != nil || send.Trace != (fsm.TraceContext{}) {
		t.Errorf("at the leader of an older cluster: %v, trace context %v", err, send.Trace)
	}
}

// testGate returns the [Gate] of a node whose state is still at the base log version.
func testGate(t *testing.T) (*Gate, *parttest.Node) {
	n := parttest.New(t, nil)
	return New(Config{
		Supported: fsm.LastVersion, Raft: n.Raft, Identity: n.Identity, Mesh: n.Mesh, Tasks: n.Life.Tasks(), Log: n.Log,
		Applied: func() fsm.Version { return 0 },
	}), n
}

func TestACommandWaitsForEveryMembersVersion(t *testing.T) {
	const b member.ID = "b/2"
	g, n := testGate(t)
	n.StartRaft(t, b)
	create := &fsm.Command{Op: fsm.OpCreateSpool}
	if err := g.Check(create); !errors.As(err, new(propose.VersionUndecided)) {
		t.Errorf("before the member has reported its version: %v", err)
	}
	n.Mesh.SetView(b, mesh.View{})
	if err := g.Check(create); !errors.As(err, new(*fsm.BehindError)) || errors.As(err, new(propose.VersionUndecided)) {
		t.Errorf("after it has reported the first version: %v", err)
	}
	n.Mesh.SetView(b, mesh.View{Status: mesh.Status{Knows: fsm.LastVersion}})
	if err := g.Check(create); err != nil {
		t.Errorf("after its upgrade: %v", err)
	}
}

func TestOnlyAMemberRaisesTheRecordedVersion(t *testing.T) {
	g, n := testGate(t)
	n.StartRaft(t, "b/2")
	for _, from := range []member.ID{"x/9", "b/2"} {
		accepted := g.AcceptsPreamble(peer.Preamble{Kind: peer.KindRaft, From: from, Version: uint8(fsm.LastVersion)})
		if raised := g.LogVersion() == fsm.LastVersion; !accepted || raised != n.Raft.IsPeer(from) {
			t.Errorf("%s is accepted: %v, and the recorded version is %d", from, accepted, g.LogVersion())
		}
	}
}

func TestALeaderThatReplaysItsLogCannotRuleOutTraces(t *testing.T) {
	for name, c := range map[string]struct {
		status mesh.Status
		want   bool
	}{
		"an earlier release": {mesh.Status{}, true},
		"just restarted":     {mesh.Status{Noted: fsm.LastVersion}, false},
		"replaying":          {mesh.Status{Noted: fsm.LastVersion, Applied: 1, Commit: 900}, false},
		"about to adopt":     {mesh.Status{Noted: fsm.LastVersion, Applied: 900, Commit: 900}, true},
	} {
		if got := isConclusive(&mesh.View{Status: c.status}); got != c.want {
			t.Errorf("%s: the status is conclusive: %v, want %v", name, got, c.want)
		}
	}
}
