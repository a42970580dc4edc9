package cluster

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// This file decides whether a member keeps up with the log, and names the reason if it does not.

// maxDelay is how long after the leader a healthy member may apply an entry. A number of entries
// would not do: a few hundred can be gigabytes, and a quiet cluster adds too few to reach a limit.
const maxDelay = 5 * time.Second

// progress remembers how far the leader had applied the log in the last few seconds.
type progress struct {
	mu      sync.Mutex
	samples []progressSample // the oldest first
}

type progressSample struct {
	at      time.Time
	applied uint64
}

func (p *progress) record(now time.Time, applied uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = append(slices.Delete(p.samples, 0, max(p.overdue(now)-1, 0)), progressSample{now, applied})
}

// due returns the newest sample that is older than maxDelay, or 0.
func (p *progress) due(now time.Time) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := p.overdue(now); n > 0 {
		return p.samples[n-1].applied
	}
	return 0
}

// overdue counts the samples that are older than maxDelay.
func (p *progress) overdue(now time.Time) (n int) {
	for n < len(p.samples) && now.Sub(p.samples[n].at) >= maxDelay {
		n++
	}
	return n
}

// dueIndex returns the index that a healthy member has applied by now. A node that has just started
// has no old samples, but knows that the entries which it started with are not new.
func (n *Node) dueIndex(now time.Time) uint64 {
	return max(n.progress.due(now), min(n.store.LastIndexAtOpen(), n.replica.index.Load()))
}

// trackProgress samples the leader's applied index, or this node's if that is higher.
func (n *Node) trackProgress(stop <-chan struct{}) {
	every(n.cfg.tuning.pingInterval, stop, func() {
		leader, _ := n.mesh.view(n.raft.remoteLeader())
		n.progress.record(time.Now(), max(leader.Applied, n.replica.index.Load()))
		n.headroom.update(time.Now())
	})
}

// obstacle is why a member does not keep up with the log. The zero value means that it does.
type obstacle struct {
	Reason string // one of the constants below
	Detail string // a human-readable explanation
}

// These values appear in the HTTP API and as a label of a metric.
const (
	reasonDiskStalled    = "disk_stalled"
	reasonLogWriteFailed = "log_write_failed"
	reasonSnapshotFailed = "snapshot_failed"
	reasonInstalling     = "installing_snapshot"
	reasonApplying       = "applying"
	reasonNotReceived    = "entries_not_received"
)

// ownObstacle returns a known reason why this node cannot keep up with the log. It matters only
// if the node is behind.
func (n *Node) ownObstacle() obstacle {
	if n.raft.Load() == nil {
		return obstacle{}
	}
	switch snapshot, write := n.transport.SnapshotState(), n.store.Log.WriteFailure(); {
	case n.leader.diskStalled.Load():
		return obstacle{reasonDiskStalled, "its disk does not respond"}
	case snapshot.Err != nil:
		return obstacle{reasonSnapshotFailed, "it cannot install the leader's snapshot: " + briefly(snapshot.Err)}
	case snapshot.Installing:
		return obstacle{reasonInstalling, "it is installing the leader's snapshot"}
	case write != nil:
		return obstacle{reasonLogWriteFailed, "it cannot write to its log: " + briefly(write)}
	}
	return obstacle{}
}

// briefly shortens an error to one line, and omits the file name of a system error. The node's
// log has the full text.
func briefly(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// judgeProgress returns why a member has not applied the entry that is due. A stalled disk counts
// even if nothing is due, because the member could not store the next entry.
func judgeProgress(v *peerStatus, due uint64) obstacle {
	switch {
	case v.Applied >= due && v.Obstacle.Reason != reasonDiskStalled:
		return obstacle{}
	case v.Obstacle.Reason != "":
		return v.Obstacle
	case v.Commit >= due:
		return obstacle{reasonApplying, "it is still applying entries that it has stored"}
	}
	return obstacle{reasonNotReceived, "it has not received entries that are committed"}
}

// lags reports whether a member is too far behind to count as healthy, in entries or in time.
func (v peerView) lags() bool { return v.lag > maxLag || v.behind.Reason != "" }
