package discovery

import "net"

// choice is an address that a node has chosen to announce, because none was configured.
type choice struct {
	address string
	device  string // the interface that had the address
}

func (s networkInfo) choose(join []string) (*choice, error) {
	address, err := s.ownAddress(join)
	if err != nil {
		return nil, err
	}
	return &choice{address: address, device: s.interfaces()[address]}, nil
}

// replacement returns the address that has taken the place of a chosen one on its interface, or "". While a link is
// down, a new choice would fail or fall on another network, so the node is better off waiting.
func (s networkInfo) replacement(c *choice, join []string) string {
	devices := s.interfaces()
	if _, present := devices[c.address]; present {
		return ""
	}
	next, err := s.ownAddress(join)
	if err != nil {
		return ""
	}
	if device, present := devices[next]; !present || device != c.device {
		return ""
	}
	return next
}

// Moved reports whether the address that [Gossip.Start] chose by itself has left this machine, and a new
// start would choose its replacement. Gossip cannot change its address while it runs.
func (g *Gossip) Moved() (from, to string, moved bool) {
	if g.chosen == nil {
		return "", "", false
	}
	to = g.network.replacement(g.chosen, g.cfg.Join)
	return g.chosen.address, to, to != ""
}

// interfaceNames returns the name of the interface that has each of this machine's addresses.
func interfaceNames() map[string]string {
	names := make(map[string]string)
	interfaces, _ := net.Interfaces() // After an error, no replacement is found either.
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok {
				names[n.IP.String()] = i.Name
			}
		}
	}
	return names
}
