package membership

import (
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestARehearsedRestoreIsNoSuccessor(t *testing.T) {
	old := func(name string) discovery.Peer {
		return discovery.Peer{NodeID: name, InstanceID: "1", ClusterID: "old"}
	}
	restored := func(name string, seed bool) discovery.Peer {
		return discovery.Peer{NodeID: name, InstanceID: "2", ClusterID: "new", Replaces: "old", Seed: seed}
	}
	members := []member.ID{member.IDOf("a", "1"), member.IDOf("b", "1"), member.IDOf("c", "1")}
	for name, c := range map[string]struct {
		peers    []discovery.Peer
		replaced bool
	}{
		"in a member's place":         {[]discovery.Peer{old("b"), restored("c", false)}, true},
		"at a join address":           {[]discovery.Peer{old("b"), restored("b", true)}, true},
		"beside a member":             {[]discovery.Peer{old("b"), restored("b", false)}, false},
		"beside this node, c is down": {[]discovery.Peer{restored("c", false), restored("a", false)}, false},
		"under another name":          {[]discovery.Peer{restored("d", false)}, false},
	} {
		if by := Successor(old("a"), members, c.peers); (by != "") != c.replaced {
			t.Errorf("%s: the successor is %q", name, by)
		}
	}
}
