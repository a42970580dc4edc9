package cluster

import (
	"context"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file serves waits for results from this node's own state. fsm/RESULTS.md has the design.

const errNotCaughtUp fsm.NotAppliedError = "this node has not caught up with the leader"

// CatchUp waits until this node's state has every change that was acknowledged before the call. Its errors are those of [Node.Read].
func (n *Node) CatchUp(ctx context.Context) error {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	a, err := n.Read(ctx, fsm.Query{Kind: fsm.QueryQueue}) // It names nothing, and still returns the leader's index.
	if err != nil {
		return err
	}
	if !n.awaitApplied(ctx, a.AppliedIndex) {
		return errNotCaughtUp
	}
	return nil
}

// awaitApplied waits until this node's state has reached a log index. It reports false if ctx ends first.
func (n *Node) awaitApplied(ctx context.Context, index uint64) bool {
	for moved := n.replica.NextBatch(); n.replica.AppliedIndex() < index; moved = n.replica.NextBatch() {
		select {
		case <-moved:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Watch returns the statuses of messages in this node's own state. Until the caller calls leave, it calls wake when one of
// them may have ended, and when the leader changes. The function wake must not block.
func (n *Node) Watch(spool string, refs []fsm.Ref, wake func()) (statuses []fsm.Status, leave func()) {
	drop := n.raft.OnChange(wake)
	statuses, forget := n.replica.Watch(spool, refs, wake)
	return statuses, func() {
		drop()
		forget()
	}
}

// LoadOutput reads the result or the progress in a status from disk or, if that fails, from another node.
func (n *Node) LoadOutput(s *fsm.Status) error { return n.repair.LoadOutput(s) }
