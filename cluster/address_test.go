package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/test/await"
)

// deafDiscovery prefers the addresses in its own hub to those of the wrapped service. Once the hub has a
// peer's address, only a call of Heard can change that address.
type deafDiscovery struct {
	discovery.Service
	hub *discovery.Hub // the addresses that the node learned from connections
}

func (d deafDiscovery) Heard(p discovery.Peer) { d.hub.Service().Heard(p) }

func (d deafDiscovery) Address(node, instance string) (string, bool) {
	if at, ok := d.hub.Service().Address(node, instance); ok {
		return at, true
	}
	return d.Service.Address(node, instance)
}

// A node restarts with another address, which the others learn only when it connects to them.
func TestPeersReportTheirAddress(t *testing.T) {
	virtual(t, func(t *testing.T) {
		frozen := make(map[string]*discovery.Hub)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			if frozen[name] == nil {
				frozen[name] = discovery.NewHub()
			}
			cfg.Discovery = deafDiscovery{cfg.Discovery, frozen[name]}
		})
		c.settled()
		moved := c.otherNames(name(c.leader()))[0]
		// From here on, discovery gives the other nodes no new addresses.
		for _, n := range c.others() {
			for _, other := range c.others(name(n)) {
				frozen[name(n)].Service().Heard(other.announcement())
			}
		}
		old := c.addressOf(moved)
		c.stop(moved)
		back := c.start(moved)
		if c.addressOf(moved) == old {
			t.Fatal("the address did not change")
		}
		begun := time.Now()
		c.leader()
		for _, n := range c.others(moved) {
			await.Until(t, "the others reach it", func() bool { return n.mesh.Link(back.self) != nil })
		}
		t.Logf("reached after %v", time.Since(begun))
		c.settled()
	})
}

// A peer announces the same address as this node, as happens if two machines both advertise an address
// that is valid only locally. The dial error must mention --advertise.
func TestAPeerAtTheNodesOwnAddressIsReported(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		other := announced("b", func(p *discovery.Peer) { p.Address = n.peerAddress() })
		n.discovery.Heard(other)
		conn, err := n.dialer.Dial(n.ClusterID(), peer.KindLink, other.ID(), testTimeout)
		if err == nil {
			conn.Close()
		}
		if err == nil || !strings.Contains(err.Error(), "--advertise") {
			t.Errorf("it says %v", err)
		}
	})
}
