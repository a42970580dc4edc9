package membership

import (
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// The nodes a and b of the cluster "old" meet the node c, which was restored and has been serving.
func TestWhichClusterGivesWay(t *testing.T) {
	members := []member.ID{member.IDOf("a", "1"), member.IDOf("b", "1"), member.IDOf("c", "1")}
	for name, c := range map[string]struct {
		a, b, c         discovery.Phase
		replaces        string
		retires, yields bool
	}{
		"the old nodes start":                 {0, 0, discovery.Alone, "old", true, false},
		"they elect before gossip finds c":    {discovery.Elected, discovery.Elected, discovery.Alone, "old", true, false},
		"they have been serving":              {discovery.Serving, discovery.Serving, discovery.Alone, "old", false, true},
		"one of them restarts":                {0, discovery.Serving, discovery.Alone, "old", false, true},
		"one restarts, and others joined c":   {0, discovery.Serving, discovery.Serving, "old", false, false},
		"c replaces nothing, and they start":  {0, 0, discovery.Alone, "", false, false},
		"c replaces nothing, and they elect":  {discovery.Elected, 0, discovery.Alone, "", false, true},
		"a was restored too, and began first": {discovery.Alone, 0, discovery.Alone, "old", false, true},
	} {
		a := discovery.Peer{NodeID: "a", InstanceID: "1", ClusterID: "old", Seed: true, Started: 1, Phase: c.a}
		b := discovery.Peer{NodeID: "b", InstanceID: "1", ClusterID: "old", Seed: true, Started: 1, Phase: c.b}
		restored := discovery.Peer{NodeID: "c", InstanceID: "2", ClusterID: "new", Seed: true, Started: 2, Phase: c.c, Replaces: c.replaces}
		if by := Successor(a, members, []discovery.Peer{b, restored}); (by != "") != c.retires {
			t.Errorf("%s: the successor is %q", name, by)
		}
		if to := YieldsTo(restored, []discovery.Peer{a, b}); (len(to) > 0) != c.yields {
			t.Errorf("%s: c yields to %v", name, to)
		}
		if to := YieldsTo(a, []discovery.Peer{b, restored}); len(to) > 0 {
			t.Errorf("%s: a yields to %v", name, to)
		}
	}
}

func TestAStrangerCannotStopARestoredNode(t *testing.T) {
	self := discovery.Peer{NodeID: "a", ClusterID: "new", Phase: discovery.Alone}
	stranger := discovery.Peer{NodeID: "x", ClusterID: "other", Phase: discovery.Serving, Rival: "new"}
	if to := YieldsTo(self, []discovery.Peer{stranger}); len(to) > 0 {
		t.Errorf("it yields to %v", to)
	}
}

func TestAnEmptyNodeIgnoresWaitingData(t *testing.T) {
	self := discovery.Peer{NodeID: "a", InstanceID: "1", Expect: 2}
	waiting := discovery.Peer{NodeID: "b", ClusterID: "new", HasState: true, Seed: true, Phase: discovery.Waiting}
	if v := judge(self, []discovery.Peer{waiting, {NodeID: "c", Expect: 2}}); v.why == "" || v.join != "" {
		t.Errorf("beside another empty node: %+v", v)
	}
	if v := judge(self, []discovery.Peer{waiting, {NodeID: "c", ClusterID: "old", HasState: true, Seed: true}}); v.join != "old" {
		t.Errorf("beside a running cluster: %+v", v)
	}
}
