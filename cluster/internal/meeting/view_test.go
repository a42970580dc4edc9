package meeting

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// These tests cover what the search leaves out: namesakes on other machines, join addresses and texts.

func viewOfA(peers ...discovery.Peer) View {
	voters := []member.ID{member.IDOf("a", "1"), member.IDOf("b", "1"), member.IDOf("c", "1")}
	return View{Self: discovery.Peer{NodeID: "a", ClusterID: "old"}, Peers: peers, Members: voters, Voters: voters}
}

func successor(name string) discovery.Peer {
	return discovery.Peer{NodeID: name, InstanceID: "2", ClusterID: "new", Replaces: "older old"}
}

func TestWhichNamesCountTowardARetirement(t *testing.T) {
	leading, joining := viewOfA(successor("b"), successor("c")), viewOfA(successor("b"), successor("c"))
	leading.HasLeader, joining.Voters = true, nil
	beside := func(cluster string, empty discovery.Peer) View {
		v := viewOfA(successor("b"), empty)
		v.ServedBeside = cluster
		return v
	}
	for name, c := range map[string]struct {
		View
		retires bool
	}{
		"both others have moved":           {viewOfA(successor("b"), successor("c")), true},
		"one has moved, and one is empty":  {viewOfA(successor("b"), discovery.Peer{NodeID: "c"}), true},
		"one is empty after a split":       {beside("new", discovery.Peer{NodeID: "c"}), false},
		"one is reset after a split":       {beside("new", discovery.Peer{NodeID: "c", Reset: true}), true},
		"the split was with another":       {beside("third", discovery.Peer{NodeID: "c"}), true},
		"both are empty":                   {viewOfA(discovery.Peer{NodeID: "b"}, discovery.Peer{NodeID: "c"}), false},
		"one also answers from here":       {viewOfA(successor("b"), successor("c"), discovery.Peer{NodeID: "c", ClusterID: "old"}), false},
		"one is this node's namesake":      {viewOfA(successor("a"), successor("b")), false},
		"the new cluster has other names":  {viewOfA(successor("x"), successor("y")), false},
		"one is in an unrelated cluster":   {viewOfA(successor("b"), discovery.Peer{NodeID: "c", ClusterID: "third"}), false},
		"the node has a leader":            {leading, false},
		"the node has yet to learn voters": {joining, false},
	} {
		if by := c.Successor(); (by != "") != c.retires {
			t.Errorf("%s: the successor is %q", name, by)
		}
	}
}

func TestWhatTiesTwoClusters(t *testing.T) {
	stranger := discovery.Peer{NodeID: "x", ClusterID: "new"}
	for name, c := range map[string]struct {
		peers []discovery.Peer
		split bool
	}{
		"nothing":             {[]discovery.Peer{stranger}, false},
		"a join address":      {[]discovery.Peer{{NodeID: "x", ClusterID: "new", Seed: true}}, true},
		"a member's name":     {[]discovery.Peer{{NodeID: "b", ClusterID: "new"}}, true},
		"a succession":        {[]discovery.Peer{successor("x")}, true},
		"the other's finding": {[]discovery.Peer{{NodeID: "x", ClusterID: "new", Rival: "old"}}, true},
		"a member's finding":  {[]discovery.Peer{stranger, {NodeID: "b", ClusterID: "old", Rival: "new"}}, true},
	} {
		if text := viewOfA(c.peers...).SplitBrain(); (text != "") != c.split {
			t.Errorf("%s: the warning is %q", name, text)
		}
	}
}

func TestASplitGivesEachSidesLastWrite(t *testing.T) {
	at := func(hour int) int64 { return time.Date(2030, 1, 2, hour, 0, 0, 0, time.UTC).UnixMilli() }
	v := viewOfA(
		discovery.Peer{NodeID: "b", ClusterID: "old", LastWriteMs: at(9)},
		discovery.Peer{NodeID: "x", ClusterID: "new", Seed: true, LastWriteMs: at(11)},
		discovery.Peer{NodeID: "y", ClusterID: "new", LastWriteMs: at(10)},
		discovery.Peer{NodeID: "c", ClusterID: "third", Phase: discovery.Waiting},
	)
	v.Self.LastWriteMs = at(8)
	for _, want := range []string{
		"the cluster old (last write 2030-01-02T09:00:00Z)",
		"x, y of the cluster new (last write 2030-01-02T11:00:00Z)",
		"c of the cluster third (restored or recovered data that waits, last write unknown)",
		storage.SaveFirst,
	} {
		if text := v.SplitBrain(); !strings.Contains(text, want) {
			t.Errorf("the warning lacks %q: %s", want, text)
		}
	}
}
