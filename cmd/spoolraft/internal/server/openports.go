package server

import (
	"fmt"
	"net"
)

// openPorts returns a warning for each peer or gossip port that other machines can reach
// without authentication.
func (c *Config) openPorts(peer, gossip string) (dangers []string) {
	if c.PeerTLS == "" && !onLoopback(peer) {
		dangers = append(dangers, fmt.Sprintf("anyone who can reach the peer port (%s) can read all messages and join the cluster: "+
			"enable mTLS with --peer-tls, or restrict the port to the cluster's nodes", peer))
	}
	if c.GossipKeys == "" && !onLoopback(gossip) {
		dangers = append(dangers, fmt.Sprintf("anyone who can reach the gossip port (%s) can shut down this node and prevent others from joining: "+
			"encrypt gossip with --gossip-keys, or restrict the port to the cluster's nodes", gossip))
	}
	return dangers
}

// onLoopback reports whether an address is on the loopback interface.
func onLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback())
}
