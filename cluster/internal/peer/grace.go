package peer

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file lengthens the leader's lease and the follower's heartbeat timeout between distant nodes.
// DESIGN.md gives the reasons, under "Distant nodes".

// graceStep is how often Raft is told that a distant node is still in contact. Together with the pause
// between heartbeats, it must be well below the leader's lease.
const graceStep = 200 * time.Millisecond

// sentHeartbeat is a heartbeat to a distant follower.
type sentHeartbeat struct {
	term     uint64
	due      time.Time // when the follower's grace ends
	done     chan struct{}
	response raft.AppendEntriesResponse
	err      error
}

// heartbeat sends a heartbeat. If a distant follower has not responded after graceStep and is not overdue,
// heartbeat returns without an error, which renews the lease. The next call then waits for the same request.
func (t *Transport) heartbeat(id raft.ServerID, to raft.ServerAddress, a raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	grace := t.config.Grace(member.ID(id))
	if grace == 0 {
		return t.pools.to(id).AppendEntries(id, to, &a, resp)
	}
	stored, _ := t.heartbeats.Load(id)
	h, _ := stored.(*sentHeartbeat)
	if h == nil || h.term != a.Term || h.ended() {
		next := &sentHeartbeat{term: a.Term, due: time.Now().Add(grace), done: make(chan struct{})}
		if h != nil && h.term == a.Term && h.err != nil {
			next.due = h.due // Only a response earns a follower more time.
		}
		h = next
		t.heartbeats.Store(id, h)
		go func() {
			defer close(h.done)
			h.err = t.pools.to(id).AppendEntries(id, to, &a, &h.response)
		}()
	}
	var renew <-chan time.Time
	if left := time.Until(h.due); left > 0 {
		renew = time.After(min(left, graceStep))
	}
	select {
	case <-h.done:
		*resp = h.response
		return h.err
	case <-renew:
		*resp = raft.AppendEntriesResponse{Term: a.Term} // Without Success, Raft cannot take this as proof of its leadership.
		return nil
	}
}

func (h *sentHeartbeat) ended() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// echo repeats a distant leader's request to Raft as a heartbeat, until the leader's grace has passed or a
// later request takes over.
func (i *inbox) echo(a *raft.AppendEntriesRequest) {
	grace := i.config.Grace(member.ID(a.ID))
	if r := i.config.Raft.Load(); grace == 0 || r == nil || a.Term < r.CurrentTerm() {
		return
	}
	heartbeat, due := &raft.AppendEntriesRequest{RPCHeader: a.RPCHeader, Term: a.Term}, time.Now().Add(grace)
	i.echoed.Store(heartbeat)
	go func() {
		for time.Now().Before(due) {
			select {
			case <-time.After(min(time.Until(due), graceStep)):
			case <-i.config.Stop:
				return
			}
			if i.echoed.Load() != heartbeat || !i.follows(heartbeat.ID) {
				return
			}
			i.noteHeartbeat(heartbeat)
		}
	}()
}
