package raftview

import "time"

// Leadership is one term in which this node is the serving leader. Callers compare *Leadership pointers to
// tell whether the leadership has changed.
type Leadership struct {
	Term  uint64
	Since time.Time // when the node was elected
}

// BeginLeadership records that this node is the leader and is ready to serve requests, because it has
// applied an entry of its own term. The caller must not change l afterwards.
func (v *View) BeginLeadership(l *Leadership) { v.leadership.Store(l) }

// EndLeadership ends l, and reports whether l was still this node's current leadership.
func (v *View) EndLeadership(l *Leadership) bool { return v.leadership.CompareAndSwap(l, nil) }

// Leadership returns the term in which this node is serving as the leader, or nil if it is not the serving
// leader.
func (v *View) Leadership() *Leadership { return v.leadership.Load() }

// Serving reports whether this node is the leader and has applied an entry of its own term.
func (v *View) Serving() bool { return v.leadership.Load() != nil }

// CurrentLeadership is like [View.Leadership], but also returns nil if Raft has seen a later term
// and the leadership is about to end.
func (v *View) CurrentLeadership() *Leadership {
	if l := v.leadership.Load(); l != nil && l.Term == v.Term() {
		return l
	}
	return nil
}
