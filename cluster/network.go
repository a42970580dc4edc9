package cluster

import (
	"net"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
)

// Network opens the peer port and connects to the ports of other nodes.
type Network = peer.Network

// Credentials supply the certificates for mutual TLS between nodes.
type Credentials = peer.Credentials

// loopbackAddress replaces the host of an address with 127.0.0.1.
func loopbackAddress(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return address // Listening on the invalid address fails later and reports the error.
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// Ports returns the addresses on which the node listens for other nodes.
func (n *Node) Ports() (peer, gossip string) { return n.cfg.PeerListen, n.cfg.Gossip.Listen }
