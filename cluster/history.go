package cluster

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/history"
)

// historian samples this node's queue statistics, and serves them for the last hour or day.
type historian struct {
	memory  *history.Memory
	replica *replica.Replica
	raft    *raftview.View
	mesh    *mesh.Mesh
	ready   func() error
	read    func(context.Context, *fsm.Query, *fsm.QueryResult) error // queries this node's own state
}

// run samples the statistics until stop is closed. It takes no sample while the node is catching up or
// partitioned, because the node's state is then stale.
func (h *historian) run(stop <-chan struct{}) {
	lifecycle.Every(time.Second, stop, func() {
		if h.memory.Due(h.replica.NowMs()) && h.ready() == nil {
			h.sample(h.replica.NowMs())
		}
	})
}

func (h *historian) sample(nowMs int64) {
	image, err := h.replica.Image()
	if err != nil {
		return
	}
	nowMs = max(nowMs, image.Header().NowMs)
	var queues []history.Queue
	for q := range image.Queues() {
		r, s := q.Summary(), q.Stats(nowMs)
		queues = append(queues, history.Queue{Number: r.Number, Spool: r.Spool, SinceMs: r.CreatedAtMs, Level: history.Level{
			Total: s.Total, Visible: s.Visible, Pending: s.Pending, Failed: s.Failed, Added: s.Totals.Added, Acked: s.Totals.Acked, OldestMs: s.OldestMs,
			Nacked: s.Totals.Nacked, WaitingSinceMs: waitingSince(q, nowMs),
		}})
	}
	h.memory.Note(nowMs, queues)
}

// waitingSince returns when the longest-waiting deliverable message became ready, or 0 if there is none.
func waitingSince(q fsm.SavedQueue, nowMs int64) int64 {
	if since, ok := q.FirstVisibleMs(); ok && since <= nowMs {
		return since
	}
	return 0
}

// query returns this node's history. If that history is incomplete, query asks the peers, and returns the
// history that reaches back furthest.
func (h *historian) query(ctx context.Context, q history.Query) (history.Result, error) {
	best, err := h.local(ctx, q)
	if err != nil || best.Whole {
		return best, err
	}
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	asked, answers := 0, make(chan *history.Result)
	for _, id := range h.raft.Peers() {
		if l := h.mesh.Link(id); l != nil {
			asked++
			go func() { answers <- administerAt(ctx, l, adminRequest{Op: adminHistory, History: &q}).History }()
		}
	}
	for range asked {
		if a := <-answers; a != nil && a.Beyond(&best) {
			best = *a
		}
	}
	return best, nil
}

// local returns this node's own history.
func (h *historian) local(ctx context.Context, q history.Query) (history.Result, error) {
	if _, ok := h.replica.Sealer(); !ok {
		return history.Result{}, fsm.ErrNoState
	}
	var now fsm.QueryResult
	err := h.read(ctx, &fsm.Query{Kind: fsm.QueryStats, Spool: q.Spool, Names: q.Queues, Limit: max(1, len(q.Queues))}, &now)
	if err != nil || now.Code != fsm.CodeOK {
		return history.Result{}, err
	}
	queues := now.Queues[:min(len(now.Queues), len(q.Queues))] // If q names no queues, the read still returns one, so drop it.
	numbers := make([]uint64, len(queues))
	for i := range queues {
		numbers[i] = queues[i].Stats.AsOf.Last.Queue
	}
	a := h.memory.Past(q.Period, q.Spool, now.Sum.StartedAtMs, numbers)
	for i := range queues {
		a.Queues[i].Name, a.Queues[i].UID = queues[i].Name, queues[i].UID
	}
	return a, nil
}

// serve responds to a peer's request for this node's history.
func (h *historian) serve(ctx context.Context, q history.Query) adminResponse {
	if q.Period > history.Day { // The peer runs a later version, and asks for a period that this version does not support.
		return adminResponse{Verdict: adminElsewhere}
	}
	a, err := h.local(ctx, q)
	if err != nil {
		return adminResponse{Verdict: adminElsewhere}
	}
	return adminResponse{Verdict: adminDone, History: &a}
}

// History returns the recent statistics of a spool and its queues. A node that started recently
// asks its peers, and returns the history that reaches back furthest.
func (n *Node) History(ctx context.Context, q history.Query) (history.Result, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	if !n.life.Requests().Enter() {
		return history.Result{}, fsm.ErrClosed
	}
	defer n.life.Requests().Exit()
	return n.history.query(ctx, q)
}
