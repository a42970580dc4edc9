package leadership

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	handoverTime = 2 * time.Second
	handoverPoll = 5 * time.Millisecond
	stepDownTime = 500 * time.Millisecond

	// Slow hardware gets so many times [mesh.Mesh.StepTime] more.
	drainSteps    = 3  // for the commands in flight
	handoverSteps = 10 // for the successor to store its last entries and its own vote
)

// Successor returns the best voter to take over leadership, or "" if there is none. A candidate must be
// eligible and connected, and its state must not have diverged from this node's.
func (l *Role) Successor(eligible mesh.Eligibility) (to member.ID) {
	var best mesh.View
	for _, id := range l.cfg.Raft.PeerVoters() {
		v, known := l.cfg.Mesh.View(id)
		connected := known && l.cfg.Mesh.Link(id) != nil
		if !connected || v.Differs || !eligible(id, v) {
			continue
		}
		winsTie := !best.Fitter(&v.Status) && v.Last > best.Last
		if to == "" || v.Fitter(&best.Status) || winsTie {
			to, best = id, v
		}
	}
	return to
}

// HandOver transfers leadership to an eligible voter. It does not use Raft's own leadership transfer,
// which can stay in progress forever if the target's disk stalls. Raft would then reject every command on
// this node, in this and all later terms (hashicorp/raft#696).
func (l *Role) HandOver(ctx context.Context, eligible mesh.Eligibility) error {
	to, r := l.Successor(eligible), l.cfg.Raft.Instance()
	if r == nil || to == "" {
		return mesh.ErrNoSuccessor
	}
	l.cfg.Log.Info("transferring leadership", "to", to)
	term := r.CurrentTerm()
	resume := l.pause(ctx)
	defer resume()
	ctx, cancel := context.WithTimeoutCause(ctx, handoverTime+handoverSteps*l.cfg.Mesh.StepTime(), errors.New("the leadership transfer timed out"))
	defer cancel()
	poll := time.NewTicker(handoverPoll)
	defer poll.Stop()
	var asked chan error
	for r.State() == raft.Leader && r.CurrentTerm() == term {
		if asked == nil && l.hasWholeLog(to) {
			asked = make(chan error, 1)
			go func() { asked <- l.cfg.RequestElection(to) }()
		}
		select {
		case err := <-asked:
			if err != nil {
				return err
			}
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// stepDown asks another voter to start an election, which is faster than waiting for an election timeout.
// It waits up to stepDownTime for that request to complete, but does not wait for the election. If the
// request fails, the followers start an election after their usual timeout.
func (l *Role) stepDown() {
	to := l.Successor(mesh.UpToDate)
	if to == "" {
		return
	}
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		if err := l.cfg.RequestElection(to); err != nil {
			l.cfg.Log.Debug("cannot ask another voter to take over", "error", err)
		}
	}()
	select {
	case <-asked:
	case <-time.After(stepDownTime):
	}
}

// hasWholeLog reports whether a member has this node's last entry. If the member's last status does not
// show that entry, hasWholeLog pings the member to get a newer status.
func (l *Role) hasWholeLog(id member.ID) bool {
	if v, ok := l.cfg.Mesh.View(id); ok && v.Last >= l.cfg.Raft.Instance().LastIndex() {
		return true
	}
	if link := l.cfg.Mesh.Link(id); link != nil {
		l.cfg.Mesh.Ping(link)
	}
	return false
}

// pause rejects new commands and waits briefly for the commands in flight, because a transfer would make
// their outcome unknown. The returned function accepts commands again if this node is still the leader.
func (l *Role) pause(ctx context.Context) (resume func()) {
	current := l.cfg.Raft.Leadership()
	l.cfg.Batcher.SetOpen(false)
	for end := time.Now().Add(handoverTime/2 + drainSteps*l.cfg.Mesh.StepTime()); !l.cfg.Batcher.Idle() && time.Now().Before(end) && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if current != nil && l.cfg.Raft.Leadership() == current {
			l.cfg.Batcher.SetOpen(true)
		}
	}
}

// CheckDiskSpace returns an error if this leader's disk is full. If another voter is about to take over,
// the error is [fsm.ErrNoLeader], so that callers retry their commands at the new leader.
func (l *Role) CheckDiskSpace() error {
	switch {
	case !l.cfg.Disk.Full():
		return nil
	case l.Successor(mesh.HasDiskSpace) != "":
		return fsm.ErrNoLeader
	}
	return propose.ErrDiskFull
}
