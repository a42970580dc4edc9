package replica

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// RaftConfig holds the dependencies of the state machine that [Replica.ForRaft] returns.
type RaftConfig struct {
	View            *raftview.View                       // receives each committed configuration
	Snapshots       func() ([]*raft.SnapshotMeta, error) // lists the snapshots, newest first
	OnRemoved       func(member.ID)                      // is called for each server that has left the configuration
	OnConfiguration func(index uint64)                   // is called with the index of each committed configuration entry; such entries do not reach the replica's Apply
}

// ForRaft returns the state machine that Raft drives.
func (r *Replica) ForRaft(cfg RaftConfig) raft.ConfigurationStore { return &raftFSM{r, cfg} }

// raftFSM wraps the replica and tracks the committed configuration. Raft's own GetConfiguration
// returns the latest configuration, which may still be undone, and in v1.8.0 always reports
// index 0.
type raftFSM struct {
	*Replica
	node RaftConfig
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *raftFSM) StoreConfiguration(index uint64, c raft.Configuration) {
	now := &raftview.Configuration{Index: index, Servers: c.Servers}
	old := f.node.View.Commit(now)
	for _, s := range old.Servers {
		if id := member.ID(s.ID); !now.Contains(id) {
			f.node.OnRemoved(id)
		}
	}
	f.node.OnConfiguration(index)
	f.documents.Fire() // Wake the goroutines that watch the membership. [raftFSM.Restore] also calls StoreConfiguration, so this covers restores too.
}

// Restore implements raft.FSM. It takes the configuration from the newest snapshot's metadata,
// because Raft always restores the newest snapshot.
func (f *raftFSM) Restore(from io.ReadCloser) error {
	if err := f.Replica.Restore(from); err != nil {
		return err
	}
	metas, err := f.node.Snapshots()
	if err != nil {
		return fmt.Errorf("cannot read the snapshot's metadata: %w", err)
	}
	if len(metas) == 0 {
		return errors.New("the snapshot's metadata is missing")
	}
	f.StoreConfiguration(metas[0].ConfigurationIndex, metas[0].Configuration)
	return nil
}
