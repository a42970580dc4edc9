package discovery

import (
	"log/slog"
	"net"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// A node that already has a peer must still find a node that comes up later and knows nobody.
func TestGossipKeepsContactingJoinAddresses(t *testing.T) {
	t.Parallel()
	late, err := net.Listen("tcp", parts.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	a := startGossip(t, t.TempDir(), testPeer("a", nil))
	defer a.Close()
	b := startGossip(t, t.TempDir(), testPeer("b", nil), late.Addr().String(), a.bound)
	defer b.Close()
	first, err := late.Accept()
	if err != nil {
		t.Fatal(err)
	}
	await.Until(t, "a and b meet while the first address hangs", func() bool { return len(b.Peers()) == 1 })
	late.Close()
	c := NewGossip(GossipConfig{Listen: late.Addr().String()}, "127.0.0.1", t.TempDir(), slog.New(slog.DiscardHandler))
	if err := c.Start(testPeer("c", nil)); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	first.Close()
	await.Until(t, "c is found", func() bool { return len(c.Peers()) == 2 })
}
