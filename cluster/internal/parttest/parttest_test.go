package parttest

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestANodeWithoutPeersElectsItself(t *testing.T) {
	n := New(t, nil)
	n.StartRaft(t)
	await.Until(t, "the node is the leader", func() bool { return n.Raft.Instance().State() == raft.Leader })
}

func TestPeersAreVoters(t *testing.T) {
	peers := []member.ID{"b/0000000000000002", "c/0000000000000003"}
	n := New(t, nil)
	n.StartRaft(t, peers...)
	if got := n.Raft.PeerVoters(); !slices.Equal(got, peers) {
		t.Errorf("the other voters are %v, want %v", got, peers)
	}
}
