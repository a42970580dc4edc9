package discovery

import (
	"bytes"
	"compress/lzw"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestSplitAddress(t *testing.T) {
	for in, want := range map[string]struct {
		host string
		port int
		ok   bool
	}{
		"": {"", 7946, true}, "host": {"host", 7946, true}, "host:1": {"host", 1, true}, ":9": {"", 9, true},
		"[::1]:9": {"::1", 9, true}, "host:x": {"", 0, false}, "host:70000": {"", 0, false},
	} {
		host, port, err := SplitAddress(in, DefaultPort)
		if host != want.host || port != want.port || (err == nil) != want.ok {
			t.Errorf("%q: %q %d %v", in, host, port, err)
		}
	}
}

// memberlist holds its own locks while it calls methods such as NotifyLeave, which lock Gossip.mu. Gossip
// would therefore risk a deadlock if it called memberlist while holding Gossip.mu.
func TestGossipDoesNotDeadlockWithMemberlist(t *testing.T) {
	t.Parallel()
	self := testPeer("a", func(p *Peer) { p.Address = ":7000" })
	g := startGossip(t, t.TempDir(), self)
	defer g.Close()
	changed := make(chan struct{})
	go func() {
		defer close(changed)
		for n := range 2000 {
			g.Update(testPeer("a", func(p *Peer) { p.Address, p.Started = ":7000", int64(n+1) }))
		}
	}()
	for {
		select {
		case <-changed:
			return
		default:
		}
		if address, ok := g.Address(self.NodeID, self.InstanceID); !ok || address != "127.0.0.1:7000" {
			t.Fatalf("its own address is %q, %v", address, ok)
		}
	}
}

// Close must return even if a join address accepts the connection and never responds, as a hung
// machine does.
func TestGossipStopsBesideASilentNode(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	g := NewGossip(GossipConfig{Listen: "127.0.0.1:0", Join: []string{silent.Addr().String()}}, "", t.TempDir(), slog.New(slog.DiscardHandler))
	if err := g.Start(Peer{NodeID: "a", InstanceID: member.NewInstance(), Address: "127.0.0.1:1", Version: 1}); err != nil {
		t.Fatal(err)
	}
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	over := make(chan struct{})
	go func() {
		defer close(over)
		io.Copy(io.Discard, conn) // This returns when the joining node gives up.
	}()
	if err := g.Close(); err != nil {
		t.Error(err)
	}
	select {
	case <-over:
		t.Error("it waited for an answer")
	default:
	}
}

// Each of these messages crashed the process with memberlist v0.6.0.
func TestGossipOutlivesMalformedMessages(t *testing.T) {
	g := startGossip(t, t.TempDir(), testPeer("a", nil))
	defer g.Close()
	var nothing bytes.Buffer
	if err := lzw.NewWriter(&nothing, lzw.LSB, 8).Close(); err != nil {
		t.Fatal(err)
	}
	for name, message := range map[string]string{ // Each message is a type byte followed by MessagePack.
		"nothing compressed": "\x09\x82\xa4Algo\x00\xa3Buf" + string([]byte{0xa0 | byte(nothing.Len())}) + nothing.String(),
		"half a version":     "\x06\x82\xa5Nodes\x01\xa4Join\xc3" + "\x82\xa4Name\xa1b\xa3Vsn\xa1\x01",
		"an endless text":    "\x08\x81\xaaUserMsgLen\xd3\x7f\xff\xff\xff\xff\xff\xff\xff",
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial("tcp", g.bound)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			io.WriteString(conn, "\xf4\x09spoolraft"+message)
			io.Copy(io.Discard, conn) // This returns when the node has handled the message.
		})
	}
}
