package cluster

import "net"

// loopbackAddress replaces the host of an address with 127.0.0.1.
func loopbackAddress(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return address // The listener reports the invalid address.
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// Ports returns the addresses on which the node listens for other nodes.
func (n *Node) Ports() (peer, gossip string) { return n.cfg.PeerListen, n.cfg.Gossip.Listen }
