package peer

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file keeps a follower's snapshot and log consistent when requests are repeated or late.
// DESIGN.md gives the reasons, under "Snapshots and repeated requests".

var errSnapshotRejected = errors.New("the snapshot could replace the only copy of acknowledged changes")

// SnapshotState describes this node's progress with the leader's latest snapshot.
type SnapshotState struct {
	Installing bool
	Err        error // the error of the last attempt to install the snapshot; nil if the log has advanced since

	lastIndex uint64 // the last log index when the last attempt to install the snapshot ended
}

// SnapshotState returns the state of the latest snapshot from the leader. An installation that is in
// progress or has failed may explain why this node's log does not advance.
func (t *Transport) SnapshotState() SnapshotState {
	s := *t.inbox.snapshot.Load()
	if s.Err != nil && s.lastIndex != t.inbox.lastIndex() {
		s.Err = nil
	}
	return s
}

func (i *inbox) lastIndex() uint64 {
	if r := i.config.Raft.Load(); r != nil {
		return r.LastIndex()
	}
	return 0
}

// receiveSnapshot installs a snapshot, unless this node already has its last entry or is in a later term. No other
// request reaches Raft between that check and the installation, so the result of the check stays valid.
func (i *inbox) receiveSnapshot(rpc raft.RPC, s *raft.InstallSnapshotRequest) {
	if !i.takeTurn() {
		return
	}
	defer i.endTurn()
	body := &snapshotBody{from: rpc.Reader, left: s.Size, giveUp: func() { i.closeStalled(member.ID(s.ID), maxSnapshotPause/2) }}
	rpc.Reader = body
	probe, ok := i.ask(raft.RPC{Command: i.withoutCovered(probeFor(s))})
	if !ok {
		return
	}
	if has, _ := probe.Response.(*raft.AppendEntriesResponse); has != nil && (has.Success || has.Term > s.Term) {
		// Raft would read even the snapshot of a deposed leader to its end, and do nothing else meanwhile.
		go func() {
			_, err := io.Copy(io.Discard, rpc.Reader)
			rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: has.RPCHeader, Term: has.Term, Success: has.Success}, err)
		}()
		return
	}
	result := raft.RPCResponse{Response: new(raft.InstallSnapshotResponse), Error: errSnapshotRejected}
	if i.config.AcceptsSnapshot() {
		installing := *i.snapshot.Load()
		installing.Installing = true
		i.snapshot.Store(&installing)
		if result, ok = i.ask(rpc); !ok {
			return
		}
	}
	state := SnapshotState{lastIndex: i.lastIndex()}
	if !body.cutShort { // A broken transfer says nothing about this node.
		state.Err = result.Error
	}
	i.snapshot.Store(&state)
	rpc.Respond(result.Response, result.Error)
}

// snapshotBody reads a snapshot from its connection. Raft does that in its main goroutine and without a deadline,
// and can neither vote nor store entries meanwhile. Only the time spent waiting for bytes counts as a pause.
type snapshotBody struct {
	from     io.Reader
	left     int64
	giveUp   func() // closes the connection
	cutShort bool
}

func (b *snapshotBody) Read(p []byte) (int, error) {
	timer := time.AfterFunc(maxSnapshotPause, b.giveUp)
	defer timer.Stop()
	n, err := b.from.Read(p)
	b.left -= int64(n)
	b.cutShort = err != nil && b.left > 0
	return n, err
}

// ask gives Raft a request and waits for the response. The caller holds i.turn, which keeps other requests
// from reaching Raft.
func (i *inbox) ask(rpc raft.RPC) (response raft.RPCResponse, ok bool) {
	responses := make(chan raft.RPCResponse, 1)
	if rpc.RespChan = responses; !i.handOver(rpc) {
		return response, false
	}
	select {
	case response = <-responses:
		return response, true
	case <-i.config.Stop:
		return response, false
	}
}

// withoutCovered returns an AppendEntries request without the entries that this node's snapshot covers.
// Raft looks up a request's PrevLogEntry only in the log, and not in the snapshot. If compaction has
// removed that entry, Raft would reject the untrimmed request, although the entry is committed. The caller
// must hold i.turn.
//
// A request that contradicts the snapshot is returned unchanged, so that Raft rejects it.
func (i *inbox) withoutCovered(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	index, term := i.config.Snapshot()
	if a.PrevLogEntry > index || isHeartbeat(a) {
		return a
	}
	covered := min(index-a.PrevLogEntry, uint64(len(a.Entries)))
	lastIndex, lastTerm := lastOf(&raft.AppendEntriesRequest{PrevLogEntry: a.PrevLogEntry, PrevLogTerm: a.PrevLogTerm, Entries: a.Entries[:covered]})
	if lastTerm > term || lastIndex == index && lastTerm != term {
		return a
	}
	rest := *a
	rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = 0, 0, a.Entries[covered:]
	rest.LeaderCommitIndex = min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))
	return &rest
}
