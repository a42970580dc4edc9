package discovery

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
)

// startGossip starts gossip on its own, without the rest of a cluster node.
func startGossip(t *testing.T, dir string, self Peer, join ...string) *Gossip {
	t.Helper()
	g := NewGossip(GossipConfig{Listen: "127.0.0.1:0", Join: join}, "127.0.0.1", dir, slog.New(slog.DiscardHandler))
	if err := g.Start(self); err != nil {
		t.Fatal(err)
	}
	return g
}

// crash stops gossip without announcing that the node is leaving.
func crash(g *Gossip) {
	close(g.stop)
	g.done.Wait()
	g.list.Shutdown()
}

func testPeer(id string, change func(*Peer)) Peer {
	p := Peer{NodeID: id, InstanceID: strings.Repeat(id, 16)[:16], Expect: 3, Version: 1}
	if change != nil {
		change(&p)
	}
	return p
}

// Any host can send arbitrary bytes in place of the record by which a node announces itself. decodePeer
// must never accept one with an invalid id.
func FuzzPeer(f *testing.F) {
	said, err := json.Marshal(testPeer("a", nil))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(said)
	f.Fuzz(func(t *testing.T, said []byte) {
		if p, ok := decodePeer(said); ok && !p.ID().Valid() {
			t.Errorf("%q is %+v", said, p)
		}
	})
}
