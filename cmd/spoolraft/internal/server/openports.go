package server

import "fmt"

// openPorts returns a warning for each peer or gossip port that other machines can reach
// without authentication.
func (c *Config) openPorts(peer, gossip string) (dangers []string) {
	if c.PeerTLS == "" && !thisMachine.onLoopback(peer) {
		dangers = append(dangers, fmt.Sprintf("anyone who can reach the peer port (%s) can read all messages and join the cluster: "+
			"enable mTLS with --peer-tls, or restrict the port to the cluster's nodes", peer))
	}
	gossipIsOpen := hasName(gossip) || !thisMachine.onLoopback(gossip) // With a name, it listens on all interfaces.
	if c.GossipKeys == "" && gossipIsOpen {
		dangers = append(dangers, fmt.Sprintf("anyone who can reach the gossip port (%s) can shut down this node and prevent others from joining: "+
			"encrypt gossip with --gossip-keys, or restrict the port to the cluster's nodes", gossip))
	}
	return dangers
}
