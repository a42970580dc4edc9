// Package discovery lets nodes find each other, by gossip or within one process.
//
// Its results are only hints: a node's last known address, and what the node announces about
// itself. The Raft configuration alone decides which nodes are members of the cluster.
package discovery

import (
	"sync"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// Peer is what a node announces about itself before any connection is made.
type Peer struct {
	NodeID     string
	InstanceID string
	ClusterID  string // empty until the node is in a cluster
	HasState   bool   // whether the node is or was a member of a cluster
	Expect     int
	Address    string      // the address of the peer port
	Started    int64       // increases with every start of the node; the announcement with the highest value is used
	Version    int         // the version of the peer protocol
	Knows      fsm.Version // the latest log version that the node supports

	Manual   bool   `json:",omitempty"` // the node has no cluster, and only an operator may bootstrap one with it
	Reset    bool   `json:",omitempty"` // a reset, a restore or a recovery has replaced the node's earlier data
	Replaces string `json:",omitempty"` // the ids of the clusters that the node's cluster has replaced, separated by spaces
	Rival    string `json:",omitempty"` // another cluster that the node has met
	Phase    Phase  `json:",omitempty"`

	LastWriteMs int64  `json:",omitempty"` // the log time of the last write that the node holds; set only while it meets another cluster
	Messages    string `json:",omitempty"` // the number of messages in the cluster; set only by a leader, while it meets another cluster

	Seed   bool   `json:"-"` // whether the node is at one of this node's join addresses
	gossip string // the node's gossip address, if it has one
}

// Phase says what keeps a node that has a cluster from serving. It is 0 for most nodes.
type Phase uint8

// Waiting means that the node has restored or recovered data and does not serve it, or is left over from a
// cluster that has been replaced.
const Waiting Phase = 1

func (p *Peer) ID() member.ID { return member.IDOf(p.NodeID, p.InstanceID) }

// Foreign reports whether the node belongs to a cluster other than the given one. It returns
// false if either cluster id is empty.
func (p *Peer) Foreign(cluster string) bool {
	return cluster != "" && p.ClusterID != "" && p.ClusterID != cluster
}

// Service finds nodes and carries their announcements. It makes no decisions about membership.
type Service interface {
	// Start announces self.
	Start(self Peer) error
	// Update replaces this node's announcement.
	Update(self Peer)
	// Peers returns the other nodes that are currently alive.
	Peers() []Peer
	// Heard records an announcement that did not arrive through discovery. It ignores the announcement if a
	// newer one is already known.
	Heard(p Peer)
	// Confirm records the address of the process that this node has accepted as a cluster member. That address
	// overrides the announcements of any other process with the member's id, even newer announcements. Such a
	// process has either exited, or is running on a copy of the member's data directory.
	Confirm(p Peer)
	// Forget drops what the service knows about a node that has left the cluster permanently.
	Forget(nodeID, instanceID string)
	// Address returns a node's last known address.
	Address(nodeID, instanceID string) (address string, ok bool)
	// Close announces that this node is leaving, and stops the service.
	Close() error
}

// Hub lets the nodes of one process find each other.
type Hub struct {
	mu      sync.Mutex
	members map[*hubMember]struct{}
	last    map[member.ID]Peer
}

// NewHub returns a hub without members.
func NewHub() *Hub {
	return &Hub{members: make(map[*hubMember]struct{}), last: make(map[member.ID]Peer)}
}

// Service returns a new service for one node of the process.
func (h *Hub) Service() Service { return &hubMember{hub: h} }

type hubMember struct {
	hub  *Hub
	self Peer
}

func (m *hubMember) Start(self Peer) error {
	m.Update(self)
	return nil
}

func (m *hubMember) Update(self Peer) {
	h := m.hub
	h.mu.Lock()
	m.self = self
	h.members[m] = struct{}{}
	h.mu.Unlock()
	m.Heard(self)
}

func (m *hubMember) Heard(p Peer) {
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	if p.Started >= m.hub.last[p.ID()].Started {
		m.hub.last[p.ID()] = p
	}
}

func (m *hubMember) Confirm(p Peer) {
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	if p.Started != m.hub.last[p.ID()].Started {
		m.hub.last[p.ID()] = p
	}
}

func (m *hubMember) Peers() (peers []Peer) {
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	for other := range m.hub.members {
		if other != m {
			peers = append(peers, other.self)
		}
	}
	return peers
}

// Forget implements [Service]. It does nothing, because all nodes share the hub's records, and the records
// end with the process anyway.
func (m *hubMember) Forget(string, string) {}

func (m *hubMember) Address(nodeID, instanceID string) (string, bool) {
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	p, ok := m.hub.last[member.IDOf(nodeID, instanceID)]
	return p.Address, ok
}

func (m *hubMember) Close() error {
	m.hub.mu.Lock()
	delete(m.hub.members, m)
	m.hub.mu.Unlock()
	return nil
}
