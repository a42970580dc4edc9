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

// replica is this node's machine, as raft drives it and as readers see it.
type replica struct {
	clusterID func() string
	clock     func() time.Time
	log       *slog.Logger
	fatal     func(error)
	flushed   func(index uint64)                    // waits until an entry of the log is on this node's disk
	applied   func(*fsm.Batch, *appliedBatch)       // after each batch, without the lock
	answered  func(*raft.Log, *appliedBatch)        // after applied
	pace      pace                                  // of writing snapshots
	persisted func(bytes int64, took time.Duration) // after each snapshot
	hashes    hashRing
	crowded   func() bool // the state and another beside it do not fit into the memory
	documents broadcast   // fired when a document, or who is a member, has changed

	elected func(term uint64) bool // this node leads, since a later term
	late    bool                   // the last batch was applied after that

	holds func(fsm.Version) // told before a batch is applied which version it needs
	rules atomic.Uint32     // see [fsm.Machine.Rules]

	index    atomic.Uint64 // of the last batch applied, or of the snapshot
	restored atomic.Uint64 // snapshots so far
	term     atomic.Uint64 // of the last batch applied

	mu     sync.RWMutex
	m      *fsm.Machine
	failed error // no entry is applied any more

	backlog *backlog.Store
	repair  *repairer     // supplies the payloads that cannot be read
	toDisk  chan struct{} // holds a token when payloads are to go there
	moved   broadcast     // fired after each batch

	batch   fsm.Batch // room for the commands that Apply decodes
	entries sharedEntries

	largeBytes atomic.Int64 // of all large payloads that this process has applied
}

// appliedBatch is what Apply answers to the proposer.
type appliedBatch struct {
	index, term uint64
	committed   time.Time // when this node had heard of it, and had flushed it
	results     []fsm.Result
	afterLate   bool // the batch before it is of an earlier term, and may be committed only now
}

// Apply implements raft.FSM. An entry that this version cannot apply stops the
// node: to skip it would be to differ from the others.
func (r *replica) Apply(l *raft.Log) any {
	r.flushed(l.Index)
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
	changed, swamped := r.m.Revision() != revision, r.backlog.Swamped(r.m)
	if r.backlog.Full(r.m) {
		select {
		case r.toDisk <- struct{}{}:
		default:
		}
	}
	err = r.belongs(r.m)
	r.mu.Unlock()
	if err != nil {
		r.fail(err)
		return err
	}
	if swamped {
		r.makeRoom(r.shared())
	}
	if changed {
		r.documents.fire()
	}
	a := &appliedBatch{l.Index, l.Term, committed, results, r.late}
	r.late = r.elected(l.Term)
	r.applied(b, a)
	r.answered(l, a)
	r.moved.fire()
	clear(b.Commands) // the room must not keep payloads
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

// belongs refuses the state of another cluster.
func (r *replica) belongs(m *fsm.Machine) error {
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

// image is the state as it is, to be saved. It only takes the roots.
func (r *replica) image() (*fsm.Image, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed != nil {
		return nil, r.failed
	}
	return r.m.Image(), nil
}

// Restore implements raft.FSM. The state stays as it was unless all of the snapshot is
// good, or there is no room for two; a node that cannot restore one ends anyway.
func (r *replica) Restore(from io.ReadCloser) error {
	defer from.Close()
	if r.crowded() {
		r.mu.Lock()
		r.m = fsm.New()
		r.mu.Unlock()
		runtime.GC() // The memory in use is measured at a collection, and must not include both.
	}
	m, err := snapshot.ReadWithin(from, r.backlog.Kept(), func(m *fsm.Machine) { r.makeRoom(m) })
	if err == nil {
		err = r.belongs(m)
	}
	if err != nil {
		err = fmt.Errorf("a snapshot cannot be restored: %w", err)
		r.fail(err)
		return err
	}
	r.backlog.Replace(m, func() { err = r.swap(m) })
	return err
}

// swap makes a restored machine the state.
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

// nowMs is the clock as log time, which neither goes back nor leaves the range
// that the log can hold.
func (r *replica) nowMs() int64 {
	const maxMs = 1 << 49
	return min(max(r.clock().UnixMilli(), 0), maxMs)
}

// grows is [fsm.Machine.Grows] as of now.
func (r *replica) grows(c *fsm.Command) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.m.Grows(r.nowMs(), c)
}

// logTimeMs is that of the last entry applied.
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

// receivable is [fsm.Machine.Receivable] as of now; nowMs is that now.
func (r *replica) receivable(spool, queue string) (p fsm.Prospect, nowMs int64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	nowMs = max(r.nowMs(), r.m.NowMs())
	return r.m.Receivable(spool, queue, nowMs), nowMs
}

// due reports whether time has to advance in the log for something to happen that
// has been due for so long.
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

// read answers a query from this node's state. Where the answer may take long it
// is taken from an image, so that Apply does not wait for it.
func (r *replica) read(q fsm.Query) fsm.Answer {
	if q.Light() {
		r.mu.RLock()
		defer r.mu.RUnlock()
		return r.m.Read(r.nowMs(), q)
	}
	return r.imageNow().Read(q)
}

// imageNow is the state with everything done that is due by now.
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

// applied sees to what follows from a batch. Its dedup hits are counted unless the log
// held them when this node started: those were counted before.
func (n *Node) applied(b *fsm.Batch, a *appliedBatch) {
	n.capacity.onApplied(b)
	n.waits.Applied(b, a.results)
	for i := range a.results {
		hit := a.results[i].Code == fsm.CodeDuplicate || a.results[i].Code == fsm.CodeDedupClaimed
		if c := &b.Commands[i]; hit && c.Keyed && a.index > n.store.Held {
			n.metrics.dedupHits.WithLabelValues(c.Spool).Inc()
		}
	}
}
