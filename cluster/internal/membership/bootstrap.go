package membership

import (
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/meeting"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// MaxInitialMembers is the largest number of nodes that can bootstrap a cluster together.
	MaxInitialMembers = 9
	// maxSeen limits the search for the initial members of an existing cluster. The function [join] looks for
	// a subset of the discovered nodes whose ids produce that cluster's id. It skips the search if there are
	// more than maxSeen nodes.
	maxSeen = 16
)

// verdict is what a node without state decides to do, given the nodes that it has discovered.
type verdict struct {
	initialMembers []member.ID // if set, the initial members of the cluster to bootstrap
	join           string      // if set, the id of the cluster to join
	why            string      // why the node must keep waiting
	warn           bool        // whether an operator must act
	manual         bool        // no cluster was found, and only an operator may bootstrap one
}

// judge decides whether self should bootstrap a cluster, join one or wait. All nodes that see the same
// peers choose the same initial members, so they need no coordinator.
//
// The other nodes may already have bootstrapped a cluster that includes this node. This node recognizes
// such a cluster by its id, which is derived from the ids of the initial members.
func judge(self discovery.Peer, others []discovery.Peer, floor fsm.Version) verdict {
	others, why := meeting.View{Self: self, Peers: others}.Joinable()
	if why != "" {
		return verdict{why: why, warn: true}
	}
	ids := []member.ID{self.ID()}
	clusters := make(map[string]bool)
	for _, p := range others {
		switch {
		case p.Version != self.Version:
			return verdict{why: "node " + p.NodeID + " uses another version of the peer protocol", warn: true}
		case p.NodeID == self.NodeID && p.ClusterID != "":
			clusters[p.ClusterID] = true // A member already has this node's name. Ask to join its cluster, which decides whether this node replaces that member.
			continue
		case p.NodeID == self.NodeID:
			return verdict{why: "another node has this node's id: give each its own", warn: true}
		case p.HasState || p.ClusterID != "":
			clusters[p.ClusterID] = true
		case p.Expect != self.Expect:
			return verdict{why: "node " + p.NodeID + " has a different --expect: give all nodes the same value", warn: true, manual: self.Manual}
		}
		ids = append(ids, p.ID())
	}
	slices.Sort(ids)
	if len(clusters) > 0 {
		return join(self, ids, clusters)
	}
	v := verdict{manual: self.Manual || slices.ContainsFunc(others, func(p discovery.Peer) bool { return p.Manual })}
	old := slices.IndexFunc(others, func(p discovery.Peer) bool { return p.Knows < floor })
	switch {
	case old >= 0:
		v.why, v.warn = versions.TooOld(others[old].NodeID), true
	case len(ids) < self.Expect:
		v.why = "waiting for more nodes"
	case len(ids) > self.Expect:
		v.why = fmt.Sprintf("%d nodes were found and --expect is %d: stop those that do not belong, or restart all with --expect %[1]d", len(ids), self.Expect)
		v.warn = true
	default:
		v.initialMembers = ids
	}
	return v
}

func join(self discovery.Peer, ids []member.ID, clusters map[string]bool) verdict {
	var found []member.ID
	if len(ids) <= maxSeen {
		subsets(ids, self.Expect, func(set []member.ID) bool {
			if slices.Contains(set, self.ID()) && clusters[member.ClusterOf(set)] {
				found = slices.Clone(set)
			}
			return found == nil
		})
	}
	if found != nil {
		return verdict{initialMembers: found}
	}
	for cluster := range clusters {
		return verdict{join: cluster}
	}
	return verdict{}
}

// subsets calls yield for every subset of ids that has n elements, until yield returns false.
func subsets(ids []member.ID, n int, yield func([]member.ID) bool) bool {
	set := make([]member.ID, 0, n)
	var pick func(from int) bool
	pick = func(from int) bool {
		if len(set) == n {
			return yield(set)
		}
		for i := from; i <= len(ids)-(n-len(set)); i++ {
			set = append(set, ids[i])
			if !pick(i + 1) {
				return false
			}
			set = set[:len(set)-1]
		}
		return true
	}
	return pick(0)
}

// sharedBy returns the latest log version that all initial members support.
func sharedBy(initialMembers []member.ID, self discovery.Peer, others []discovery.Peer) fsm.Version {
	v := self.Knows
	for _, p := range others {
		if slices.Contains(initialMembers, p.ID()) {
			v = min(v, p.Knows)
		}
	}
	return v
}
