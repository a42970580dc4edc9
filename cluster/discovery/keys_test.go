package discovery

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestRenewKeys(t *testing.T) {
	k := func(b byte) []byte { return slices.Repeat([]byte{b}, 32) }
	ring, err := memberlist.NewKeyring(nil, k(1))
	if err != nil {
		t.Fatal(err)
	}
	for _, keys := range [][][]byte{{k(1)}, {k(1), k(2)}, {k(2), k(1)}, {k(2)}, {k(3), k(4), k(5)}, {k(5), k(1)}} {
		if err := renewKeys(ring, keys); err != nil {
			t.Fatal(err)
		}
		if got := ring.GetKeys(); !slices.EqualFunc(got, keys, slices.Equal) {
			t.Errorf("the ring has %v, want %v", got, keys)
		}
	}
	if renewKeys(ring, [][]byte{{1}}) == nil {
		t.Error("a short key was taken")
	}
}

// One of three nodes has a different gossip key. The other two ignore that node until it gets their key.
func TestGossipWithOtherKeysIsIgnored(t *testing.T) {
	t.Parallel()
	one, other := slices.Repeat([]byte{1}, 32), slices.Repeat([]byte{2}, 32)
	var deadline atomic.Pointer[[][]byte]
	deadline.Store(&[][]byte{other})
	start := func(id string, keys func() [][]byte, join ...string) *Gossip {
		t.Helper()
		g := NewGossip(GossipConfig{Listen: "127.0.0.1:0", Join: join, Keys: keys}, "127.0.0.1", t.TempDir(), slog.New(slog.DiscardHandler))
		if err := g.Start(testPeer(id, func(p *Peer) { p.Address = ":7000" })); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		return g
	}
	a := start("a", func() [][]byte { return [][]byte{one} })
	b := start("b", func() [][]byte { return [][]byte{one} }, a.bound)
	c := start("c", func() [][]byte { return *deadline.Load() }, a.bound)
	await.Until(t, "those with one key find each other", func() bool { return len(a.Peers()) == 1 && len(b.Peers()) == 1 })
	await.Until(t, "a node with another key learns why it is alone", func() bool {
		err := c.failure()
		return err != nil && strings.Contains(err.Error(), "decrypt")
	})
	if len(a.Peers()) != 1 || len(c.Peers()) != 0 {
		t.Errorf("a hears of %v, c of %v", a.Peers(), c.Peers())
	}
	deadline.Store(&[][]byte{one, other})
	await.Until(t, "all find each other", func() bool { return len(a.Peers()) == 2 && len(c.Peers()) == 2 })
}
