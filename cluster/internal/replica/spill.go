package replica

import (
	"path/filepath"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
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

// Seal implements backlog.LiveMachine.
func (s Shared) Seal(first fsm.MessageID) (fsm.Run, bool) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	return s.m.Seal(first)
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
		if r.release() {
			r.wake()
			continue
		}
		if !r.cfg.Payloads.Full(r.Shared()) {
			continue
		}
		if !r.spilled(r.cfg.Payloads.Spill(r.Shared())) {
			select {
			case <-time.After(spillRetry):
			case <-stop:
				return
			}
		}
		r.wake()
	}
}

// release frees some of the payloads that only purged or deleted queues needed, and reports whether more
// may be left.
func (r *Replica) release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.m.Release()
	return r.m.Releasing()
}

// wake makes [Replica.Run] look for work.
func (r *Replica) wake() {
	select {
	case r.toDisk <- struct{}{}:
	default:
	}
}

// minEarlySpillBytes is how many bytes of payloads are worth a file of their own before a snapshot.
const minEarlySpillBytes = 2 << 20

// SpillBeforeSnapshot moves the payloads in memory to disk if a backlog is growing there. Otherwise the
// snapshot would write them, and a spill would write them again soon afterwards. It uses half of the disk's
// time, and gives up if payloads arrive about as fast as that.
func (r *Replica) SpillBeforeSnapshot() {
	store := r.cfg.Payloads
	if !store.Overflowed() || r.Rules() == 0 {
		return
	}
	inMemory := func() int64 { return int64(r.Shared().PayloadSizes().InMemory) }
	for end := store.Written() + 2*inMemory(); inMemory() >= minEarlySpillBytes && store.Written() < end; {
		begun := time.Now()
		if !r.spilled(store.SpillEarly(r.Shared())) || inMemory() < minEarlySpillBytes {
			return
		}
		select {
		case <-time.After(time.Since(begun)):
		case <-r.cfg.Stop:
			return
		}
	}
}

// spilled reports whether a spill has succeeded, and logs its error if not.
func (r *Replica) spilled(err error) bool {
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
