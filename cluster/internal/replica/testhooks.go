package replica

import "github.com/spoolraft/spoolraft/fsm"

// Corrupt applies a batch of commands directly to this replica, bypassing the Raft log. Tests of whole
// nodes use it to make one node's state diverge.
func (r *Replica) Corrupt(b fsm.Batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.m.Apply(r.m.AppliedIndex(), b)
}
