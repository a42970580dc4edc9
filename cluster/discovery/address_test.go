package discovery

import (
	"log/slog"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// A node crashes and immediately returns with other ports, while its peers still consider it alive. The
// peers must learn the new address.
func TestGossipLearnsANewAddress(t *testing.T) {
	t.Parallel()
	self := func(id, address string, started int64) Peer {
		return testPeer(id, func(p *Peer) { p.Address, p.Started = address, started })
	}
	dirs := map[string]string{"a": t.TempDir(), "b": t.TempDir(), "c": t.TempDir()}
	a := startGossip(t, dirs["a"], self("a", ":1001", 1))
	b := startGossip(t, dirs["b"], self("b", ":1002", 1), a.bound)
	c := startGossip(t, dirs["c"], self("c", "127.0.0.1:1003", 1), a.bound)
	defer b.Close()
	defer c.Close()
	known := func(address string) func() bool {
		return func() bool {
			for _, g := range []*Gossip{b, c} {
				p := testPeer("a", nil)
				if at, _ := g.Address(p.NodeID, p.InstanceID); at != address {
					return false
				}
			}
			return true
		}
	}
	await.Until(t, "all have met", func() bool { return known("127.0.0.1:1001")() && len(b.Peers()) == 2 && len(c.Peers()) == 2 })
	a.remember()
	crash(a)
	back, begun := startGossip(t, dirs["a"], self("a", ":2001", 2)), time.Now()
	defer back.Close()
	await.Until(t, "the others know the new address", known("127.0.0.1:2001"))
	t.Logf("known after %v", time.Since(begun))
	// An older announcement is ignored, and the latest one takes effect.
	for _, g := range []*Gossip{b, c} {
		g.Heard(self("a", "127.0.0.1:1001", 1))
	}
	if !known("127.0.0.1:2001")() {
		t.Error("an old address came back")
	}
	for _, g := range []*Gossip{b, c} {
		g.Heard(self("a", "127.0.0.1:3001", 3))
	}
	if !known("127.0.0.1:3001")() {
		t.Error("the latest address is not known")
	}
}

// If two processes claim to be the same member, [Service.Confirm] records the address of the one that was
// accepted. That address replaces the known one, even if the other process started later.
func TestConfirmedAddress(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]Service{
		"gossip": NewGossip(GossipConfig{}, "", t.TempDir(), slog.New(slog.DiscardHandler)),
		"hub":    NewHub().Service(),
	} {
		at := func(address string, started int64) Peer {
			return testPeer("a", func(p *Peer) { p.Address, p.Started = address, started })
		}
		original, clone := at("127.0.0.1:1001", 1), at("127.0.0.1:2001", 2)
		is := func(when string, want Peer) {
			t.Helper()
			if got, _ := d.Address(want.NodeID, want.InstanceID); got != want.Address {
				t.Errorf("%s, %s: %s, want %s", name, when, got, want.Address)
			}
		}
		d.Heard(original)
		d.Heard(clone)
		is("a copy was started", clone)
		d.Confirm(original)
		is("the original speaks", original)
		// Confirm records which process is accepted as a member, and a later call must override an earlier one. An
		// ordinary restart needs this too: a delayed message can confirm the old process after the new one has
		// announced itself.
		d.Confirm(clone)
		is("the later start speaks", clone)
	}
}
