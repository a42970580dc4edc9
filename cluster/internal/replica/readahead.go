package replica

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// These constants limit how far Raft reads ahead of the state machine. On its own, Raft reads up to a
// thousand committed entries ahead, whatever their size. That could exhaust the memory of a node that
// starts on a long log or catches up.
const (
	// raftReadsAhead is how many entries Raft reads ahead on its own.
	raftReadsAhead = 1024
	// largeEntryBytes is the size from which an entry is large. On a node with little memory, an entry is large
	// as soon as raftReadsAhead of its size would exceed 1/readAheadPart of that memory.
	largeEntryBytes = 64 << 10
	// largeEntriesRead is how many entries Raft may read ahead of the state machine before the read of a
	// large entry is delayed. An entry can be a MiB, so a node with little memory allows fewer, but at least
	// half as many: Raft reads eight entries before it hands any of them over.
	largeEntriesRead = 32
	readAheadPart    = 8
	// largeEntryTimeout is the longest that a read waits for the state machine to catch up. Without this
	// limit a read could wait forever, because entries without commands do not advance the applied index.
	largeEntryTimeout = 5 * time.Second
)

// readAhead is the log store that Raft reads. It delays the read of a large committed entry until the
// state machine's applied index is close to that entry.
type readAhead struct {
	*storage.Cache
	committed, applied func() uint64
	moved              *lifecycle.Broadcast // fired after each entry that is applied
	stop               <-chan struct{}
	entries            uint64
	largeBytes         int
}

// ThrottleLog returns the log store that Raft should read. That store keeps Raft from reading many large
// entries before the replica has applied the earlier ones. The function committed returns Raft's commit
// index.
func (r *Replica) ThrottleLog(log *storage.Cache, committed func() uint64) raft.LogStore {
	entries := max(r.cfg.Memory.Share(readAheadPart, largeEntriesRead<<20)>>20, largeEntriesRead/2)
	largeBytes := r.cfg.Memory.Share(readAheadPart, raftReadsAhead*largeEntryBytes) / raftReadsAhead
	return &readAhead{log, committed, r.AppliedIndex, &r.moved, r.cfg.Stop, uint64(entries), int(largeBytes)}
}

// GetLog implements raft.LogStore. It never delays an uncommitted entry. The leader reads such an entry to
// replicate it, and the state machine cannot advance to the entry until it is replicated and committed.
func (r *readAhead) GetLog(index uint64, l *raft.Log) error {
	if err := r.Cache.GetLog(index, l); err != nil || len(l.Data) < r.largeBytes || !r.early(index) {
		return err
	}
	late := time.NewTimer(largeEntryTimeout)
	defer late.Stop()
	for {
		moved := r.moved.Wait()
		if !r.early(index) {
			return nil
		}
		select {
		case <-moved:
		case <-late.C:
			return nil
		case <-r.stop: // Stop waiting. Otherwise thousands of entries could each delay the shutdown by the full timeout.
			return nil
		}
	}
}

func (r *readAhead) early(index uint64) bool {
	return index > r.applied()+r.entries && index <= r.committed()
}
