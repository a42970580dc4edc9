package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// The test asks each node for the overview, first with all nodes running and then as they stop.
func TestOverview(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(name string, cfg *Config) { cfg.Version, cfg.API = "v-"+name, "[::]:80" })
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		leader := name(c.leader())
		for _, n := range c.others() {
			var o Overview
			await.Until(t, "all is well", func() bool { o = n.Overview(t.Context()); return o.Well == 3 && level(o) })
			if !o.Healthy || o.MayFail != 1 || o.Voters != 3 || o.Leader != leader || o.SeenBy != leader || o.ClusterID != n.ClusterID() || o.Term == 0 {
				t.Errorf("%s says %+v", name(n), o)
			}
			for i, m := range o.Members {
				want := RoleVoter
				if m.Name == leader {
					want = RoleLeader
				}
				if m.Name != c.names[i] || m.Instance != c.nodes[m.Name].self.Instance() || m.Role != want || !m.Reachable || m.LastContactMs < 0 ||
					m.Version != "v-"+m.Name || m.PeerAddress != c.addressOf(m.Name) || m.APIAddress != "127.0.0.1:80" ||
					m.AppliedIndex == 0 || m.CommitIndex < m.AppliedIndex || len(m.StateHash) != 16 || m.Diverged {
					t.Errorf("%s says %+v", name(n), m)
				}
			}
		}

		dead := c.otherNames(leader)[0]
		c.stop(dead)
		left := c.nodes[c.otherNames(leader)[1]]
		var o Overview
		await.Until(t, "one is missed", func() bool { o = left.Overview(t.Context()); return o.Well == 2 })
		if !o.Healthy || o.MayFail != 0 || o.Voters != 3 || len(o.Members) != 3 {
			t.Errorf("with one dead: %+v", o)
		}
		for _, m := range o.Members {
			if m.Reachable != (m.Name != dead) || (m.Name == dead && m.LastContactMs < 0) {
				t.Errorf("with one dead: %+v", m)
			}
		}

		c.stop(leader)
		await.Until(t, "no majority is left", func() bool { o = left.Overview(t.Context()); return !o.Healthy && o.Leader == "" })
		if o.Voters != 3 || o.Well != 1 || o.MayFail != 0 || o.SeenBy != name(left) || len(o.Members) != 3 {
			t.Errorf("without a majority: %+v", o)
		}
		await.Until(t, "both are missed", func() bool { return fmt.Sprint(left.Missing()) == fmt.Sprint(c.otherNames(name(left))) })
	})
}

// level reports whether all members have reported the same applied index.
func level(o Overview) bool {
	for _, m := range o.Members {
		if m.AppliedIndex == 0 || m.AppliedIndex != o.Members[0].AppliedIndex {
			return false
		}
	}
	return true
}

// Before a joining node is a member, it appears both in the leader's overview and in its own overview.
func TestOverviewShowsAJoiningNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.promoteAfter = testTimeout / 10 })
		leader := c.leader()
		resume := leader.membership.Pause()
		n := c.add("d")
		role := func(at *Node) string {
			for _, m := range at.Overview(t.Context()).Members {
				if m.Name == "d" {
					return m.Role
				}
			}
			return ""
		}
		await.Until(t, "the leader sees it", func() bool { return role(leader) == RoleJoining })
		if got := role(n); got != RoleJoining {
			t.Errorf("it takes itself for %q", got)
		}
		resume()
		await.Until(t, "it is added", func() bool { return role(leader) == RoleNonVoter })
		c.votersAre(c.ids()...)
		await.Until(t, "it has its vote", func() bool { return role(n) == RoleVoter })
		if o := n.Overview(t.Context()); o.Voters != 4 || o.MayFail != 1 {
			t.Errorf("%+v", o)
		}
		if s := fmt.Sprint(c.leader().Overview(t.Context())); strings.Contains(s, "joining") {
			t.Error(s)
		}
	})
}
