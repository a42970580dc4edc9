package cluster

import (
	"fmt"
	"net"
	"slices"

	"github.com/spoolraft/spoolraft/cluster/discovery"
)

// mayBootstrapAlone returns an error if this node would bootstrap a single-node cluster although --join
// names another node. There would then be two clusters, and both could accept the same keyed send. The
// check ignores addresses that may be the node's own. It also ignores names that do not resolve, because
// they may belong to nodes that do not exist yet.
func (c *Config) mayBootstrapAlone(lookup func(host string) ([]string, error)) error {
	if c.Expect != 1 || c.Discovery != nil {
		return nil
	}
	_, own, err := discovery.SplitAddress(c.Gossip.Listen, discovery.DefaultPort)
	if err != nil {
		return nil // Gossip reports the invalid address when it starts.
	}
	for _, address := range c.Gossip.Join {
		host, port, err := discovery.SplitAddress(address, discovery.DefaultPort)
		if err != nil {
			continue
		}
		hosts, err := lookup(host)
		if err != nil || (port == own && (host == c.advertisedHost() || slices.ContainsFunc(hosts, isLocal))) {
			continue
		}
		return fmt.Errorf("--join names another node, %s, but with --expect 1 this node would bootstrap a separate cluster. "+
			"To join, set --expect to the number of nodes including this one. For a single node, omit --join", address)
	}
	return nil
}

func (c *Config) advertisedHost() string {
	if host, _, err := net.SplitHostPort(c.Advertise); err == nil {
		return host
	}
	return c.Advertise
}

// isLocal reports whether an IP address belongs to this machine. It also returns true if the machine's
// addresses cannot be listed.
func isLocal(host string) bool {
	ip := net.ParseIP(host)
	addresses, err := net.InterfaceAddrs()
	return err != nil || ip.IsLoopback() || slices.ContainsFunc(addresses, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	})
}
