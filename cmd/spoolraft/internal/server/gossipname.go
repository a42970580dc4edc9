package server

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// machine answers questions about this machine's names and addresses. Tests replace it.
type machine struct {
	// resolve returns the address that a listener would take for a host, or the zero value if there is none.
	resolve func(host string) netip.Addr
	has     func(netip.Addr) bool
}

var thisMachine = machine{resolve: resolveHost, has: canListenOn}

func resolveHost(host string) netip.Addr {
	address, err := net.ResolveTCPAddr("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return netip.Addr{}
	}
	return address.AddrPort().Addr().Unmap()
}

func canListenOn(ip netip.Addr) bool {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// hostOf returns the host of host[:port].
func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// hasName reports whether an address has a host name, as opposed to an IP address or no host.
func hasName(address string) bool {
	host := hostOf(address)
	_, err := netip.ParseAddr(host)
	return host != "" && err != nil
}

// gossipAddress returns --gossip with its host name resolved, because memberlist takes any name for all interfaces.
// A working cluster may reach this node at another address than the name's.
// If the settings suggest that, gossipAddress returns --gossip unchanged, and an error with the reason.
func (c *Config) gossipAddress(m machine) (string, error) {
	if !hasName(c.Gossip) {
		return c.Gossip, nil
	}
	name, port, _ := net.SplitHostPort(c.Gossip)
	own := m.resolve(name)
	announced := c.announcedHost()
	isAlias := name != "localhost" // Debian resolves a machine's own name to 127.0.1.1, so only localhost means loopback.
	switch {
	case !own.IsValid():
		return c.Gossip, errors.New("the name does not resolve")
	case !m.has(own):
		return c.Gossip, fmt.Errorf("the name resolves to %s, which is not an address of this machine", own)
	case own.IsLoopback() && (isAlias || c.joinsElsewhere(m)):
		return c.Gossip, fmt.Errorf("the name resolves to %s, which other machines cannot reach", own)
	case announced != "" && m.resolve(announced) != own:
		return c.Gossip, fmt.Errorf("the name resolves to %s, but the other nodes reach this one at %s", own, announced)
	}
	joined := c.joinedAt(m, port)
	if len(joined) > 0 && !slices.Contains(joined, own) {
		return c.Gossip, fmt.Errorf("the name resolves to %s, but --join reaches this node at %s", own, joined[0])
	}
	return net.JoinHostPort(own.String(), port), nil
}

// announcedHost returns the host that this node tells the others to dial, or "" if no flag gives one.
func (c *Config) announcedHost() string {
	if c.Advertise != "" {
		return hostOf(c.Advertise)
	}
	host := hostOf(c.Peer)
	if net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return host
}

// joinsElsewhere reports whether a node of the cluster may be on another machine.
func (c *Config) joinsElsewhere(m machine) bool {
	isElsewhere := func(address string) bool { return !m.onLoopback(address) }
	return !m.onLoopback(c.Peer) && slices.ContainsFunc(c.Join, isElsewhere)
}

// joinedAt returns the addresses of this machine to which --join leads with the given port.
func (c *Config) joinedAt(m machine, port string) (addresses []netip.Addr) {
	for _, address := range c.Join {
		host, joinPort, _ := net.SplitHostPort(address)
		if joinPort != port {
			continue
		}
		if ip := m.resolve(host); ip.IsValid() && m.has(ip) {
			addresses = append(addresses, ip)
		}
	}
	return addresses
}

// onLoopback reports whether a listener with this address is on the loopback interface.
func (m machine) onLoopback(address string) bool { return m.resolve(hostOf(address)).IsLoopback() }
