package versions

import (
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// next is a log version above the floor.
const next = fsm.MinVersion + 1

// testGate returns the [Gate] of a node that supports the version next, and has not adopted it.
func testGate(t *testing.T) (*Gate, *parttest.Node) {
	n := parttest.New(t, nil)
	return New(Config{
		Supported: next, Floor: fsm.MinVersion, Raft: n.Raft, Identity: n.Identity, Mesh: n.Mesh, Tasks: n.Life.Tasks(), Log: n.Log,
		Applied: func() fsm.Version { return fsm.MinVersion },
	}), n
}

func TestACommandWaitsForEveryMembersVersion(t *testing.T) {
	const b member.ID = "b/2"
	g, n := testGate(t)
	n.StartRaft(t, b)
	put := &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Since: next}
	if err := g.Check(put); !errors.As(err, new(propose.VersionUndecided)) {
		t.Errorf("before the member has reported its version: %v", err)
	}
	n.Mesh.SetView(b, mesh.View{Status: mesh.Status{Knows: fsm.MinVersion}})
	if err := g.Check(put); !errors.As(err, new(*fsm.BehindError)) || errors.As(err, new(propose.VersionUndecided)) {
		t.Errorf("after it has reported an earlier version: %v", err)
	}
	g.Follow(&mesh.Status{Adopted: next})
	if err := g.Check(put); err != nil {
		t.Errorf("after the adoption: %v", err)
	}
}

func TestOnlyAMemberRaisesTheRecordedVersion(t *testing.T) {
	g, n := testGate(t)
	n.StartRaft(t, "b/2")
	for _, from := range []member.ID{"x/9", "b/2"} {
		accepted := g.AcceptsPreamble(peer.Preamble{Kind: peer.KindRaft, From: from, Version: uint8(next)})
		if raised := g.LogVersion() == next; !accepted || raised != n.Raft.IsPeer(from) {
			t.Errorf("%s is accepted: %v, and the recorded version is %d", from, accepted, g.LogVersion())
		}
	}
}
