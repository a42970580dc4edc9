package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// configuration is raft's list of servers as one log entry left it.
type configuration struct {
	index   uint64 // of that entry
	servers []raft.Server
}

func (c *configuration) contains(id member.ID) bool {
	return slices.ContainsFunc(c.servers, func(s raft.Server) bool { return member.ID(s.ID) == id })
}

func (c *configuration) votes(id member.ID) bool {
	return slices.ContainsFunc(c.servers, func(s raft.Server) bool { return member.ID(s.ID) == id && s.Suffrage == raft.Voter })
}

// raftFSM is what raft drives: the replica, and beside it the configuration that
// is committed. Asked for its configuration, raft tells the latest one, which may
// yet be undone, and in v1.8.0 always 0 for its index.
type raftFSM struct {
	*replica
	snapshots func() ([]*raft.SnapshotMeta, error) // the newest first
	dropped   func(member.ID)                      // told of every server that has left
	ended     func(index uint64)                   // told of every configuration's entry, which the replica never sees
	committed *atomic.Pointer[configuration]
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *raftFSM) StoreConfiguration(index uint64, c raft.Configuration) {
	now := &configuration{index, c.Servers}
	old := f.committed.Swap(now)
	for _, s := range old.servers {
		if id := member.ID(s.ID); !now.contains(id) {
			f.dropped(id)
		}
	}
	f.ended(index)
	f.documents.fire() // also after a snapshot was restored
}

// Restore implements raft.FSM. The configuration of a snapshot is in its record,
// and the snapshot that raft restores is always the newest.
func (f *raftFSM) Restore(from io.ReadCloser) error {
	if err := f.replica.Restore(from); err != nil {
		return err
	}
	metas, err := f.snapshots()
	if err != nil {
		return fmt.Errorf("cannot read the snapshot's metadata: %w", err)
	}
	if len(metas) == 0 {
		return errors.New("the snapshot's metadata is missing")
	}
	f.StoreConfiguration(metas[0].ConfigurationIndex, metas[0].Configuration)
	return nil
}
