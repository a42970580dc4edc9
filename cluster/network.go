package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
)

// Network and Credentials duplicate interfaces of package peer. They are not type aliases, because that
// would change the released API of this package.

// Network opens the peer port and connects to the ports of other nodes.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Credentials supply the certificates for mutual TLS between nodes. They are read at every
// handshake, so they can be rotated while the node runs.
type Credentials interface {
	// Certificate returns a certificate that has this node's id as a DNS name, and is valid for both server
	// and client authentication.
	Certificate() *tls.Certificate
	// Authorities returns the CAs that sign node certificates. The pool must contain no other CAs.
	Authorities() *x509.CertPool
}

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
