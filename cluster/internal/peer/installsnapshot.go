package peer

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// maxSnapshotPause is how long the transfer of a snapshot may make no progress before either end gives it up.
const maxSnapshotPause = 10 * time.Second

var errLossy = errors.New("large packets to the member get lost")

// InstallSnapshot implements raft.Transport. A stored snapshot refers to this node's payload files, which
// the peer does not have. The peer gets an outline, which is the snapshot without those
// payloads, and fetches the payloads afterwards.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	// A member cannot vote while it waits for a snapshot, so it gets none that would be in vain.
	if !t.replicates(id, args.Term) {
		return errDeposed
	}
	if t.config.Lossy(member.ID(id)) {
		return errLossy
	}
	if t.hasEntriesOf(id, to, args) {
		// Raft sends the snapshot again whenever a follower fails to store the entry after it, and does not back off.
		time.Sleep(appendRetryInterval)
		*resp = raft.InstallSnapshotResponse{Term: args.Term, Success: true}
		return nil
	}
	ended := make(chan struct{})
	defer close(ended)
	go t.watchSnapshot(member.ID(id), ended)

	stored, ok := data.(*storage.StoredSnapshot)
	if !ok {
		return t.pools.to(id).InstallSnapshot(id, to, args, resp, data)
	}
	stream, bytes, err := stored.Outline()
	if err != nil {
		return err
	}
	defer stream.Close()
	args.Size = bytes
	return t.pools.to(id).InstallSnapshot(id, to, args, resp, stream)
}

// hasEntriesOf reports whether a follower confirms that it already has all entries that a snapshot covers.
func (t *Transport) hasEntriesOf(id raft.ServerID, to raft.ServerAddress, s *raft.InstallSnapshotRequest) bool {
	var resp raft.AppendEntriesResponse
	err := t.pools.to(id).AppendEntries(id, to, probeFor(s), &resp)
	return err == nil && resp.Success
}

// probeFor returns an empty request that Raft accepts only if it has the last entry of a snapshot.
func probeFor(s *raft.InstallSnapshotRequest) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: s.RPCHeader, Term: s.Term,
		PrevLogEntry: s.LastLogIndex, PrevLogTerm: s.LastLogTerm, LeaderCommitIndex: s.LastLogIndex,
	}
}

// watchSnapshot ends a transfer that makes no progress. Only the receiver can tell a broken connection from its
// own slow disk, so the transfer continues while it reports to be at work.
func (t *Transport) watchSnapshot(to member.ID, ended <-chan struct{}) {
	idleSince := time.Now()
	for {
		select {
		case <-time.After(maxSnapshotPause / 10):
		case <-ended:
			return
		}
		if t.config.Installing(to) {
			idleSince = time.Now()
		} else if time.Since(idleSince) >= maxSnapshotPause/5 { // A response may be on its way.
			t.CloseStalled(to, maxSnapshotPause)
		}
	}
}
