package replica

import "github.com/spoolraft/spoolraft/fsm"

// KeyBytes calls [fsm.Machine.KeyBytes].
func (r *Replica) KeyBytes() int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.KeyBytes()
}

// Holdings calls [fsm.Machine.Holdings], and returns the [fsm.Machine.Overhead] of the same state.
func (r *Replica) Holdings(visit func(fsm.Holding)) fsm.Overhead {
	r.mu.RLock()
	defer r.mu.RUnlock()
	r.m.Holdings(visit)
	return r.m.Overhead()
}

// Recipients calls [fsm.Machine.Recipients] with the current time.
func (r *Replica) Recipients(c *fsm.Command) []fsm.Holding {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Recipients(r.NowMs(), c)
}

// Outflow calls [fsm.Machine.Outflow] with the current time.
func (r *Replica) Outflow(c *fsm.Command) (fsm.Holding, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Outflow(r.NowMs(), c)
}

// AddsKey calls [fsm.Machine.AddsKey] with the current time.
func (r *Replica) AddsKey(c *fsm.Command) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.AddsKey(r.NowMs(), c)
}
