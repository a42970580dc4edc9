package server

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

// debian is a machine at 10.0.0.1 and 192.168.0.1 that resolves its own name to 127.0.1.1.
var debian = machine{
	resolve: func(host string) netip.Addr {
		names := map[string]string{
			"localhost": "127.0.0.1", "own": "127.0.1.1", "n1": "10.0.0.1", "n2": "10.0.0.2", "office": "192.168.0.1", "public": "203.0.113.1",
		}
		if ip, ok := names[host]; ok {
			host = ip
		}
		ip, _ := netip.ParseAddr(host)
		return ip
	},
	has: func(ip netip.Addr) bool {
		return ip.IsLoopback() || ip.String() == "10.0.0.1" || ip.String() == "192.168.0.1"
	},
}

func TestGossipResolvesANameUnlessThatCouldCutNodesOff(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ gossip, peer, advertise, join, want, reason string }{
		{gossip: ":7946", peer: ":7000", want: ":7946"},
		{gossip: "127.0.0.1:7946", peer: ":7000", advertise: "n1", want: "127.0.0.1:7946"},
		{gossip: "localhost:7946", peer: ":7000", want: "127.0.0.1:7946"},
		{gossip: "localhost:7946", peer: "0.0.0.0:7000", join: "localhost:7947", want: "127.0.0.1:7946"},
		{gossip: "localhost:7946", peer: "localhost:7000", join: "127.0.0.1:7946 own:7947", want: "127.0.0.1:7946"},
		{gossip: "n1:7946", peer: ":7000", join: "n1:7946 n2:7946 n3:7946", want: "10.0.0.1:7946"},
		{gossip: "n1:7946", peer: ":7000", advertise: "10.0.0.1:7000", join: "n2:7946", want: "10.0.0.1:7946"},

		{gossip: "typo:7946", peer: ":7000", reason: "does not resolve"},
		{gossip: "public:7946", peer: ":7000", advertise: "public", reason: "not an address of this machine"},
		{gossip: "own:7946", peer: ":7000", advertise: "own", reason: "other machines cannot reach"},
		{gossip: "own:7946", peer: "10.0.0.1:7000", join: "n2:7946", reason: "other machines cannot reach"},
		{gossip: "localhost:7946", peer: ":7000", join: "n2:7946", reason: "other machines cannot reach"},
		{gossip: "localhost:7946", peer: ":7000", advertise: "n1", reason: "reach this one at n1"},
		{gossip: "office:7946", peer: "n1:7000", reason: "reach this one at n1"},
		{gossip: "office:7946", peer: ":7000", join: "n1:7946 n2:7946", reason: "--join reaches this node at 10.0.0.1"},
		{gossip: "own:7946", peer: "own:7000", reason: "other machines cannot reach"},
		{gossip: "localhost:7946", peer: "localhost:7000", join: "own:7946", reason: "--join reaches this node at 127.0.1.1"},
	} {
		config := Config{settings.Config{Gossip: c.gossip, Peer: c.peer, Advertise: c.advertise, Join: strings.Fields(c.join)}}
		got, err := config.gossipAddress(debian)
		if c.reason == "" && (got != c.want || err != nil) {
			t.Errorf("%+v: got %q and %v", c, got, err)
		}
		if c.reason != "" && (got != c.gossip || err == nil || !strings.Contains(err.Error(), c.reason)) {
			t.Errorf("%+v: got %q and %v", c, got, err)
		}
	}
}
