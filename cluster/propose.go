package cluster

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/publish"
	"github.com/spoolraft/spoolraft/fsm"
)

// Do proposes one command and waits for its result. Any error wraps exactly one of
// [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed].
func (n *Node) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if c.Topic != "" || c.Op == fsm.OpSendInOrder {
		out := n.DoAll(ctx, []fsm.Command{*c})[0]
		return out.Result, out.Err
	}
	return n.do(ctx, c, nil)
}

// do implements [Node.Do]. If the result arrives after the caller has given up, it is passed to the
// function late, which may be nil.
func (n *Node) do(ctx context.Context, c *fsm.Command, late func(fsm.Result)) (fsm.Result, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	out := n.dispatcher.Do(ctx, c, late)
	n.complete(out)
	return out.Result, out.Err
}

// DoAll proposes several commands and waits for all of them. Each has its own outcome, as with [Node.Do].
// They are applied in order, but not atomically. Two of the commands may have the same deduplication key.
// The second is then reported as a duplicate of the first, and not rejected with [fsm.CodeDedupInFlight].
func (n *Node) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	if publish.Concerns(cs) {
		return n.route(ctx, cs)
	}
	return n.doAll(ctx, cs)
}

func (n *Node) doAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	outs := n.dispatcher.DoAll(ctx, cs)
	for i := range outs {
		n.complete(&outs[i])
	}
	return outs
}

// noteOldData sets Max, in the refusal of a node with a full disk, to the size of that node's old data.
func (n *Node) noteOldData(r *fsm.Result) {
	if full := r.FullNode(); full != nil {
		r.Max = n.capacity.OldBytes(full)
	}
}

// Rejection returns the result with which the cluster would reject the message of c, or a zero result. It
// writes nothing. It judges by this node's state, once that has reached the log index or ctx has ended.
func (n *Node) Rejection(ctx context.Context, index uint64, c fsm.Command) fsm.Result {
	n.awaitApplied(ctx, index)
	if c.Topic != "" {
		n.router.Preview(ctx, &c)
	}
	if refusal := n.capacity.Judge(&c, n.capacity.Cost(&c, 1)); refusal != nil {
		r := refusal.Full.Refusal()
		n.noteOldData(&r)
		return r
	}
	return n.replica.Rejection(&c)
}

// offer makes one attempt to submit commands. It passes them to the batcher if this node leads, and to the
// forwarder otherwise. It may reorder items. Only the first command is traced.
func (n *Node) offer(ctx context.Context, items []*propose.Item) {
	switch leader := n.raft.LeaderID(); {
	case n.raft.Serving():
		items[0].Trace(ctx, n.cfg.Tracer, "propose", trace.SpanKindInternal)
		n.admission.Accept(items...)
	case leader == "" || leader == n.self:
		propose.RefuseAll(items, fsm.ErrNoLeader)
	default:
		// Forward the commands to the leader. The leader checks that every member supports them, but a leader on
		// an older release may not recognize them, so this follower checks too.
		if items = n.versions.Filter(items); len(items) > 0 {
			items[0].Trace(ctx, n.cfg.Tracer, "forward", trace.SpanKindClient)
			n.forwarder.Submit(items...)
		}
	}
}

// leaderLink returns the link on which to forward a request, or nil. A leader of the previous release may still be
// below the floor, because it adopts a version only when every member is up.
func (n *Node) leaderLink() *peer.Link {
	l := n.mesh.LeaderLink()
	if n.versions.Adopted() < n.versions.Floor() {
		return nil
	}
	return l
}

// withDeadline adds the default timeout to a context that has no deadline.
func (n *Node) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return withDefaultTimeout(ctx, n.cfg.tuning.callTimeout)
}

func withDefaultTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// explain returns the error to report for a request whose last attempt failed with err. If err is
// fsm.ErrNoLeader although this node knows a leader, explain adds why that leader could not serve the
// request.
func (n *Node) explain(err error) error {
	if why := n.waiting(); why != nil && err == fsm.ErrNoLeader {
		return leaderError{fsm.NotAppliedError(why.Error())}
	}
	leader := n.raft.LeaderID()
	if err != fsm.ErrNoLeader || leader == "" {
		return err
	}
	cause := "is not accepting requests"
	switch v, up := n.mesh.View(leader); {
	case leader != n.self && !up:
		cause = "cannot be reached from this node"
	case v.Full, leader == n.self && n.disk.Full():
		cause = "has a full disk and is transferring leadership"
	case leader != n.self:
	case !n.raft.Serving():
		cause = "is still taking over or transferring leadership"
	case !n.logTime.Trusted():
		cause = "has not compared its clock with a quorum yet"
	default:
		cause = "gets no confirmation from a quorum"
	}
	return leaderError{fsm.NotAppliedError("the leader, " + leader.Node() + ", " + cause)}
}

// waiting returns why this node takes no part in a cluster yet, or nil.
func (n *Node) waiting() error {
	if n.raft.Instance() == nil {
		return n.joiner.Waiting()
	}
	return n.versions.Waiting()
}

// leaderError is an fsm.ErrNoLeader with a more exact cause.
type leaderError struct{ fsm.NotAppliedError }

func (e leaderError) Unwrap() []error { return []error{e.NotAppliedError, fsm.ErrNoLeader} }
