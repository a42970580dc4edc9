package replica

import (
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Config holds what a [Replica] needs from its node. The callbacks run in the goroutine that
// applies the log or writes a snapshot, without the replica's lock unless a comment says otherwise.
type Config struct {
	DataDir  string
	Payloads *backlog.Store // see [OpenPayloads]
	Memory   *budget.Memory // nil means no limit
	Log      *slog.Logger
	Stop     <-chan struct{} // ends the writing of a snapshot

	ClusterID  func() string           // may be called under the lock
	Clock      func() time.Time        // reads the clock that timestamps log entries; may be called while Replica.mu is held
	AwaitFsync func(index uint64)      // waits until a log entry is durable on this node
	Elected    func(term uint64) bool  // reports whether this node is the leader, in a term later than the given one
	Crowded    func() bool             // reports whether the current state and a restored one would not fit in memory together
	Proposed   func(entry []byte) bool // reports whether this node proposed an entry, and so responds to its receives

	Fatal      func(error)                           // receives the error after which nothing more is applied
	OnVersion  func(fsm.Version)                     // is called before each batch with the log version that the batch needs
	OnApplied  func(*fsm.Batch, *Applied)            // is called after each batch
	OnResults  func(*raft.Log, *Applied)             // is called after OnApplied, to pass the results to the commands' callers
	OnSnapshot func(bytes int64, took time.Duration) // is called after each snapshot that was written
}

// Replica is this node's state machine. Raft applies entries to it, and queries read from it.
type Replica struct {
	cfg Config

	mu        sync.RWMutex
	m         *fsm.Machine
	copied    int64 // see [PayloadMark]
	schedules scheduleChanges
	failed    error // once this is set, no more entries are applied

	index        atomic.Uint64 // the index of the last applied batch or restored snapshot
	rules        atomic.Uint32 // the cluster's log version; see [fsm.Machine.Rules]
	restored     atomic.Uint64 // the number of snapshots restored so far
	payloadBytes atomic.Int64  // the total size of the payloads that this process has applied
	hashes       hashRing
	slewing      slewing

	watchers  watchers
	toDisk    chan struct{}       // signals that payloads should be moved from memory to disk
	moved     lifecycle.Broadcast // fired after each batch
	documents lifecycle.Broadcast // fired when the membership or a stored document other than a schedule changes

	// Only Apply uses these fields.
	batch   fsm.Batch    // a buffer for the decoded commands
	results []fsm.Result // a buffer for their results
	entries sharedEntries
	late    bool // the value of [Applied.AfterLate] for the next batch
}

// New returns a replica with an empty state.
func New(cfg Config) *Replica {
	m := fsm.New()
	m.DeferExpansion()
	return &Replica{
		cfg: cfg, m: m, toDisk: make(chan struct{}, 1),
		entries: sharedEntries{limit: cfg.Memory.Share(sharedPart, maxSharedBytes)},
	}
}

// Applied describes a batch, the commands of one log entry, after it has been applied. Apply returns it to
// the proposer.
type Applied struct {
	Index, Term uint64
	Committed   time.Time     // when this node knew of the commit and had fsynced the entry
	Results     []fsm.Result  // valid only during the callbacks
	Expired     []fsm.Expired // what retention has deleted
	EndsWaits   bool          // whether it has ended a message that a caller of [Replica.Watch] may wait for
	// AfterLate reports whether the previous batch was proposed in an earlier term, and this node applied it
	// as the new leader. Such a batch may have committed long after it was proposed.
	AfterLate bool
}

// Apply implements raft.FSM. An entry that this version cannot apply stops the node, because
// skipping it would make the state diverge.
func (r *Replica) Apply(l *raft.Log) any {
	r.cfg.AwaitFsync(l.Index)
	committed := time.Now()
	b := &r.batch
	err := r.entries.decode(b, l.Data)
	if err != nil {
		err = fmt.Errorf("log entry %d cannot be applied: %w", l.Index, err)
		r.fail(err)
		return err
	}
	if err := r.Err(); err != nil {
		return err
	}
	r.cfg.OnVersion(needs(b))
	r.payloadBytes.Add(payloadBytes(b))
	responds := r.cfg.Proposed(l.Data)
	r.mu.Lock()
	revision := r.m.Revision()
	r.m.OmitDeliveries(!responds)
	r.results = r.m.ApplyInto(r.results, l.Index, *b)
	expired := r.m.Expired()
	ended := r.m.JustEnded()
	r.copied += copiesMade(r.results)
	r.slewing.note(r.m.NowMs(), committed)
	r.index.Store(l.Index)
	r.rules.Store(uint32(r.m.Rules()))
	if l.Index%HashEvery == 0 {
		r.hashes.add(l.Index, r.m.Hash())
	}
	r.schedules.add(r.m.ScheduleChanges(), responds)
	onlySchedules := r.m.Revision() == revision+uint64(len(r.m.ScheduleChanges()))
	overLimit := r.cfg.Payloads.Swamped(r.m)
	if r.cfg.Payloads.MayBeFull(r.m) || r.m.Releasing() {
		r.wake()
	}
	err = r.checkCluster(r.m)
	r.mu.Unlock()
	if err != nil {
		r.fail(err)
		return err
	}
	for overLimit && r.spilled(r.cfg.Payloads.Spill(r.Shared())) {
		overLimit = r.cfg.Payloads.Swamped(r.Shared())
	}
	if !onlySchedules {
		r.documents.Fire()
	}
	a := &Applied{l.Index, l.Term, committed, r.results, expired, len(ended) > 0, r.late}
	r.late = r.cfg.Elected(l.Term)
	r.cfg.OnApplied(b, a)
	r.cfg.OnResults(l, a)
	r.moved.Fire()
	r.watchers.wake(ended)
	clear(b.Commands) // The reused buffers must not keep payloads alive.
	clear(a.Results)
	a.Results = nil
	return a
}

func (r *Replica) fail(err error) {
	r.mu.Lock()
	first := r.failed == nil
	if first {
		r.failed = err
	}
	r.mu.Unlock()
	if first {
		r.cfg.Fatal(err)
	}
}

// checkCluster returns an error if a state belongs to another cluster.
func (r *Replica) checkCluster(m *fsm.Machine) error {
	if got, want := m.ClusterID(), r.cfg.ClusterID(); got != "" && got != want {
		return fmt.Errorf("the state belongs to cluster %s, but this node is in cluster %s: the data directory has files of another node", got, want)
	}
	return nil
}

// Snapshot implements raft.FSM.
func (r *Replica) Snapshot() (raft.FSMSnapshot, error) {
	image, err := r.Image()
	if err != nil {
		return nil, err
	}
	restored := r.restored.Load()
	return &imageSnapshot{image, snapshotThrottle{r.cfg.DataDir, r.cfg.Stop}, r.cfg.OnSnapshot, func() bool { return r.restored.Load() != restored }}, nil
}

// Image returns a point-in-time, copy-on-write copy of the state, from which a snapshot can be written. It
// copies only the root nodes of the state's trees, so it is fast.
func (r *Replica) Image() (*fsm.Image, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed != nil {
		return nil, r.failed
	}
	return r.m.Image(), nil
}

// Restore implements raft.FSM. It keeps the old state until the whole snapshot has been read, unless the
// old and the new state would not fit in memory together. Dropping the old state early is safe, because a
// failed restore stops the node anyway.
func (r *Replica) Restore(from io.ReadCloser) error {
	defer from.Close()
	if r.cfg.Crowded() {
		r.mu.Lock()
		r.m = fsm.New()
		r.mu.Unlock()
		runtime.GC() // Memory use is measured at each collection, so collect now to stop counting the old state.
	}
	m, err := snapshot.ReadWithin(from, r.cfg.Payloads.Kept(), func(m *fsm.Machine) { r.spilled(r.cfg.Payloads.Relieve(m)) })
	if err == nil {
		err = r.checkCluster(m)
	}
	if err != nil {
		err = fmt.Errorf("a snapshot cannot be restored: %w", err)
		r.fail(err)
		return err
	}
	r.cfg.Payloads.Replace(m, func() { err = r.swap(m) })
	r.moved.Fire()
	r.watchers.wakeAll()
	return err
}

// swap replaces the state machine with a restored one.
func (r *Replica) swap(m *fsm.Machine) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed != nil {
		return r.failed
	}
	r.m = m
	r.m.DeferExpansion()
	r.restored.Add(1)
	r.schedules.missed = true
	r.slewing.note(m.NowMs(), time.Now())
	r.hashes.clear()
	r.index.Store(m.AppliedIndex())
	r.rules.Store(uint32(m.Rules()))
	return nil
}

// Err returns the error that has stopped the replica, or nil.
func (r *Replica) Err() error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.failed
}

// needs returns the lowest log version that supports every command of a batch.
func needs(b *fsm.Batch) (v fsm.Version) {
	for i := range b.Commands {
		v = max(v, b.Commands[i].Needs())
	}
	return v
}
