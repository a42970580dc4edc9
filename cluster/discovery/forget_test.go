package discovery

import (
	"encoding/json"
	"log/slog"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// If a removed node still gossips, its peers forget it once it stops. If it has already stopped, they
// forget it immediately.
func TestGossipForgetsRemovedNodes(t *testing.T) {
	t.Parallel()
	self := func(id, address string) Peer {
		return testPeer(id, func(p *Peer) { p.Address, p.Started = address, 1 })
	}
	a := startGossip(t, t.TempDir(), self("a", ":1001"))
	b := startGossip(t, t.TempDir(), self("b", ":1002"), a.bound)
	c := startGossip(t, t.TempDir(), self("c", ":1003"), a.bound)
	defer a.Close()
	known := func(id string) bool {
		p := testPeer(id, nil)
		_, ok := a.Address(p.NodeID, p.InstanceID)
		return ok
	}
	forget := func(id string) {
		p := testPeer(id, nil)
		a.Forget(p.NodeID, p.InstanceID)
	}
	await.Until(t, "all have met", func() bool { return known("b") && known("c") && len(a.Peers()) == 2 })
	if !known("a") {
		t.Error("it does not know its own address")
	}

	forget("b")
	if !known("b") {
		t.Error("a node that still gossips was forgotten")
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
	await.Until(t, "it is forgotten", func() bool { return !known("b") })

	if err := c.Close(); err != nil {
		t.Error(err)
	}
	await.Until(t, "the other has gone", func() bool { return len(a.Peers()) == 0 })
	if !known("c") {
		t.Error("a node that is only away was forgotten")
	}
	forget("c")
	if ask := a.missing(); known("c") || len(ask) > 0 {
		t.Errorf("it is still looked for: %v", ask)
	}
}

// A waiting node that was killed must vanish as soon as its node is back, long before memberlist declares it dead.
func TestAWaitingNodeEndsWhenItsPortIsTaken(t *testing.T) {
	t.Parallel()
	waiting := testPeer("b", func(p *Peer) { p.Phase, p.Address, p.Started = Waiting, "127.0.0.1:1001", 2 })
	meta, err := json.Marshal(waiting)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		node, address string
		started       int64
		ends          bool
	}{
		"a later process at its port":    {"b", waiting.Address, 3, true},
		"a namesake at another port":     {"b", "127.0.0.1:1002", 3, false},
		"an earlier process at its port": {"b", waiting.Address, 1, false},
		"another node at its port":       {"c", waiting.Address, 3, false},
	} {
		other := testPeer("c", func(p *Peer) { p.NodeID, p.Address, p.Started = c.node, c.address, c.started })
		for _, self := range []Peer{testPeer("a", nil), other} {
			g := NewGossip(GossipConfig{}, "", t.TempDir(), slog.New(slog.DiscardHandler))
			g.self = self
			g.NotifyJoin(&memberlist.Node{Name: string(waiting.ID()), Addr: net.IPv4(127, 0, 0, 1), Meta: meta})
			g.Heard(other)
			if ended := len(g.Peers()) == 0; ended != c.ends {
				t.Errorf("%s: %s finds %v", name, self.NodeID, g.Peers())
			}
		}
	}
}
