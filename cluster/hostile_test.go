package cluster

import (
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// The test sends random data to a node's peer port, before and after a valid preamble, while
// the cluster keeps working.
func TestHostilePeerPort(t *testing.T) {
	long(t)
	c := newCluster(t, 3, overTCP)
	makeQueue(t, c.nodes["a"], "q")
	target := c.nodes["a"]
	address := target.peerAddress()
	before := runtime.NumGoroutine()
	random := rand.New(rand.NewPCG(1, 2))
	sendGarbage := func() []byte {
		b := make([]byte, random.IntN(4000))
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		return b
	}
	knock := func(bs ...[]byte) {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, b := range bs {
			_, _ = conn.Write(b)
		}
		conn.(*net.TCPConn).CloseWrite()
		conn.SetReadDeadline(time.Now().Add(testTimeout))
		_, _ = io.Copy(io.Discard, conn)
	}
	back := parts.RefusingAddress(t)
	for range 100 {
		knock(sendGarbage())
		for _, kind := range []peer.Kind{peer.KindRaft, peer.KindLink} {
			p := peer.Preamble{Version: peer.ProtocolVersion, Kind: kind, Cluster: target.ClusterID(), From: "x/0123456789abcdef", To: target.self, Address: back, Started: 1}
			knock(p.Bytes(), sendGarbage())
			p.To = "a/0123456789abcdef"
			knock(p.Bytes(), sendGarbage())
		}
	}
	// Open more silent connections than the node admits, so that it rejects the rest.
	var silent []net.Conn
	for range 2 * peer.MaxHandshakes {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		silent = append(silent, conn)
	}
	mustDo(t, c.nodes["b"], keyed("q", "k", ""))
	for _, conn := range silent {
		conn.Close()
	}
	mustDo(t, c.nodes["a"], keyed("q", "k2", ""))
	await.Until(t, "nothing is left of it", func() bool { return runtime.NumGoroutine() < before+50 })
	c.settled()
}

// A node of one cluster connects to a node of another.
func TestNodesOfOtherClustersAreRejected(t *testing.T) {
	virtual(t, func(t *testing.T) {
		one, two := newCluster(t, 1, nil), newCluster(t, 1, nil)
		a, b := one.nodes["a"], two.nodes["a"]
		d := *a.dialer
		d.Network, d.Lookup = two.net.Host("stranger"), two.hub.Service().Address
		for _, kind := range []peer.Kind{peer.KindRaft, peer.KindLink} {
			if conn, err := d.Dial(a.ClusterID(), kind, b.self, testTimeout); err == nil {
				conn.Close()
				t.Errorf("kind %d: a node of another cluster was let in", kind)
			}
		}
		conn, err := d.Dial(b.ClusterID(), peer.KindLink, b.self, testTimeout)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	})
}
