package replica

import "github.com/spoolraft/spoolraft/fsm"

// Corrupt applies a batch that is in no log. Tests of whole nodes use it to make a state diverge.
func (r *Replica) Corrupt(b fsm.Batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.m.Apply(r.m.AppliedIndex(), b)
}
