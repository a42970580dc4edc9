package cluster

import (
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/waits"
	"github.com/spoolraft/spoolraft/fsm"
)

// leadership is one term in which this node is the serving leader.
type leadership struct {
	term  uint64
	since time.Time
	lost  chan struct{}
}

// leaderRole opens this node for service when it is elected, closes it when it is deposed, and
// transfers leadership to another voter.
type leaderRole struct {
	raft      *raftView
	mesh      *mesh
	transport *peer.Transport
	batcher   *batcher
	replica   *replica
	waits     *waits.List
	clock     *clockMonitor
	versions  *versionGate
	identity  *identity
	disk      *diskGuard
	tasks     *taskGroup
	caps      fsm.Caps // the default spool's quotas in a new cluster
	tuning    *tuning
	log       *slog.Logger

	mu           sync.Mutex // held while service is opened or closed
	diskStalled  atomic.Bool
	stallChanged chan bool
}

// run follows Raft's leadership notifications and the disk watchdog.
func (l *leaderRole) run(stop <-chan struct{}) {
	r := l.raft.Load()
	var current *leadership
	leave := func() {
		if current != nil {
			l.end(current)
			current = nil
		}
	}
	enter := func() {
		leave()
		if !l.diskStalled.Load() {
			next := &leadership{since: time.Now(), lost: make(chan struct{})}
			current = next
			l.tasks.start(func() { l.begin(next) })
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

// setDiskStalled is the disk watchdog's callback. A stalled leader steps down and stops its
// Raft traffic, so that another node can be elected.
func (l *leaderRole) setDiskStalled(stalled bool) {
	l.diskStalled.Store(stalled)
	if stalled && l.raft.isLeader() {
		l.abdicate()
	}
	l.transport.Suspend(stalled)
	select {
	case l.stallChanged <- stalled:
	case <-l.tasks.stop:
	}
}

// leaderRetry is the shortest pause before another attempt that needs a serving leader.
const leaderRetry = 20 * time.Millisecond

// begin prepares a leadership and then opens the node for service.
func (l *leaderRole) begin(next *leadership) {
	for {
		err := l.prepare(next)
		if err == nil {
			break
		}
		if !l.raft.isLeader() {
			return
		}
		l.log.Debug("cannot serve as the leader yet", "error", err)
		select {
		case <-time.After(leaderRetry):
		case <-next.lost:
			return
		case <-l.tasks.stop:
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
	l.log.Info("this node leads", "term", next.term)
	l.raft.leadership.Store(next)
	l.waits.Serve(true)
	l.batcher.stampFrom(l.replica.logTimeMs())
	l.batcher.serve(true)
	l.raft.leaderChanged.fire()
}

// prepare applies an entry of the new term, which proves that all earlier entries are applied
// too. In a new cluster it then initializes the state machine.
func (l *leaderRole) prepare(next *leadership) error {
	// Log time will continue from this node's log time. If that lagged, new messages would
	// expire early.
	if _, err := l.clock.compare(); err == errClocksUnknown {
		return err
	}
	if err := l.clock.check(); err != nil {
		return err
	}
	a, err := l.batcher.catchUp()
	if err != nil {
		return err
	}
	next.term = a.term
	if a.afterLate {
		l.batcher.committedLate()
	}
	if _, ok := l.replica.sealer(); !ok {
		first := fsm.Command{Op: fsm.OpInit, ClusterID: l.identity.clusterID()}
		rand.Read(first.Secret[:])
		commands := []fsm.Command{first}
		if v := l.versions.logVersion(); v > fsm.BaseVersion {
			commands = append(commands, fsm.AdoptRules(v, true))
		}
		if l.caps != (fsm.Caps{}) {
			commands = append(commands, fsm.Command{Op: fsm.OpSetCaps, Spool: fsm.DefaultSpool, Caps: l.caps})
		}
		if _, err := l.batcher.apply(commands, 512); err != nil {
			return err
		}
	}
	return nil
}

// end closes the node for service.
func (l *leaderRole) end(current *leadership) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(current.lost)
	if l.raft.leadership.CompareAndSwap(current, nil) {
		l.log.Info("this node is no longer the leader", "term", current.term)
		l.batcher.serve(false)
		l.waits.Serve(false)
		l.raft.leaderChanged.fire()
	}
}
