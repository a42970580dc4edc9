package replica

import "github.com/spoolraft/spoolraft/fsm"

// scheduleChanges collects the changes of schedules that this node has proposed, until someone takes them.
type scheduleChanges struct {
	own    []fsm.ScheduleChange
	missed bool // whether there were other changes
}

func (s *scheduleChanges) add(changes []fsm.ScheduleChange, proposedHere bool) {
	switch {
	case len(changes) == 0:
	case proposedHere && len(s.own) < fsm.MaxSchedules:
		s.own = append(s.own, changes...)
	default:
		s.missed = true
	}
}

// TakeScheduleChanges returns the changes of schedules that this node has proposed and applied since the last call.
// It reports whether the schedules have changed in no other way.
func (r *Replica) TakeScheduleChanges() (changes []fsm.ScheduleChange, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.schedules
	r.schedules = scheduleChanges{}
	return taken.own, !taken.missed
}

// ScheduleCounts calls [fsm.Machine.ScheduleCounts].
func (r *Replica) ScheduleCounts() map[string]int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.ScheduleCounts()
}
