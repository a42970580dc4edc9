package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
)

// These interfaces repeat those of package peer, because an alias would change the released API.

// Network opens the peer port and connects to the ports of other nodes.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Credentials supply the certificates for mutual TLS between nodes. They are read at every
// handshake, so they can be rotated while the node runs.
type Credentials interface {
	// Certificate has this node's id as a DNS name, and is valid for servers and clients.
	Certificate() *tls.Certificate
	// Authorities are the CAs that sign node certificates, and no others.
	Authorities() *x509.CertPool
}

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
