package cluster

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/test/support/await"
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

// restartAnnouncing restarts a node on its old port, where the others still find it.
func restartAnnouncing(c *ailingCluster, node, address string) {
	c.t.Helper()
	cfg := c.config(node)
	cfg.PeerListen = c.nodes[node].acceptor.Addr().String()
	cfg.Advertise = address
	c.stop(node)
	n, err := Start(c.t.Context(), cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[node] = n
	c.settled()
}

// aliasNetwork gives a port a second address.
type aliasNetwork struct {
	Network
	aliases *sync.Map
}

func (n aliasNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	if target, ok := n.aliases.Load(address); ok {
		address = target.(string)
	}
	return n.Network.Dial(ctx, address)
}

func TestTheStatusWarnsOfAnAddressThatNobodyReaches(t *testing.T) {
	const announced, warning = "172.17.0.1:7000", "b announces the address 172.17.0.1:7000"
	const trialRound = 2 * health.TrialInterval
	virtual(t, func(t *testing.T) {
		var aliasesOfC sync.Map
		c := newAilingCluster(t, func(name string, cfg *Config) {
			if name == "c" {
				cfg.Network = aliasNetwork{cfg.Network, &aliasesOfC}
			}
		})
		actual := c.addressOf("b")
		restartAnnouncing(c, "b", announced)
		time.Sleep(trialRound)
		c.expect(true, 1, 0, warning)

		aliasesOfC.Store(announced, actual)
		time.Sleep(trialRound)
		c.expect(true, 1, 0)

		aliasesOfC.Clear()
		lead(t, c.testCluster, "b")
		time.Sleep(trialRound)
		c.expect(true, 1, 1, warning)

		lead(t, c.testCluster, "a")
		restartAnnouncing(c, "b", "")
		time.Sleep(trialRound)
		c.expect(true, 1, 2)
	})
}
