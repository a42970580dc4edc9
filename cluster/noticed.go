package cluster

import (
	"sync/atomic"
	"time"
)

// noticedEntries lets the leader wait for the entries that followers may have applied and answered
// before it. Until then its state may lack a change that a client knows of.
type noticedEntries struct {
	last    func() uint64 // returns the index of the last such entry, or 0
	timeout time.Duration

	ended atomic.Uint64 // the last entry that is applied and whose keys are no longer in flight
	moved broadcast
}

// lastNoticed returns the last entry of this leadership that a follower may have applied first,
// after a commit notice or an ordinary commit index. The leader announces a commit index as
// soon as it has fsynced the entry, even if it has not applied it yet.
func (n *Node) lastNoticed() uint64 {
	if l := n.raft.leadership.Load(); l != nil {
		return max(n.transport.Noticed(l.term), n.store.Log.Late.Limit(n.raft.commitIndex()))
	}
	return 0
}

func (e *noticedEntries) onEnded(index uint64) {
	e.ended.Store(index)
	e.moved.fire()
}

// pending returns the index to wait for, or 0 if the leader has caught up.
func (e *noticedEntries) pending() uint64 {
	if index := e.last(); index > e.ended.Load() {
		return index
	}
	return 0
}

// after runs the callback once the entry at index has ended or the timeout has passed. It never
// blocks.
func (e *noticedEntries) after(index uint64, then func(ended bool)) {
	if e.ended.Load() >= index {
		then(true)
		return
	}
	go func() { then(e.await(index)) }()
}

func (e *noticedEntries) await(index uint64) bool {
	timeout := time.NewTimer(e.timeout)
	defer timeout.Stop()
	for {
		moved := e.moved.wait()
		if e.ended.Load() >= index {
			return true
		}
		select {
		case <-moved:
		case <-timeout.C:
			return false
		}
	}
}
