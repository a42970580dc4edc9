package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"
)

// Proxies is the set of proxies that are trusted to name their clients in X-Forwarded-For.
type Proxies struct{ networks []netip.Prefix }

// ParseProxies parses IP addresses and networks, such as 10.0.0.7 and 10.0.1.0/24.
func ParseProxies(list []string) (*Proxies, error) {
	p := new(Proxies)
	for _, text := range list {
		text = strings.TrimSpace(text)
		network, _ := netip.ParsePrefix(text)
		if address, err := netip.ParseAddr(text); err == nil {
			network = netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
		}
		if !network.IsValid() || network.Addr().Is4In6() {
			return nil, fmt.Errorf("%q must be an IP address or a network, such as 10.0.0.7 or 10.0.1.0/24", text)
		}
		p.networks = append(p.networks, network)
	}
	return p, nil
}

func (p *Proxies) trusts(address netip.Addr) bool {
	return slices.ContainsFunc(p.networks, func(n netip.Prefix) bool { return n.Contains(address) })
}

// clientOf returns the address for which trusted proxies have forwarded a request, or the zero address if
// they name none. Each proxy appends its own client to the header, so anything before the last untrusted
// address may be forged.
func (p *Proxies) clientOf(r *http.Request) (client netip.Addr) {
	lines := r.Header[echo.HeaderXForwardedFor]
	if p == nil || lines == nil || !p.trusts(addressIn(r.RemoteAddr)) {
		return client
	}
	for rest := strings.Join(lines, ","); ; {
		comma := strings.LastIndexByte(rest, ',')
		if client = addressIn(rest[comma+1:]); comma < 0 || !p.trusts(client) {
			return client
		}
		rest = rest[:comma]
	}
}

// addressIn parses an IP address that may have a port. It returns the zero address for any other text.
func addressIn(text string) netip.Addr {
	text = strings.TrimSpace(text)
	address, err := netip.ParseAddr(text)
	if err != nil {
		withPort, _ := netip.ParseAddrPort(text)
		address = withPort.Addr()
	}
	return address.Unmap().WithZone("") // A zone is arbitrary text.
}
