package raftview

import (
	"time"

	"github.com/hashicorp/raft"
)

// Reload changes Raft's reloadable settings. Raft only replaces them as a whole, so Reload keeps concurrent
// callers from undoing each other's changes.
func (v *View) Reload(change func(*raft.ReloadableConfig)) error {
	v.reloading.Lock()
	defer v.reloading.Unlock()
	r := v.Instance()
	c := r.ReloadableConfig()
	change(&c)
	return r.ReloadConfig(c)
}

// ExtendElections makes Raft's election timeout exceed its heartbeat timeout by the given time. If that is
// a change, a candidate restarts its timer.
func (v *View) ExtendElections(by time.Duration) {
	r := v.Instance()
	if r == nil {
		return
	}
	// Raft looks at a new election timeout only when the heartbeat timeout is lowered. Neither reload can
	// fail, because no timeout falls below its original value.
	var nudge time.Duration
	if r.State() == raft.Candidate {
		nudge = time.Nanosecond
	}
	for _, step := range [...]time.Duration{nudge, -nudge} {
		_ = v.Reload(func(c *raft.ReloadableConfig) {
			c.HeartbeatTimeout += step
			c.ElectionTimeout = c.HeartbeatTimeout + by
		})
	}
}
