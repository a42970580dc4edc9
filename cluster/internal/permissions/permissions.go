// Package permissions covers the work of a node that the log does not check, because it needs no command and
// no linearizable read. It confirms such work's permit with the leader, and finds the members that could not do
// so because they have missed a change. The section "API keys" of httpapi/DESIGN.md gives the reasons.
package permissions

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// confirmTimeout is how long a leader may take to confirm a permit before this node counts as cut off.
	confirmTimeout = time.Second
	// spreadTimeout is how long a reachable member may take to apply a change of permissions.
	spreadTimeout = 2 * time.Second
	// A member usually applies a change within the first pause between two pings. Later pauses double.
	firstSpreadPause = time.Millisecond
	maxSpreadPause   = 8 * time.Millisecond
)

// emptyQuery costs nothing, and works in every state. Its answer has only a code and the applied index.
var emptyQuery = fsm.Query{Kind: fsm.QueryDocument, Document: fsm.APIKeyDocument}

// Config holds what a [Checker] needs from its node.
type Config struct {
	Raft       *raftview.View
	Mesh       *mesh.Mesh
	LeaderWait time.Duration // how long a node that has just started may need to find the leader

	Applied func() uint64                                             // returns this node's applied index
	Read    func(context.Context, fsm.Query) (fsm.QueryResult, error) // reads at the leader, with the context's permit
}

// Checker asks the other members about permissions.
type Checker struct {
	cfg       Config
	startedAt time.Time
}

// New returns the checker of a node that has just loaded its data directory.
func New(cfg Config) *Checker { return &Checker{cfg, time.Now()} }

func (c *Checker) reachesLeader() bool { return c.cfg.Raft.Serving() || c.cfg.Mesh.LeaderLink() != nil }

// Confirm implements [permit.Confirmer]. A node that has just started knows only the permissions in its
// snapshot, and cannot tell yet whether it is cut off. It therefore waits for a leader first.
func (c *Checker) Confirm(ctx context.Context) error {
	if permit.Of(ctx) == nil {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok { // A leader that hangs must leave the work most of its time.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4)
		defer cancel()
	}
	for again := raftview.NewBackoff(); time.Since(c.startedAt) < c.cfg.LeaderWait; {
		if changed := c.cfg.Raft.Changed(); c.reachesLeader() || !again.Wait(ctx, changed) {
			break
		}
	}
	if !c.reachesLeader() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	_, err := c.cfg.Read(ctx, emptyQuery)
	if withdrawn, ok := errors.AsType[permit.Withdrawn](err); ok {
		return withdrawn
	}
	return nil
}

// Uninformed waits briefly until every member has applied the changes that were acknowledged before the call.
// It returns the names of the members that are not known to have done so.
func (c *Checker) Uninformed(ctx context.Context) (nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	behind := append([]member.ID{c.cfg.Raft.Self()}, c.cfg.Raft.Peers()...)
	if a, err := c.cfg.Read(ctx, emptyQuery); err == nil {
		for waiting, pause := true, firstSpreadPause; waiting; pause = min(2*pause, maxSpreadPause) {
			c.cfg.Mesh.Refresh(ctx, behind)
			behind = slices.DeleteFunc(behind, func(id member.ID) bool { return c.appliedBy(id) >= a.AppliedIndex })
			waiting = slices.ContainsFunc(behind, c.cfg.Mesh.Alive) && sleep.For(ctx, pause)
		}
	}
	for _, id := range behind {
		nodes = append(nodes, id.Node())
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (c *Checker) appliedBy(id member.ID) uint64 {
	if id == c.cfg.Raft.Self() {
		return c.cfg.Applied()
	}
	status, _ := c.cfg.Mesh.View(id)
	return status.Applied
}
