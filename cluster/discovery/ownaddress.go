package discovery

import (
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/go-sockaddr"
)

const routeTimeout = 2 * time.Second // the time allowed for resolving the names of the join addresses

// networkInfo describes a machine's networks.
type networkInfo struct {
	// private returns the address that memberlist announces by default, or "" if there is none,
	// and whether that address belongs to a bridge.
	private func() (address string, bridge bool)
	// towards returns the source address that this machine uses to reach the given address, or nil if there is
	// no route.
	towards func(address string, deadline time.Time) net.IP
	// interfaces returns the name of the interface that has each address.
	interfaces func() map[string]string
}

// ownAddress chooses the address to advertise if none is configured. It prefers the machine's private
// address, unless that address belongs to a container bridge, because a bridge has the same address on
// every machine. Without a suitable private address, it uses the source address of the route to a join
// address.
func (s networkInfo) ownAddress(join []string) (string, error) {
	private, bridge := s.private()
	if private != "" && !bridge {
		return private, nil
	}
	deadline := time.Now().Add(routeTimeout)
	for _, a := range join {
		host, port, err := SplitAddress(a, DefaultPort)
		if err != nil {
			continue
		}
		if ip := s.towards(net.JoinHostPort(host, strconv.Itoa(port)), deadline); ip.IsGlobalUnicast() {
			return ip.String(), nil
		}
	}
	if private == "" {
		return "", errors.New("this machine has no private address: set --advertise to the address that the other nodes use to reach it")
	}
	return private, nil
}

func privateAddress() (address string, bridge bool) {
	address, err := sockaddr.GetPrivateIP()
	if err != nil || address == "" {
		return "", false
	}
	name, found := interfaceNames()[address]
	return address, found && isBridge(name)
}

// addressTowards finds the route to an address by connecting a UDP socket, which sends nothing.
func addressTowards(address string, deadline time.Time) net.IP {
	d := net.Dialer{Deadline: deadline}
	for _, network := range [...]string{"udp4", "udp6"} {
		if conn, err := d.Dial(network, address); err == nil {
			defer conn.Close()
			return conn.LocalAddr().(*net.UDPAddr).IP
		}
	}
	return nil
}
