package cluster

import (
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
)

// Do proposes one command and waits for its result. The error is exactly one of
// [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed], wrapped.
func (n *Node) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	return n.do(ctx, c, nil)
}

// do is Do; late takes a result that comes after the caller has given up.
func (n *Node) do(ctx context.Context, c *fsm.Command, late func(fsm.Result)) (fsm.Result, error) {
	call := newCall(1, late)
	call.items[0].cmd = c
	n.carry(ctx, call, callID{})
	n.replica.complete(&call.outs[0])
	return call.outs[0].Result, call.outs[0].Err
}

// DoAll proposes commands together and waits for all. Each has an outcome of its
// own, as from Do; they are applied in their order, but not all at once. Two with
// the same key are not in each other's way: the second is a duplicate of the first.
func (n *Node) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	call := newCall(len(cs), nil)
	for i := range cs {
		call.items[i].cmd = &cs[i]
	}
	n.carry(ctx, call, callID{number: n.calls.Add(1)})
	for i := range call.outs {
		n.replica.complete(&call.outs[i])
	}
	return call.outs
}

// carry offers the commands of a call until each has its outcome.
//
// While there is provably no log that holds a command, it is offered again, so
// that a change of leader costs time rather than errors.
func (n *Node) carry(ctx context.Context, c *call, id callID) {
	ctx, cancel := n.bounded(ctx)
	defer cancel()
	items := c.begin(id)
	again := retry{pause: leaderRetry}
	for begun := time.Now(); len(items) > 0; {
		if !n.life.requests.enter() {
			c.end(items, fsm.ErrClosed)
			return
		}
		changed := n.raft.leaderChanged.wait()
		c.expect(items)
		n.offer(ctx, items)
		c.wait(ctx)
		n.life.requests.exit()
		if items = c.again(items); len(items) == 0 || time.Since(begun) > n.cfg.tuning.leaderWait {
			for _, i := range items {
				c.outs[i.slot].Err = n.explain(c.outs[i.slot].Err)
			}
			return
		}
		if !again.wait(ctx, changed) {
			c.end(items, cancelled(ctx))
			return
		}
	}
}

// retry says when to offer again what was refused. Mostly the next leader rings, so
// that thousands who wait for one need not ask all the time.
type retry struct{ pause time.Duration }

const maxRetryPause = 500 * time.Millisecond

// wait waits for a change, or for a pause that grows as long as there is none. It
// reports false where the caller has no time left.
func (r *retry) wait(ctx context.Context, changed <-chan struct{}) bool {
	timer := time.NewTimer(r.pause)
	defer timer.Stop()
	select {
	case <-changed:
		r.pause = leaderRetry // a leader that has just been elected takes a moment to open
	case <-timer.C:
		r.pause = min(2*r.pause, maxRetryPause)
	case <-ctx.Done():
		return false
	}
	return true
}

// offer offers commands once, here or at the leader. It may reorder the slice.
func (n *Node) offer(ctx context.Context, items []*item) {
	switch leader, stranded := n.raft.leaderID(), n.repair.strandedError(); {
	case stranded != nil:
		refuse(items, stranded)
	case n.raft.serving():
		n.trace(ctx, items[0], "propose", trace.SpanKindInternal)
		n.admission.accept(items...)
	case leader == "" || leader == n.self:
		refuse(items, errNotLeader)
	default: // the leader may be of the version that does not know them
		if items = n.versions.filter(items); len(items) > 0 {
			n.trace(ctx, items[0], "forward", trace.SpanKindClient)
			n.forwarder.submit(items...)
		}
	}
}

// bounded gives a context without a deadline one.
func (n *Node) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, n.cfg.tuning.callTimeout)
}

// wellFormed refuses what would not come out of the log as it went in: an entry
// that cannot be read stops every node.
func wellFormed(c *fsm.Command) bool {
	spooled, named := true, false // names that the command takes
	switch c.Op {
	case fsm.OpAdoptRules, fsm.OpResume:
		return false // which only leaders propose
	case fsm.OpSendInOrder:
		sends := c.Sends()
		if len(sends) > fsm.MaxOrderedSends || slices.ContainsFunc(sends, func(s fsm.Command) bool { return s.Op != fsm.OpSend || !wellFormed(&s) }) {
			return false
		}
	case fsm.OpInit:
		spooled = false
	case fsm.OpPutDocument, fsm.OpDeleteDocument, fsm.OpClaim, fsm.OpSettleClaim, fsm.OpReleaseClaim, fsm.OpMoveMark:
		spooled, named = false, true
	case fsm.OpClaimAndSend, fsm.OpMarkAndSend, fsm.OpOpenJob, fsm.OpStopJob:
		named = true
	}
	switch {
	case c.Op < fsm.OpInit || c.Needs() > fsm.LastVersion,
		spooled && !fsm.ValidName(c.Spool),
		named && !fsm.ValidName(c.Name),
		c.Queue != "" && !fsm.ValidName(c.Queue), c.Op == fsm.OpOpenJob && (c.JobOrder == nil || c.To != "" && !fsm.ValidName(c.To)),
		!c.Patch.Valid(), c.DataBytes() > fsm.MaxPayloadBytes, len(c.Reason) > fsm.MaxReasonBytes, len(c.UID) > 64, len(c.ClusterID) > 64:
		return false
	}
	return true
}
