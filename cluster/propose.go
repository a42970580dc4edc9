package cluster

import (
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/cluster/internal/publish"
	"github.com/spoolraft/spoolraft/fsm"
)

// Do proposes one command and waits for its result. Any error wraps exactly one of
// [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed].
func (n *Node) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if c.Topic != "" {
		out := n.route(ctx, []fsm.Command{*c})[0]
		return out.Result, out.Err
	}
	return n.do(ctx, c, nil)
}

// do implements Do. If late is not nil, it receives a result that arrives after the caller has
// given up.
func (n *Node) do(ctx context.Context, c *fsm.Command, late func(fsm.Result)) (fsm.Result, error) {
	call := newCall(1, late)
	call.items[0].cmd = c
	n.dispatch(ctx, call, callID{})
	n.replica.complete(&call.outs[0])
	return call.outs[0].Result, call.outs[0].Err
}

// DoAll proposes several commands and waits for all of them. Each has its own outcome, as with
// Do. They are applied in order, but not atomically. If two have the same deduplication key,
// the second is reported as a duplicate of the first and not as in flight.
func (n *Node) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	if publish.Concerns(cs) {
		return n.route(ctx, cs)
	}
	return n.doAll(ctx, cs)
}

func (n *Node) doAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	call := newCall(len(cs), nil)
	for i := range cs {
		call.items[i].cmd = &cs[i]
	}
	n.dispatch(ctx, call, callID{number: n.calls.Add(1)})
	for i := range call.outs {
		n.replica.complete(&call.outs[i])
	}
	return call.outs
}

// dispatch offers the commands of a call until each has an outcome.
//
// It retries a command as long as the command is provably in no log, so that a leader change
// causes a delay instead of errors.
func (n *Node) dispatch(ctx context.Context, c *call, id callID) {
	ctx, cancel := n.withDeadline(ctx)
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

// retry is the backoff for a rejected request. A leader change usually ends the wait, so
// thousands of waiting requests need not poll often.
type retry struct{ pause time.Duration }

const maxRetryPause = 500 * time.Millisecond

// wait blocks until changed is closed or the pause has passed, and doubles the pause if nothing
// changed. It reports false if ctx ends first.
func (r *retry) wait(ctx context.Context, changed <-chan struct{}) bool {
	timer := time.NewTimer(r.pause)
	defer timer.Stop()
	select {
	case <-changed:
		r.pause = leaderRetry // A newly elected leader needs a moment before it serves.
	case <-timer.C:
		r.pause = min(2*r.pause, maxRetryPause)
	case <-ctx.Done():
		return false
	}
	return true
}

// offer submits commands once, to this node's batcher if it leads and to the forwarder
// otherwise. It may reorder the slice.
func (n *Node) offer(ctx context.Context, items []*item) {
	switch leader, stranded := n.raft.leaderID(), n.repair.strandedError(); {
	case stranded != nil:
		refuse(items, stranded)
	case n.raft.serving():
		n.trace(ctx, items[0], "propose", trace.SpanKindInternal)
		n.admission.accept(items...)
	case leader == "" || leader == n.self:
		refuse(items, errNotLeader)
	default: // The follower checks versions too, because the leader may be too old to know the commands.
		if items = n.versions.filter(items); len(items) > 0 {
			n.trace(ctx, items[0], "forward", trace.SpanKindClient)
			n.forwarder.submit(items...)
		}
	}
}

// withDeadline adds the default timeout to a context that has no deadline.
func (n *Node) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, n.cfg.tuning.callTimeout)
}

// wellFormed reports whether a command would decode from the log exactly as it was encoded. An
// entry that cannot be decoded would stop every node.
func wellFormed(c *fsm.Command) bool {
	spooled, named := true, false // whether the command needs a valid Spool and Name
	switch c.Op {
	case fsm.OpAdoptRules, fsm.OpResume:
		return false // Only the leader itself proposes these.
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
		c.Topic != "" && !fsm.ValidTopicName(c.Topic), !c.Route.Valid(),
		!c.Patch.Valid(), c.DataBytes() > fsm.MaxPayloadBytes, len(c.Reason) > fsm.MaxReasonBytes, len(c.UID) > 64, len(c.ClusterID) > 64:
		return false
	}
	return true
}
