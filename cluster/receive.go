package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/repair"
	"github.com/spoolraft/spoolraft/fsm"
)

// Receive leases the message that has been visible longest in a queue. The result's code is
// [fsm.CodeEmpty] if no message is visible. If ctx has ended when the lease is granted, Receive releases
// the lease. The error is [fsm.ErrUnknown] only if the request reached the leader and got no response.
func (n *Node) Receive(ctx context.Context, spool, queue string) (fsm.Result, error) {
	return n.ReceiveWith(ctx, &fsm.Command{Op: fsm.OpReceive, Spool: spool, Queue: queue})
}

// ReceiveMany is like Receive for up to count messages. Their payloads total at most maxBytes,
// but the first message is granted whatever its size.
func (n *Node) ReceiveMany(ctx context.Context, spool, queue string, count, maxBytes uint32) (fsm.Result, error) {
	return n.ReceiveWith(ctx, &fsm.Command{Op: fsm.OpReceiveMany, Spool: spool, Queue: queue, Count: count, MaxBytes: maxBytes})
}

// ReceiveWith is like [Node.Receive] for any [fsm.OpReceive] or [fsm.OpReceiveMany] command. If the
// command has an idempotency key ([fsm.Command.ReceiveKey]), a retry with the same key gets the same
// leases. ReceiveWith therefore does not release such a command's leases when ctx ends: the client may
// already have retried, and be using them. The caller must not reuse c, because a release can follow the return.
func (n *Node) ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if c.ReceiveKey != (fsm.Fingerprint{}) {
		return n.Do(ctx, c)
	}
	releaseLeases := func(r fsm.Result) {
		if r.Code == fsm.CodeOK {
			n.releaseLeases(c.Spool, r)
		}
	}
	res, err := n.do(ctx, c, releaseLeases)
	if err == nil && repair.Skipped(&res) {
		for end := time.Now().Add(repair.MaxSkipTime); err == nil && repair.Skipped(&res) && time.Now().Before(end); {
			res, err = n.do(ctx, c, releaseLeases)
		}
	}
	if err == nil && ctx.Err() != nil {
		releaseLeases(res)
		return fsm.Result{}, propose.Cancelled(ctx)
	}
	return res, err
}

// ExpectsMessage reports whether a receive would find a message in this node's own state, which may be out of date.
func (n *Node) ExpectsMessage(spool, queue string) bool {
	p, _ := n.replica.Receivable(spool, queue)
	return p.Code == fsm.CodeOK
}

// QueueSettings returns the settings of a queue from this node's own state, or the zero value if it has no such queue.
func (n *Node) QueueSettings(spool, queue string) fsm.Settings {
	return n.replica.QueueSettings(spool, queue)
}

// QueueName returns the name of the queue with a number from this node's own state, or "" if it has no such queue.
func (n *Node) QueueName(spool string, number uint64) string {
	return n.replica.QueueName(spool, number)
}

// Probe asks the leader about a receive without leasing anything. If the receive would fail or find nothing,
// final is true, and the other results are those of the receive. Otherwise the caller must still run it.
func (n *Node) Probe(ctx context.Context, receive fsm.Command) (r fsm.Result, final bool, err error) {
	receive.Op, receive.Count = fsm.OpReceiveMany, 0
	if r, err = n.Do(ctx, &receive); errors.Is(err, fsm.ErrUnknown) {
		err = errNotProbed
	}
	return r, r.Code != fsm.CodeInvalidCommand, err
}

const errNotProbed fsm.NotAppliedError = "the leader did not say whether the queue has a message"

// releaseLeases releases, in the background, the leases of a receive whose caller has gone.
func (n *Node) releaseLeases(spool string, r fsm.Result) {
	deliveries := r.Deliveries
	if len(deliveries) == 0 {
		deliveries = []fsm.Delivery{{ID: r.ID, Moves: r.Moves}}
	}
	releases := make([]fsm.Command, len(deliveries))
	for i, d := range deliveries {
		lease := fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
		releases[i] = fsm.Command{Op: fsm.OpRelease, Spool: spool, Token: lease}
	}
	n.life.Tasks().Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), n.cfg.tuning.callTimeout)
		defer cancel()
		for _, o := range n.DoAll(ctx, releases) {
			if o.Err != nil {
				n.log.Warn("cannot release a message whose consumer disconnected; it will be redelivered when its lease expires", "error", o.Err)
			}
		}
	})
}

// Await calls wake when a Receive on the queue may find a message. The leader wakes one waiter per
// message, in order of arrival, and a leader change wakes all waiters. The function wake must not block,
// and may be called more than once.
//
// The returned function, leave, ends the wait. After a wakeup, the caller should first call Receive and
// then call leave. Once the caller has left, the leader may wake another waiter for the same message.
func (n *Node) Await(spool, queue string, wake func()) (leave func()) {
	return n.await(longPoll{spool: spool, queue: queue}, wake)
}

func (n *Node) await(poll longPoll, wake func()) (leave func()) {
	drop := n.raft.OnChange(wake)
	select {
	case <-n.life.Requests().Closing():
		wake()
	default:
	}
	forget := n.registerWait(poll, wake)
	return func() {
		drop()
		forget()
	}
}

// AwaitKey is like [Node.Await], for a receive that has an idempotency key. It also calls wake when
// another attempt with the same key leases messages, because the waiting receive would then return those
// same messages. Beside bulk work, it may call wake shortly before a message is stored.
func (n *Node) AwaitKey(spool, queue string, key fsm.Fingerprint, wake func()) (leave func()) {
	cancel := n.waits.OnGrant(spool, queue, key, wake)
	if n.replica.KnowsReceiveKey(spool, queue, key) {
		wake()
	}
	end := n.await(longPoll{spool, queue, key}, wake)
	return func() {
		cancel()
		end()
	}
}

// registerWait adds a waiter to the leader's list. Without a leader, it calls wake after a
// short pause.
func (n *Node) registerWait(poll longPoll, wake func()) (forget func()) {
	leader := n.mesh.LeaderLink()
	switch {
	case n.raft.Serving():
		w := n.waits.AddKeyed(poll.spool, poll.queue, poll.key, func(bool) { wake() })
		return func() { n.waits.End(w) }
	case leader != nil:
		typ, payload := poll.encode()
		id := leader.Request(typ, payload, func(peer.Frame, error) bool { wake(); return true })
		return func() { leader.Cancel(id) }
	default:
		timer := time.AfterFunc(raftview.LeaderRetry, wake)
		return func() { timer.Stop() }
	}
}
