package replica

import (
	"path/filepath"
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// PayloadsPart limits the payloads in memory to 1/PayloadsPart of the node's memory. Beyond that limit,
// the oldest payloads are moved ("spilled") to files on disk. While a snapshot is being written, payloads
// can take twice the limit, because the snapshot's copy of the state keeps its own payloads in memory.
const PayloadsPart = 8

// overheadBytes is the memory that a busy node of any size needs for the Go runtime, the log's buffers and
// one large batch that is being read.
const overheadBytes = 32 << 20

const spillRetry = 10 * time.Second

// Shared gives package backlog, which moves payloads to disk, access to a replica's state machine under
// the replica's lock.
type Shared struct {
	r *Replica
	m *fsm.Machine
}

// PayloadSizes implements backlog.Machine.
func (s Shared) PayloadSizes() fsm.PayloadSizes {
	s.r.mu.RLock()
	defer s.r.mu.RUnlock()
	return s.m.PayloadSizes()
}

// Image implements backlog.Machine.
func (s Shared) Image() *fsm.Image {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	return s.m.Image()
}

// Move implements backlog.Machine.
func (s Shared) Move(run fsm.Run, to fsm.Place, at int64) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.m.Move(run, to, at)
}

// Shared returns a handle to the current state machine. Do not keep the handle, because a snapshot from
// the leader replaces the state machine.
func (r *Replica) Shared() Shared {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return Shared{r, r.m}
}

// Run moves payloads to disk whenever too many are in memory, until stop is closed.
func (r *Replica) Run(stop <-chan struct{}) {
	for {
		select {
		case <-r.toDisk:
		case <-stop:
			return
		}
		if !r.spillOnce(r.Shared()) {
			select {
			case <-time.After(spillRetry):
			case <-stop:
				return
			}
		}
	}
}

// spillOnce moves a state machine's payloads to disk if too many are in memory. It reports
// false if that fails.
func (r *Replica) spillOnce(m backlog.Machine) bool {
	err := r.cfg.Payloads.Relieve(m)
	if err != nil {
		r.cfg.Log.Warn("cannot move payloads to disk, so they stay in memory; retrying", "error", err)
	}
	return err == nil
}

// OpenPayloads opens the payload files in a data directory.
func OpenPayloads(dataDir string, memory *budget.Memory) (*backlog.Store, error) {
	return backlog.Open(filepath.Join(dataDir, storage.BacklogDir), payloadsShare(memory.Limit()))
}

// payloadsShare returns how many bytes of payloads a node with the given memory limit keeps in memory. The
// result is a fraction of what remains of the limit after overheadBytes, which every busy node needs for
// the Go runtime and buffers. Without that deduction, a node with little memory would reach its limit
// while it writes a snapshot, and report itself as full.
func payloadsShare(limit int64) int64 {
	return max(limit-overheadBytes, min(limit, overheadBytes)) / PayloadsPart
}

// Payloads returns the store of this node's payload files.
func (r *Replica) Payloads() *backlog.Store { return r.cfg.Payloads }
