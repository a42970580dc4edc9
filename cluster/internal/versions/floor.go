package versions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file takes a data directory from an earlier log version to the floor. Until the directory records the
// floor, the node exchanges only its status, so the release that wrote the directory can still start on it.

const seeSteps = ". See docs/operations/upgrades.md#upgrade-from-an-older-release"

// Floor returns the lowest log version at which this node serves.
func (g *Gate) Floor() fsm.Version { return g.cfg.Floor }

// BelowFloor reports whether the node has a log, and its data directory does not record the floor yet. The node
// must then open no Raft connection, because a member that accepted one would record the floor.
func (g *Gate) BelowFloor() bool { return g.cfg.Raft.Instance() != nil && g.LogVersion() < g.cfg.Floor }

// Waiting returns nil unless the node is [Gate.BelowFloor]. The error names the steps to take.
func (g *Gate) Waiting() error {
	if !g.BelowFloor() {
		return nil
	}
	why := g.obstacle()
	if why == "" {
		why = "it is about to upgrade its data"
	}
	return fmt.Errorf("this node does not serve, because its data is older than log version %d, and %s", g.cfg.Floor, why)
}

// obstacle says what keeps this node from recording the floor, or returns "".
func (g *Gate) obstacle() string {
	const goBack = ". This node has changed nothing, so you can also start it with its previous release again" + seeSteps
	old, lagging := g.cfg.Mesh.TooOld(), g.lagging()
	switch {
	case len(old) > 0:
		return TooOld(names(old)) + goBack
	case len(lagging) > 0:
		return Unfinished(names(lagging)) + goBack
	case !g.reachesQuorum():
		return "too few voters are running to upgrade it. Start the other nodes with this release" + goBack
	case g.metEarlier.Load():
		return "it has met a member with an earlier release, which has stopped since. To upgrade, start that member with this release, or restart this node" + goBack
	}
	return ""
}

// lagging returns the reachable members that support the floor, but serve below it.
func (g *Gate) lagging() []member.ID {
	return slices.DeleteFunc(g.cfg.Raft.Peers(), func(id member.ID) bool {
		status, reached := g.cfg.Mesh.View(id)
		return !reached || !status.ServesBelow(g.cfg.Floor)
	})
}

func (g *Gate) reachesQuorum() bool {
	voters, present := 0, 0
	for _, server := range g.cfg.Raft.Servers() {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		id := member.ID(server.ID)
		if _, reached := g.cfg.Mesh.View(id); reached || id == g.cfg.Raft.Self() {
			present++
		}
	}
	return present > voters/2
}

// TooOld names the way out for a node that has met members whose release does not support the floor.
func TooOld(nodes string) string {
	return "the release on " + nodes + " is too old to run beside this one. To upgrade, stop all nodes, and then start them with this release"
}

// Unfinished names the way out for a node that has met members which support the floor, but serve below it.
func Unfinished(nodes string) string {
	return "the previous upgrade is not finished on " + nodes + ". To continue, run spoolraft cluster finish-upgrade with the address of a node that serves. If none does, stop all nodes, and then start them with this release"
}

func names(ids []member.ID) string {
	var nodes []string
	for _, id := range ids {
		nodes = append(nodes, id.Node())
	}
	slices.Sort(nodes)
	return strings.Join(nodes, ", ")
}

// reachFloor records the floor once a quorum is running, unless this process has met a member that would serve
// below it. The other members follow (see [Gate.Follow]), and whoever they elect adopts the floor before it serves.
//
// Such a member may stop because it has crashed, or because the operator is going back. So its absence permits
// nothing, and the step is left to a process that was started after it had stopped.
func (g *Gate) reachFloor() {
	if !g.BelowFloor() {
		return
	}
	g.cfg.Mesh.Reach() // A member that was down at the last dial may be running now.
	if len(g.cfg.Mesh.TooOld())+len(g.lagging()) > 0 {
		g.metEarlier.Store(true)
	}
	if g.obstacle() == "" {
		g.persistMinVersion(g.cfg.Floor)
		return
	}
	if why := g.Waiting(); why != nil && why.Error() != g.warned {
		g.warned = why.Error()
		g.cfg.Log.Warn(g.warned)
	}
}

// Warnings tells an operator about this node's wait for the floor, or about the members that cannot follow it there.
func (g *Gate) Warnings() []string {
	if why := g.Waiting(); why != nil {
		return []string{why.Error()}
	}
	if old := g.cfg.Mesh.TooOld(); len(old) > 0 {
		return []string{"the release on " + names(old) + " cannot read the cluster's log: restart each such node with the release of the others"}
	}
	return nil
}
