package discovery

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"
)

// TestOwnAddress checks which of its addresses a machine announces. The machines are in a public network,
// and some also have a private address or a container bridge.
func TestOwnAddress(t *testing.T) {
	t.Parallel()
	const (
		private, bridge, public = "10.0.0.1", "172.17.0.1", "203.0.113.1"
		neighbour, unreachable  = "203.0.113.2:7946", "198.51.100.1:7946"
	)
	for _, tt := range []struct {
		name    string
		private string
		join    []string
		want    string
	}{
		{"a private address", private, []string{neighbour}, private},
		{"a bridge", bridge, []string{neighbour}, public},
		{"a bridge, and no port to join", bridge, []string{"203.0.113.2"}, public},
		{"a bridge, and the first cannot be reached", bridge, []string{unreachable, neighbour}, public},
		{"a bridge, and all nodes on this machine", bridge, []string{"127.0.0.1:7946"}, bridge},
		{"a bridge, and nobody to join", bridge, nil, bridge},
		{"neither", "", []string{neighbour}, public},
		{"neither, and nobody to join", "", nil, ""},
	} {
		s := networkInfo{
			private: func() (string, bool) { return tt.private, tt.private == bridge },
			towards: func(address string, deadline time.Time) net.IP {
				switch address {
				case neighbour:
					return net.ParseIP(public)
				case unreachable:
					return nil
				}
				return addressTowards(address, deadline) // The remaining addresses are loopback addresses.
			},
		}
		got, err := s.ownAddress(tt.join)
		if got != tt.want || (err != nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), "--advertise") {
			t.Errorf("%s: %q %v, want %q", tt.name, got, err, tt.want)
		}
	}
}

// A node listens on all addresses of a machine that has a container bridge. Unless an address is
// configured, the node must announce the address that leads to its peers, not the bridge's address.
func TestGossipAnnouncesItsOwnAddress(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for advertise, want := range map[string]string{"": "203.0.113.1:7000", "127.0.0.1": "127.0.0.1:7000"} {
		g := NewGossip(GossipConfig{Listen: ":0", Join: []string{silent.Addr().String()}}, advertise, t.TempDir(), slog.New(slog.DiscardHandler))
		g.network = networkInfo{
			private:    func() (string, bool) { return "172.17.0.1", true },
			towards:    func(string, time.Time) net.IP { return net.IPv4(203, 0, 113, 1) },
			interfaces: interfaceNames,
		}
		self := testPeer("a", func(p *Peer) { p.Address = ":7000" })
		if err := g.Start(self); err != nil {
			t.Fatal(err)
		}
		if got, _ := g.Address(self.NodeID, self.InstanceID); got != want {
			t.Errorf("advertising %q, it is at %s, want %s", advertise, got, want)
		}
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
}
