package meeting

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/warning"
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
	restored := successor("b")
	restored.Reset = true
	beside := func(cluster string, c discovery.Peer) View {
		v := viewOfA(restored, c)
		v.ServedBeside = cluster
		return v
	}
	resetAndMoved := successor("c")
	resetAndMoved.Reset = true
	resetNewcomer, atAJoinAddress := successor("x"), successor("x")
	resetNewcomer.Reset, atAJoinAddress.Seed = true, true
	ours := discovery.Peer{NodeID: "c", ClusterID: "old"}
	const stays, waits, retires = "stays", "waits", "retires"
	for name, c := range map[string]struct {
		View
		want string
	}{
		"both others have moved":            {viewOfA(successor("b"), successor("c")), retires},
		"one has moved, and one is empty":   {viewOfA(successor("b"), discovery.Peer{NodeID: "c"}), waits},
		"one has moved, and one is silent":  {viewOfA(successor("b")), waits},
		"a newcomer has taken its place":    {viewOfA(successor("b"), successor("x")), retires},
		"the other voter answers after all": {viewOfA(successor("b"), successor("x"), ours), stays},
		"a newcomer joins after a split":    {beside("new", resetNewcomer), waits},
		"one is empty after a split":        {beside("new", discovery.Peer{NodeID: "c"}), waits},
		"that one has moved":                {beside("new", successor("c")), waits},
		"one is reset after a split":        {beside("new", discovery.Peer{NodeID: "c", Reset: true}), waits},
		"the reset one has moved":           {beside("new", resetAndMoved), retires},
		"the split was with another":        {beside("third", successor("c")), retires},
		"both are empty":                    {viewOfA(discovery.Peer{NodeID: "b"}, discovery.Peer{NodeID: "c"}), stays},
		"one also answers from here":        {viewOfA(successor("b"), successor("c"), ours), stays},
		"one is this node's namesake":       {viewOfA(successor("a"), successor("b")), waits},
		"the new cluster has other names":   {viewOfA(atAJoinAddress, successor("y")), retires},
		"it has other addresses too":        {viewOfA(successor("x"), successor("y")), waits},
		"gossip shows a lone node twice":    {viewOfA(atAJoinAddress, atAJoinAddress), waits},
		"one is in an unrelated cluster":    {viewOfA(successor("b"), discovery.Peer{NodeID: "c", ClusterID: "third"}), waits},
		"the node has a leader":             {leading, stays},
		"the node has yet to learn voters":  {joining, waits},
	} {
		got := stays
		if c.Successor() != "" {
			got = retires
		} else if c.IsLeftOver() {
			got = waits
		}
		if got != c.want {
			t.Errorf("%s: the node %s", name, got)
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
		"a node that waits":   {[]discovery.Peer{{NodeID: "b", ClusterID: "new", Phase: discovery.Waiting}}, false},
		"a succession":        {[]discovery.Peer{successor("x")}, true},
		"the other's finding": {[]discovery.Peer{{NodeID: "x", ClusterID: "new", Rival: "old"}}, true},
		"a member's finding":  {[]discovery.Peer{stranger, {NodeID: "b", ClusterID: "old", Rival: "new"}}, true},
	} {
		if v := viewOfA(c.peers...); v.IsSplit() != c.split {
			t.Errorf("%s: the warnings are %q", name, v.Warnings())
		}
	}
}

func TestASplitGivesEachSidesLastWrite(t *testing.T) {
	at := func(hour int) int64 { return time.Date(2030, 1, 2, hour, 0, 0, 0, time.UTC).UnixMilli() }
	v := viewOfA(
		discovery.Peer{NodeID: "b", ClusterID: "old", LastWriteMs: at(9)},
		discovery.Peer{NodeID: "x", ClusterID: "new", Seed: true, LastWriteMs: at(11), Messages: "0"},
		discovery.Peer{NodeID: "y", ClusterID: "new", LastWriteMs: at(10)},
		discovery.Peer{NodeID: "c", ClusterID: "third", Phase: discovery.Waiting},
	)
	v.Self.LastWriteMs, v.Self.Messages = at(8), "42"
	for _, want := range []string{
		"the cluster old (last write 2030-01-02T09:00:00Z) with 42 messages",
		"x, y of the cluster new (last write 2030-01-02T11:00:00Z) with 0 messages",
		"c of the cluster third (last write unknown)",
		storage.SaveFirst,
	} {
		if w := v.Warnings(); w.WarningKinds[0] != warning.SplitBrain || !strings.Contains(w.Warnings[0], want) {
			t.Errorf("want a split brain with %q, got %q", want, w)
		}
	}
}
