package mesh

import (
	"slices"
	"sync"
	"time"
)

// This file decides whether a member keeps up with the log, and names the reason if it does not.

// maxDelay is how much later than the leader a healthy member may apply an entry. A limit on how many
// entries the member is behind would not be enough. A few hundred entries can amount to gigabytes, and in
// a quiet cluster a stuck member would never fall far enough behind to reach the limit.
const maxDelay = 5 * time.Second

// Progress remembers how far the leader had applied the log in the last few seconds. The zero
// value is ready to use.
type Progress struct {
	mu      sync.Mutex
	samples []progressSample // the oldest first
}

type progressSample struct {
	at      time.Time
	applied uint64
}

// Record notes the leader's log index at the time now: its applied index, or its last index if the caller
// tracks that instead. It drops the earlier samples that [Progress.Due] no longer needs.
func (p *Progress) Record(now time.Time, applied uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = append(slices.Delete(p.samples, 0, max(p.overdue(now)-1, 0)), progressSample{now, applied})
}

// Due returns the index that a healthy member should have reached by now. That is the index in the newest
// sample that is at least five seconds old, or 0 if there is no such sample.
func (p *Progress) Due(now time.Time) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := p.overdue(now); n > 0 {
		return p.samples[n-1].applied
	}
	return 0
}

// overdue counts the samples that are older than maxDelay.
func (p *Progress) overdue(now time.Time) (n int) {
	for n < len(p.samples) && now.Sub(p.samples[n].at) >= maxDelay {
		n++
	}
	return n
}

// Obstacle is why a member does not keep up with the log. The zero value means that it does.
type Obstacle struct {
	Reason string // one of the constants below
	Detail string // a human-readable explanation
}

// These values appear in the HTTP API and as a label of a metric.
const (
	ReasonDiskStalled    = "disk_stalled"
	ReasonLogWriteFailed = "log_write_failed"
	ReasonSnapshotFailed = "snapshot_failed"
	ReasonInstalling     = "installing_snapshot"
	ReasonApplying       = "applying"
	ReasonNotReceived    = "entries_not_received"
)

// JudgeProgress returns the reason why a member has not applied the log up to the given index, or the zero
// Obstacle if it has. A stalled disk is an obstacle even if the member is up to date, because the member
// could not store the next entry.
func JudgeProgress(v *Status, due uint64) Obstacle {
	switch {
	case v.Applied >= due && v.Obstacle.Reason != ReasonDiskStalled:
		return Obstacle{}
	case v.Obstacle.Reason != "":
		return v.Obstacle
	case v.Commit >= due:
		return Obstacle{ReasonApplying, "it is still applying entries that it has stored"}
	}
	return Obstacle{ReasonNotReceived, "it has not received entries that are committed"}
}
