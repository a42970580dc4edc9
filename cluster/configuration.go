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

// configuration is Raft's list of servers as of one log entry.
type configuration struct {
	index   uint64 // the index of that entry
	servers []raft.Server
}

func (c *configuration) contains(id member.ID) bool {
	return slices.ContainsFunc(c.servers, func(s raft.Server) bool { return member.ID(s.ID) == id })
}

func (c *configuration) votes(id member.ID) bool {
	return slices.ContainsFunc(c.servers, func(s raft.Server) bool { return member.ID(s.ID) == id && s.Suffrage == raft.Voter })
}

// raftFSM is the state machine that Raft drives. It wraps the replica and tracks the committed
// configuration. Raft's own GetConfiguration returns the latest configuration, which may still
// be undone, and in v1.8.0 always reports index 0.
type raftFSM struct {
	*replica
	snapshots func() ([]*raft.SnapshotMeta, error) // lists the snapshots, newest first
	dropped   func(member.ID)                      // called for each server that has left the configuration
	ended     func(index uint64)                   // called for each configuration entry, which the replica never sees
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
	f.documents.fire() // This also runs after a snapshot is restored.
}

// Restore implements raft.FSM. It takes the configuration from the newest snapshot's metadata,
// because Raft always restores the newest snapshot.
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
