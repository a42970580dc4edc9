package server

import (
	"strings"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

// checkPorts returns an error if strangers could reach the peer or the gossip port without the operator's consent.
// gossip is the result of [Config.gossipAddress].
func (c *Config) checkPorts(gossip string) error {
	staysOnLoopback := storage.IsIsolated(c.Data) || c.Private && storage.MayStayPrivate(c.Data)
	if c.TrustedNetwork || staysOnLoopback {
		return nil
	}
	var ports, flags []string
	if c.PeerTLS == "" && !thisMachine.onLoopback(c.Peer) {
		ports = append(ports, "the peer port ("+c.Peer+") could join the cluster and read all messages")
		flags = append(flags, "--peer-tls")
	}
	gossipIsOpen := hasName(gossip) || !thisMachine.onLoopback(gossip) // With a name, it listens on all interfaces.
	if c.GossipKeys == "" && gossipIsOpen {
		ports = append(ports, "the gossip port ("+gossip+") could shut this node down")
		flags = append(flags, "--gossip-keys")
	}
	if len(ports) == 0 {
		return nil
	}
	return settings.Errorf("anyone who reaches %s. Either set %s on all nodes (spoolraft cluster prepare writes the files), "+
		"or set --trusted-network (SPOOLRAFT_TRUSTED_NETWORK=true) if only the cluster's nodes can reach this one",
		strings.Join(ports, ", and anyone who reaches "), strings.Join(flags, " and "))
}
