package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

const maxHeavyReads = 8 // limits concurrent expensive queries, each of which holds an image of the state

// Read runs a linearizable query: it sees every change that was acknowledged before the read
// began. A read changes nothing, so any error wraps [fsm.ErrNotApplied] or [fsm.ErrClosed].
func (n *Node) Read(ctx context.Context, q fsm.Query) (fsm.Answer, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	again := retry{pause: leaderRetry}
	for begun := time.Now(); ; {
		if !n.life.requests.enter() {
			return fsm.Answer{}, fsm.ErrClosed
		}
		changed := n.raft.leaderChanged.wait()
		a, err := n.readOnce(ctx, q)
		n.life.requests.exit()
		if err == nil {
			return a, nil
		}
		if ctx.Err() != nil {
			return a, cancelled(ctx)
		}
		switch {
		case err == errUnreadAnswer:
			return a, err
		case time.Since(begun) <= n.cfg.tuning.leaderWait:
		case err != errNotLeader && errors.Is(err, fsm.ErrNotApplied):
			return a, err
		default:
			return a, cmp.Or(n.repair.strandedError(), n.explain(errNotLeader))
		}
		if !again.wait(ctx, changed) {
			return a, cancelled(ctx)
		}
	}
}

// ReadStale runs a query on this node's own state, which may be stale. It works without a
// leader.
func (n *Node) ReadStale(ctx context.Context, q fsm.Query) (fsm.Answer, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	if !n.life.requests.enter() {
		return fsm.Answer{}, fsm.ErrClosed
	}
	defer n.life.requests.exit()
	if _, ok := n.Sealer(); !ok {
		return fsm.Answer{}, fsm.ErrNoState
	}
	return n.readLocal(ctx, q)
}

func (n *Node) readOnce(ctx context.Context, q fsm.Query) (fsm.Answer, error) {
	if n.raft.serving() {
		if !n.confirmer.await(ctx) {
			return fsm.Answer{}, errNotLeader
		}
		return n.readLocal(ctx, q)
	}
	l := n.mesh.leaderLink()
	if l == nil {
		return fsm.Answer{}, errNotLeader
	}
	behind := &fsm.BehindError{Nodes: []string{l.Peer.Node()}}
	if !supportsVersion(l, q.Needs()) {
		return fsm.Answer{}, behind
	}
	doc, err := json.Marshal(q)
	if err != nil {
		return fsm.Answer{Code: fsm.CodeInvalidCommand}, nil
	}
	type reply struct {
		a   fsm.Answer
		err error
	}
	ch := make(chan reply, 1)
	id := l.Request(peer.FrameRead, doc, func(f peer.Frame, err error) bool {
		var r reply
		if r.err = err; err == nil {
			r.a, r.err = decodeAnswer(f.Payload)
		}
		if r.err == errLaterRequest {
			r.err = behind
		}
		ch <- r
		return true
	})
	select {
	case r := <-ch:
		if r.err == nil && q.Kind == fsm.QueryQueues && lacksStats(&r.a) {
			q.Kind = fsm.QueryStats
			return n.readOnce(ctx, q)
		}
		return r.a, r.err
	case <-ctx.Done():
		l.Abandon(id)
		return fsm.Answer{}, cancelled(ctx)
	}
}

// lacksStats reports whether a queue listing came from an older leader, which includes
// statistics only for [fsm.QueryStats].
func lacksStats(a *fsm.Answer) bool { return len(a.Queues) > 0 && a.Queues[0].Stats.SampledAtMs == 0 }

// readLocal runs a query on this node's state.
func (n *Node) readLocal(ctx context.Context, q fsm.Query) (fsm.Answer, error) {
	if !q.Light() {
		select {
		case n.heavyReads <- struct{}{}:
			defer func() { <-n.heavyReads }()
		case <-ctx.Done():
			return fsm.Answer{}, cancelled(ctx)
		}
		q.Abandoned = func() bool { return ctx.Err() != nil }
	}
	a := n.readState(q)
	if q.Abandoned != nil && q.Abandoned() {
		return fsm.Answer{}, cancelled(ctx)
	}
	if err := n.replica.load(&a); err != nil {
		return fsm.Answer{}, err
	}
	return a, nil
}

// readState runs a query on this node's state and adds the long polls, which only a leader has.
func (n *Node) readState(q fsm.Query) fsm.Answer {
	a := n.replica.read(q)
	for i := range a.Queues {
		a.Queues[i].Stats.WaitingConsumers = uint64(n.waits.Count(q.Spool, a.Queues[i].Name))
	}
	if q.Kind == fsm.QueryStats {
		a.Sum.WaitingConsumers = uint64(n.waits.CountSpool(q.Spool))
	}
	return a
}
