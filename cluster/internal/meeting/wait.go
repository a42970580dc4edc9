package meeting

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
)

// InTheWay returns the nodes that keep a restored or recovered node from serving.
func (v View) InTheWay() []discovery.Peer {
	return where(v.Peers, func(p discovery.Peer) bool {
		hasFoundUs := p.Foreign(v.Self.ClusterID) && p.Rival == v.Self.ClusterID
		return hasFoundUs || v.isRival(p)
	})
}

// Awaited returns the names that a restored or recovered node waits for, given those that it waited for before.
// Both lists are separated by spaces. A node that was in the way stays there until it appears without a
// cluster, because otherwise its restart would let the restored data serve.
func (v View) Awaited(before string) string {
	names := slices.DeleteFunc(strings.Fields(before), func(name string) bool {
		return slices.ContainsFunc(v.Peers, func(p discovery.Peer) bool { return p.NodeID == name && isEmpty(p) })
	})
	for _, p := range v.InTheWay() {
		if p.NodeID != v.Self.NodeID {
			names = append(names, p.NodeID)
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}
