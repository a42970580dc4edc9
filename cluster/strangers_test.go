package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// The gossip membership includes a node of another cluster. A new node must still join the cluster at its
// join address, and no member may save the foreign node's address.
func TestAForeignNodeDoesNotBlockJoining(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func(id string, expect int, join ...string) *Node {
		t.Helper()
		n, err := Start(t.Context(), gossiping(dir, id, expect, join))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Shutdown(context.Background()) })
		return n
	}
	first, stranger := start("a", 1), start("x", 1)
	ready(t, first)
	ready(t, stranger)
	if err := stranger.Shutdown(within(t)); err != nil {
		t.Fatal(err)
	}
	seed := first.discovery.(*discovery.Gossip).Bound()
	stranger = start("x", 1, seed)
	await.Until(t, "they meet", func() bool { return len(first.discovery.Peers()) == 1 && len(stranger.discovery.Peers()) == 1 })
	await.Until(t, "the one that was told to join the other says that they are apart", func() bool {
		warnings := strings.Join(stranger.Overview(t.Context()).Warnings, "")
		return strings.Contains(warnings, "a of the cluster "+first.ClusterID())
	})
	await.Until(t, "the other says so too", func() bool { return warnsOf(first, "x of the cluster "+stranger.ClusterID()) })
	added := start("b", 2, seed)
	ready(t, added)
	if added.ClusterID() != first.ClusterID() {
		t.Errorf("it joined the cluster %s, not %s", added.ClusterID(), first.ClusterID())
	}
	for _, n := range []*Node{first, added} {
		if address, known := n.discovery.Address("x", stranger.self.Instance()); known {
			t.Errorf("%s remembers the stranger at %s", name(n), address)
		}
	}
}

// Two operators have each recovered a different node, which creates two clusters. A node must warn if it
// discovers a node of the other cluster that has the same name.
func TestAMemberOfAnotherCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		told := func() bool {
			return strings.Contains(strings.Join(n.Overview(t.Context()).Warnings, ""), "a of the cluster other")
		}
		if told() {
			t.Error("it warns of nobody")
		}
		other := c.hub.Service()
		if err := other.Start(announced("a", func(p *discovery.Peer) { p.ClusterID = "other" })); err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		if !told() {
			t.Error("it does not say that another cluster has a node of its name")
		}
	})
}
