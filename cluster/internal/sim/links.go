package sim

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
)

// distantHost makes a dial pay for the delays of its link, and for the round trip of a TLS handshake. Real TLS
// would stop virtual time, because it holds a mutex while it waits for the network.
type distantHost struct {
	*simnet.Host
	machine *machine
}

func (h distantHost) Dial(ctx context.Context, address string) (net.Conn, error) {
	r := h.machine.run
	to, _, _ := strings.Cut(address, ":")
	extra := r.net.Path(h.machine.name, to).Delay
	if r.TLS {
		extra += extra + 2*r.Link
	}
	select {
	case <-time.After(extra):
	case <-h.machine.conditions().healed:
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: "sim", Err: ctx.Err()}
	}
	return h.Host.Dial(ctx, address)
}

// healLinks leaves the links with only the bandwidth limit of the setup.
func (r *run) healLinks() {
	r.net.Heal()
	for _, m := range r.machines {
		m.injectFault(func(c *conditions) { c.losesLarge = false })
	}
	r.limitLinks(r.Mbit)
}

func (r *run) limitLinks(mbit int) {
	for _, from := range r.machines {
		for _, to := range r.machines {
			r.net.Limit(from.name, to.name, mbit*1e6/8)
		}
	}
}
