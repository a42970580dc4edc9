package cluster

import (
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// replica is this node's state machine. Raft applies entries to it, and queries read from it.
type replica struct {
	clusterID  func() string
	clock      func() time.Time
	log        *slog.Logger
	fatal      func(error)
	awaitFsync func(index uint64)                    // waits until a log entry is durable on this node
	applied    func(*fsm.Batch, *appliedBatch)       // called after each batch, without the lock
	answered   func(*raft.Log, *appliedBatch)        // called after applied, to settle the batch's commands
	pace       pace                                  // throttles the writing of snapshots
	persisted  func(bytes int64, took time.Duration) // called after each snapshot
	hashes     hashRing
	crowded    func() bool // reports whether two states would not fit in memory together
	documents  broadcast   // fired when a document or the membership changes

	elected func(term uint64) bool // reports whether this node leads in a term after the given one
	late    bool                   // whether elected was true for the last batch

	holds func(fsm.Version) // called before each batch with the version that it needs
	rules atomic.Uint32     // see [fsm.Machine.Rules]

	index    atomic.Uint64 // the index of the last applied batch or restored snapshot
	restored atomic.Uint64 // the number of snapshots restored so far
	term     atomic.Uint64 // the term of the last applied batch

	mu     sync.RWMutex
	m      *fsm.Machine
	failed error // once this is set, no more entries are applied

	backlog *backlog.Store
	repair  *repairer     // supplies the payloads that cannot be read
	toDisk  chan struct{} // signals that payloads should spill to disk
	moved   broadcast     // fired after each batch

	batch   fsm.Batch // a buffer for the commands that Apply decodes
	entries sharedEntries

	largeBytes atomic.Int64 // the total size of the large payloads that this process has applied
}

// appliedBatch is the result that Apply returns to the proposer.
type appliedBatch struct {
	index, term uint64
	committed   time.Time // when this node knew of the commit and had fsynced the entry
	results     []fsm.Result
	afterLate   bool // whether the previous batch is from an earlier term, and may have been committed only now
}

// Apply implements raft.FSM. An entry that this version cannot apply stops the node, because
// skipping it would make the state diverge.
func (r *replica) Apply(l *raft.Log) any {
	r.awaitFsync(l.Index)
	committed := time.Now()
	b := &r.batch
	err := r.entries.decode(b, l.Data)
	if err != nil {
		err = fmt.Errorf("log entry %d cannot be applied: %w", l.Index, err)
		r.fail(err)
		return err
	}
	if err := r.err(); err != nil {
		return err
	}
	r.holds(needs(b))
	r.largeBytes.Add(largePayloadBytes(b))
	r.mu.Lock()
	revision := r.m.Revision()
	results := r.m.Apply(l.Index, *b)
	r.index.Store(l.Index)
	r.term.Store(l.Term)
	r.rules.Store(uint32(r.m.Rules()))
	if l.Index%hashEvery == 0 {
		r.hashes.add(l.Index, r.m.Hash())
	}
	changed, overLimit := r.m.Revision() != revision, r.backlog.Swamped(r.m)
	if r.backlog.Full(r.m) {
		select {
		case r.toDisk <- struct{}{}:
		default:
		}
	}
	err = r.checkCluster(r.m)
	r.mu.Unlock()
	if err != nil {
		r.fail(err)
		return err
	}
	if overLimit {
		r.spillOnce(r.shared())
	}
	if changed {
		r.documents.fire()
	}
	a := &appliedBatch{l.Index, l.Term, committed, results, r.late}
	r.late = r.elected(l.Term)
	r.applied(b, a)
	r.answered(l, a)
	r.moved.fire()
	clear(b.Commands) // The reused buffer must not keep payloads alive.
	return a
}

func (r *replica) fail(err error) {
	r.mu.Lock()
	first := r.failed == nil
	if first {
		r.failed = err
	}
	r.mu.Unlock()
	if first {
		r.fatal(err)
	}
}

// checkCluster returns an error if a state belongs to another cluster.
func (r *replica) checkCluster(m *fsm.Machine) error {
	if got, want := m.ClusterID(), r.clusterID(); got != "" && got != want {
		return fmt.Errorf("the state belongs to cluster %s, but this node is in cluster %s: the data directory has files of another node", got, want)
	}
	return nil
}

// Snapshot implements raft.FSM.
func (r *replica) Snapshot() (raft.FSMSnapshot, error) {
	image, err := r.image()
	if err != nil {
		return nil, err
	}
	restored := r.restored.Load()
	return &imageSnapshot{image, r.pace, r.persisted, func() bool { return r.restored.Load() != restored }}, nil
}

// image returns a copy-on-write image of the state for a snapshot. It copies only the roots, so
// it is fast.
func (r *replica) image() (*fsm.Image, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed != nil {
		return nil, r.failed
	}
	return r.m.Image(), nil
}

// Restore implements raft.FSM. It keeps the old state until the whole snapshot has been read,
// unless both would not fit in memory. Dropping it early is safe, because a failed restore
// stops the node anyway.
func (r *replica) Restore(from io.ReadCloser) error {
	defer from.Close()
	if r.crowded() {
		r.mu.Lock()
		r.m = fsm.New()
		r.mu.Unlock()
		runtime.GC() // The memory in use is measured at a collection, and must not include both.
	}
	m, err := snapshot.ReadWithin(from, r.backlog.Kept(), func(m *fsm.Machine) { r.spillOnce(m) })
	if err == nil {
		err = r.checkCluster(m)
	}
	if err != nil {
		err = fmt.Errorf("a snapshot cannot be restored: %w", err)
		r.fail(err)
		return err
	}
	r.backlog.Replace(m, func() { err = r.swap(m) })
	return err
}

// swap replaces the state machine with a restored one.
func (r *replica) swap(m *fsm.Machine) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed != nil {
		return r.failed
	}
	r.m = m
	r.restored.Add(1)
	r.hashes.clear()
	r.index.Store(m.AppliedIndex())
	r.rules.Store(uint32(m.Rules()))
	return nil
}

func (r *replica) err() error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.failed
}

// nowMs returns the clock's time in milliseconds, clamped to the range that the log can hold.
func (r *replica) nowMs() int64 {
	const maxMs = 1 << 49
	return min(max(r.clock().UnixMilli(), 0), maxMs)
}

// grows calls [fsm.Machine.Grows] with the current time.
func (r *replica) grows(c *fsm.Command) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Grows(r.nowMs(), c)
}

// logTimeMs returns the time of the last applied entry.
func (r *replica) logTimeMs() int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.NowMs()
}

func (r *replica) sealer() (fsm.Sealer, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Sealer()
}

func (r *replica) spoolState(spool string) fsm.Code {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.SpoolState(spool)
}

func (r *replica) fanout(spool, topic string) (filters fsm.FilterVersion, subscriptions int) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Fanout(spool, topic)
}

// receivable calls [fsm.Machine.Receivable] with the current time, which it also returns.
func (r *replica) receivable(spool, queue string) (p fsm.Prospect, nowMs int64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	nowMs = max(r.nowMs(), r.m.NowMs())
	return r.m.Receivable(spool, queue, nowMs), nowMs
}

// due reports whether a deadline has been waiting for at least the given duration for log time
// to advance.
func (r *replica) due(since time.Duration) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	at, ok := r.m.NextDueMs()
	return ok && at+since.Milliseconds() <= max(r.nowMs(), r.m.NowMs())
}

// hash returns the digest of the state and the index that it belongs to.
func (r *replica) hash() (index, hash uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.AppliedIndex(), r.m.Hash()
}

// read runs a query on this node's state. An expensive query runs on an image, so that it does
// not block Apply.
func (r *replica) read(q fsm.Query) fsm.Answer {
	if q.Light() {
		r.mu.RLock()
		defer r.mu.RUnlock()
		return r.m.Read(r.nowMs(), q)
	}
	return r.imageNow().Read(q)
}

// imageNow returns an image of the state in which all deadlines up to now have taken effect.
func (r *replica) imageNow() *fsm.Image {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.m.ImageAt(r.nowMs())
}

// answer settles the commands of an applied entry that wait at this node.
func (n *Node) answer(l *raft.Log, a *appliedBatch) {
	n.batcher.applied(l.Data, a)
	n.forwarder.applied(l.Extensions, a.results)
	n.noticed.onEnded(l.Index)
}

// applied updates the memory budget, the long polls and the metrics after a batch. It does not
// count the duplicates in entries that were already in the log at startup, because the previous
// process counted them.
func (n *Node) applied(b *fsm.Batch, a *appliedBatch) {
	n.capacity.onApplied(b, a.results)
	n.waits.Applied(b, a.results)
	for i := range a.results {
		hit := a.results[i].Code == fsm.CodeDuplicate || a.results[i].Code == fsm.CodeDedupClaimed
		if c := &b.Commands[i]; hit && c.Keyed && a.index > n.store.Held {
			n.metrics.dedupHits.WithLabelValues(c.Spool).Inc()
		}
	}
}
