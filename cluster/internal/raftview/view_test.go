package raftview_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

const b, c member.ID = "b/2", "c/3"

func TestMembersAreKnownOnceRaftRuns(t *testing.T) {
	n := parttest.New(t, nil)
	v := n.Raft
	if v.Members() != nil || v.LeaderID() != "" || v.Term() != 0 || v.IsLeader() || v.HasLeft(b) {
		t.Error("the view knows something before Raft has started")
	}
	n.StartRaft(t, b)
	if !slices.Equal(v.Members(), []member.ID{parttest.Self, b}) || !slices.Equal(v.PeerVoters(), []member.ID{b}) {
		t.Errorf("the members are %v, and the other voters %v", v.Members(), v.PeerVoters())
	}
	v.Commit(&raftview.Configuration{Index: 1})
	if v.HasLeft(b) || !v.HasLeft(c) {
		t.Error("a node has left only if it is in neither the committed nor the latest configuration")
	}
}

func TestOnlyTheCurrentLeadershipCanEnd(t *testing.T) {
	n := parttest.New(t, nil)
	n.StartRaft(t, b)
	v := n.Raft
	old, current := &raftview.Leadership{Term: v.Term() - 1}, &raftview.Leadership{Term: v.Term()}
	if v.BeginLeadership(old); !v.Serving() || v.CurrentLeadership() != nil {
		t.Error("a leadership of an earlier term counts as current")
	}
	if v.BeginLeadership(current); v.EndLeadership(old) || v.CurrentLeadership() != current {
		t.Error("the end of an old leadership ended the current one")
	}
	if !v.EndLeadership(current) || v.Serving() {
		t.Error("the node still serves")
	}
}

func TestARemovedNodeHaltsUnlessItIsStillJoining(t *testing.T) {
	n := parttest.New(t, nil)
	for _, joining := range []bool{true, false} {
		if err := n.Identity.Update(func(id *storage.Identity) { id.Joining = joining }); err != nil {
			t.Fatal(err)
		}
		if n.Identity.OnRemoved(b); (n.Identity.Retired() == nil) != joining {
			t.Fatalf("with joining set to %v, the node has retired with %v", joining, n.Identity.Retired())
		}
	}
	if err := <-n.Life.Failed(); !errors.Is(err, storage.ErrRemoved) || !n.Identity.Current().Removed {
		t.Errorf("the node halted with %v, and saved %+v", err, n.Identity.Current())
	}
}
