package cluster

import (
	"net"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
)

// A node that was created with [Config.Private] listens only on loopback, also after a restart. Once the
// node has been started without that option, it ignores the option at all later starts, because other
// nodes may have joined it.
func TestPrivateNode(t *testing.T) {
	t.Parallel()
	second, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skip("this test needs a second loopback address, as on Linux:", err)
	}
	second.Close()
	for _, made := range []bool{true, false} {
		dir, private := t.TempDir(), true
		for _, now := range []bool{made, true, false, true} {
			n, err := Start(t.Context(), Config{NodeID: "a", DataDir: dir, PeerListen: "127.0.0.2:0", Private: now, SegmentBytes: 1 << 20, Discovery: discovery.NewHub().Service()})
			if err != nil {
				t.Fatal(err)
			}
			want := "127.0.0.2"
			if private = private && now; private {
				want = "127.0.0.1"
			}
			if host, _, err := net.SplitHostPort(n.acceptor.Addr().String()); err != nil || host != want {
				t.Errorf("made private %v, started so %v: it listens on %s, %v", made, now, host, err)
			}
			if err := n.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		}
	}
	if got := loopbackAddress(":7946"); got != "127.0.0.1:7946" {
		t.Errorf("gossip is at %s", got)
	}
}
