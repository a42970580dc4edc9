package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/repair"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

// A query and its result take over a kilobyte, and each call that passes them by value adds copies to the stack of a
// request. The unexported functions therefore take a pointer to the query, and fill in a result that the caller owns.

const maxHeavyReads = 8 // limits concurrent expensive queries, each of which holds a copy-on-write view of the state (an [fsm.Image])

// Read runs a linearizable query: it sees every change that was acknowledged before the read
// began. A read changes nothing, so any error wraps [fsm.ErrNotApplied] or [fsm.ErrClosed].
//
// A read also makes the leader send its commit index to the followers at once. The caller can therefore
// wait for any node to reach the result's applied index, even if no further entry follows.
func (n *Node) Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	holder := permit.Of(ctx)
	for {
		if holder != nil {
			q.Permit = holder.Permit()
		}
		var a fsm.QueryResult
		if err := n.readAtLeader(ctx, &q, &a); err != nil {
			return fsm.QueryResult{}, err
		}
		if holder == nil || a.Code != fsm.CodeStalePermit {
			return a, nil
		}
		if err := permit.Renew(ctx); err != nil {
			return fsm.QueryResult{}, err
		}
	}
}

// readAtLeader runs a query at the leader, and waits for one if necessary.
func (n *Node) readAtLeader(ctx context.Context, q *fsm.Query, a *fsm.QueryResult) error {
	again := raftview.NewBackoff()
	for begun := time.Now(); ; {
		if !n.life.Requests().Enter() {
			return fsm.ErrClosed
		}
		changed := n.raft.Changed()
		err := n.readOnce(ctx, q, a)
		n.life.Requests().Exit()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return propose.Cancelled(ctx)
		}
		if err == repair.ErrUnread {
			return err
		}
		if time.Since(begun) > n.cfg.tuning.leaderWait {
			return n.readFailure(err)
		}
		if !again.Wait(ctx, changed) {
			return propose.Cancelled(ctx)
		}
	}
}

// readFailure returns the error of a read that has waited long enough. Unless its last attempt met a more specific
// cause, the cause is the lack of a leader.
func (n *Node) readFailure(last error) error {
	if last != fsm.ErrNoLeader && errors.Is(last, fsm.ErrNotApplied) {
		return last
	}
	return n.explain(fsm.ErrNoLeader)
}

// ReadStale runs a query on this node's own state, which may be stale. It works without a
// leader.
func (n *Node) ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	if !n.life.Requests().Enter() {
		return fsm.QueryResult{}, fsm.ErrClosed
	}
	defer n.life.Requests().Exit()
	if n.Rules() < n.versions.Floor() {
		return fsm.QueryResult{}, fsm.ErrNoState
	}
	var a fsm.QueryResult
	if err := n.readLocal(ctx, &q, &a); err != nil {
		return fsm.QueryResult{}, err
	}
	return a, nil
}

// readOnce makes one attempt to run a query at the leader, which may be this node.
func (n *Node) readOnce(ctx context.Context, q *fsm.Query, a *fsm.QueryResult) error {
	if n.raft.Serving() {
		if !n.confirmer.Await(ctx) {
			return fsm.ErrNoLeader
		}
		defer n.transport.AnnounceCommit()
		return n.readLocal(ctx, q, a)
	}
	l := n.leaderLink()
	if l == nil {
		return fsm.ErrNoLeader
	}
	return readOver(ctx, l, q, a)
}

// readOver sends a query over the link to the leader, and waits for the result.
func readOver(ctx context.Context, l *peer.Link, q *fsm.Query, a *fsm.QueryResult) error {
	behind := &fsm.BehindError{Nodes: []string{l.Peer.Node()}}
	if !mesh.SupportsVersion(l, q.Needs()) {
		return behind
	}
	doc, err := json.Marshal(*q) // Passing the pointer would move the query of every read to the heap.
	if err != nil {
		*a = fsm.QueryResult{Code: fsm.CodeInvalidCommand}
		return nil
	}
	type reply struct {
		a   fsm.QueryResult
		err error
	}
	ch := make(chan reply, 1)
	id := l.Request(peer.FrameRead, doc, func(f peer.Frame, err error) bool {
		r := reply{err: err}
		if err == nil {
			r.a, r.err = decodeQueryResult(f.Payload)
		}
		if r.err == errLaterRequest {
			r.err = behind
		}
		ch <- r
		return true
	})
	select {
	case r := <-ch:
		*a = r.a
		return r.err
	case <-ctx.Done():
		l.Abandon(id)
		return propose.Cancelled(ctx)
	}
}

// maxScans limits the searches that scan a spool. They can take seconds, so they have slots of their own, and
// hold up neither statistics nor other searches.
const maxScans = 1

func (n *Node) slotsFor(q *fsm.Query) chan struct{} {
	if q.Scan {
		return n.scans
	}
	return n.heavyReads
}

// readLocal runs a query on this node's state.
func (n *Node) readLocal(ctx context.Context, q *fsm.Query, a *fsm.QueryResult) error {
	if !q.Light() {
		slots := n.slotsFor(q)
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return propose.Cancelled(ctx)
		}
		q.Abandoned = func() bool { return ctx.Err() != nil }
	}
	n.readState(q, a)
	if q.Abandoned != nil && q.Abandoned() {
		return propose.Cancelled(ctx)
	}
	return n.repair.Load(a)
}

// readState runs a query on this node's state, and adds the numbers of waiting long polls to the
// statistics. Only a leader knows these numbers.
func (n *Node) readState(q *fsm.Query, a *fsm.QueryResult) {
	*a = n.replica.Read(*q)
	for i := range a.Queues {
		a.Queues[i].Stats.WaitingConsumers = uint64(n.waits.Count(q.Spool, a.Queues[i].Name))
	}
	if q.Kind == fsm.QueryStats {
		a.Sum.WaitingConsumers = uint64(n.waits.CountSpool(q.Spool))
	}
	if a.Diagnosis != nil {
		n.addShortages(q.Spool, a.Diagnosis)
	}
}

// addShortages completes a diagnosis with what the members lack, which is not replicated.
func (n *Node) addShortages(spool string, d *fsm.Diagnosis) {
	for _, s := range n.capacity.Shortages() {
		if s.RejectsAll() {
			d.Lacking = string(s.Resource)
		}
	}
	send := func(queue string) *fsm.Command { return &fsm.Command{Op: fsm.OpSend, Spool: spool, Queue: queue} }
	for _, queue := range [...]string{d.MostMemory, d.MostDisk} {
		if r := n.capacity.Judge(send(queue), propose.Cost{}); r != nil && r.Full.Holder != "" && r.Retry == nil {
			d.Lacking, d.Holder, d.Holds = r.Full.On, r.Full.Holder, r.Full.Holds
			break
		}
	}
	d.LacksKeyMemory = n.capacity.JudgeKeys(send(d.MostKeys)) != nil
}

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

// Watch returns the statuses of messages in this node's own state, as fsm/RESULTS.md describes. Until the caller calls leave, it calls wake when one of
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
