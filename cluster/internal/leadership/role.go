package leadership

import (
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/logtime"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config holds what a [Role] needs from its node.
type Config struct {
	Raft     *raftview.View
	Identity *raftview.Identity
	Mesh     *mesh.Mesh
	Replica  *replica.Replica
	Batcher  *propose.Batcher
	Waits    *waits.List
	Clock    *logtime.Monitor
	Versions *versions.Gate
	Disk     *capacity.Disk
	Tasks    *lifecycle.Tasks
	Log      *slog.Logger

	Quotas fsm.Quotas // the default spool's quotas in a new cluster

	RequestElection func(member.ID) error // see [peer.Transport.RequestElection]
	SuspendRaft     func(bool)            // see [peer.Transport.Suspend]
}

// Role makes this node serve requests as the leader when it is elected, and stop when it loses leadership.
// Role also transfers leadership to another voter.
type Role struct {
	cfg Config

	mu           sync.Mutex // held while the node starts or stops serving as the leader
	diskStalled  atomic.Bool
	stallChanged chan bool
}

// New returns the role of a node that does not lead.
func New(cfg Config) *Role { return &Role{cfg: cfg, stallChanged: make(chan bool, 1)} }

// tenure is one period of leadership. It starts at the election, so it includes the time in which the
// node prepares to serve.
type tenure struct {
	raftview.Leadership
	lost chan struct{}
}

// DiskStalled reports whether the disk watchdog considers this node's disk stalled. The node's Raft
// traffic is suspended for as long as that lasts.
func (l *Role) DiskStalled() bool { return l.diskStalled.Load() }

// Run starts and stops serving as the leader, in response to Raft's leadership notifications and to the
// disk watchdog.
func (l *Role) Run(stop <-chan struct{}) {
	r := l.cfg.Raft.Instance()
	var current *tenure
	leave := func() {
		if current != nil {
			l.end(current)
			current = nil
		}
	}
	enter := func() {
		leave()
		if !l.diskStalled.Load() {
			next := &tenure{Leadership: raftview.Leadership{Since: time.Now()}, lost: make(chan struct{})}
			current = next
			l.cfg.Tasks.Go(func() { l.begin(next) })
		}
	}
	for {
		select {
		case leads := <-r.LeaderCh():
			if leads {
				enter()
			} else {
				leave()
			}
		case stalled := <-l.stallChanged:
			if stalled {
				leave()
			} else if r.State() == raft.Leader {
				enter()
			}
		case <-stop:
			leave()
			return
		}
	}
}

// SetDiskStalled is the disk watchdog's callback. A stalled leader steps down and stops its
// Raft traffic, so that another node can be elected.
func (l *Role) SetDiskStalled(stalled bool) {
	l.diskStalled.Store(stalled)
	if stalled && l.cfg.Raft.IsLeader() {
		l.stepDown()
	}
	l.cfg.SuspendRaft(stalled)
	select {
	case l.stallChanged <- stalled:
	case <-l.cfg.Tasks.Stopping():
	}
}

// begin prepares a newly elected leader, and then lets it serve requests.
func (l *Role) begin(next *tenure) {
	for {
		err := l.prepare(next)
		if err == nil {
			break
		}
		if !l.cfg.Raft.IsLeader() {
			return
		}
		l.cfg.Log.Debug("cannot serve as the leader yet", "error", err)
		select {
		case <-time.After(raftview.LeaderRetry):
		case <-next.lost:
			return
		case <-l.cfg.Tasks.Stopping():
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-next.lost:
		return
	default:
	}
	l.cfg.Log.Info("this node leads", "term", next.Term)
	l.cfg.Raft.BeginLeadership(&next.Leadership)
	l.cfg.Waits.Serve(true)
	l.cfg.Batcher.StampFrom(l.cfg.Replica.LogTimeMs())
	l.cfg.Batcher.SetOpen(true)
	l.cfg.Raft.NotifyChange()
}

// prepare applies an entry of the new term, which proves that all earlier entries are applied
// too. It then initializes the state machine of a new cluster, or brings that of an old one to the floor.
func (l *Role) prepare(next *tenure) error {
	if err := l.cfg.Versions.Waiting(); err != nil {
		return err
	}
	// Check the clocks first, because this node's clock will timestamp the cluster's log entries from now on.
	// If that clock lagged, new messages would get old timestamps and expire early.
	if _, err := l.cfg.Clock.Compare(); err == logtime.ErrClocksUnknown {
		return err
	}
	if err := l.cfg.Clock.Check(); err != nil {
		return err
	}
	a, err := l.cfg.Batcher.CatchUp()
	if err != nil {
		return err
	}
	next.Term = a.Term
	if _, initialized := l.cfg.Replica.Sealer(); !initialized {
		return l.initialize()
	}
	if err := l.adoptFloor(); err != nil {
		return err
	}
	if a.AfterLate {
		l.cfg.Batcher.CommittedLate()
	}
	return nil
}

// adoptFloor brings a state from an earlier log version to the floor. It leaves log time alone, so that the
// outage before it uses up no deduplication window.
func (l *Role) adoptFloor() error {
	floor := l.cfg.Versions.Floor()
	if l.cfg.Replica.Rules() >= floor {
		return nil
	}
	for l.cfg.Replica.Rules() < floor { // The machine may first have to apply its overdue expiries.
		if _, err := l.cfg.Batcher.CatchUp(fsm.AdoptRules(floor, false)); err != nil {
			return err
		}
	}
	l.cfg.Log.Info("the cluster has adopted the earliest log version at which this release serves, and cannot return to a release without it", "version", floor)
	return nil
}

// initialize proposes the first commands of a new cluster.
func (l *Role) initialize() error {
	first := fsm.Command{Op: fsm.OpInit, ClusterID: l.cfg.Identity.ClusterID()}
	rand.Read(first.Secret[:])
	commands := []fsm.Command{first, fsm.AdoptRules(l.cfg.Versions.LogVersion(), true)}
	if l.cfg.Quotas != (fsm.Quotas{}) {
		commands = append(commands, fsm.Command{Op: fsm.OpSetQuotas, Spool: fsm.DefaultSpool, Quotas: l.cfg.Quotas})
	}
	_, err := l.cfg.Batcher.Apply(commands...)
	return err
}

// end stops this node from serving requests as the leader.
func (l *Role) end(current *tenure) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(current.lost)
	if l.cfg.Raft.EndLeadership(&current.Leadership) {
		l.cfg.Log.Info("this node is no longer the leader", "term", current.Term)
		l.cfg.Batcher.SetOpen(false)
		l.cfg.Waits.Serve(false)
		l.cfg.Raft.NotifyChange()
	}
}
