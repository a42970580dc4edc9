package cluster

import (
	"path/filepath"
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// Payloads may use 1/backlogPart of the node's memory before the oldest spill to disk.
	// While a snapshot is being written, its image can hold the same amount again.
	backlogPart = 8
	spillRetry  = 10 * time.Second
)

// sharedMachine gives the backlog access to a replica's state machine, under the replica's
// lock.
type sharedMachine struct {
	r *replica
	m *fsm.Machine
}

// PayloadSizes implements backlog.Machine.
func (s sharedMachine) PayloadSizes() fsm.PayloadSizes {
	s.r.mu.RLock()
	defer s.r.mu.RUnlock()
	return s.m.PayloadSizes()
}

// Image implements backlog.Machine.
func (s sharedMachine) Image() *fsm.Image {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	return s.m.Image()
}

// Move implements backlog.Machine.
func (s sharedMachine) Move(run fsm.Run, to fsm.Place, at int64) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.m.Move(run, to, at)
}

// shared returns the current state machine. Do not keep it, because a snapshot from the leader
// replaces it.
func (r *replica) shared() sharedMachine {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return sharedMachine{r, r.m}
}

// spill moves payloads to disk whenever too many are in memory, until stop is closed.
func (r *replica) spill(stop <-chan struct{}) {
	for {
		select {
		case <-r.toDisk:
		case <-stop:
			return
		}
		if !r.spillOnce(r.shared()) {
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
func (r *replica) spillOnce(m backlog.Machine) bool {
	err := r.backlog.Relieve(m)
	if err != nil {
		r.log.Warn("cannot move payloads to disk, so they stay in memory; retrying", "error", err)
	}
	return err == nil
}

// nextStored calls [fsm.Machine.NextStored] under the lock.
func (r *replica) nextStored(dst []fsm.Stored, from fsm.MessageID) []fsm.Stored {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.NextStored(dst, from)
}

func (r *replica) queueOf(id fsm.MessageID) (spool, queue string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.QueueOf(id)
}

// load reads the payload of a query's result from disk or, if that fails, from another node.
func (r *replica) load(a *fsm.Answer) error {
	if a.Load() == nil {
		return nil
	}
	return r.repair.completeAnswer(a)
}

// complete reads the payloads of an outcome from disk or, if that fails, from another node.
func (r *replica) complete(o *fsm.Outcome) {
	if o.Err == nil && o.Result.Load() != nil {
		r.repair.completeReceive(&o.Result)
	}
}

func newBacklog(cfg *Config) (*backlog.Store, error) {
	return backlog.Open(filepath.Join(cfg.DataDir, storage.BacklogDir), cfg.Memory.Limit()/backlogPart)
}
