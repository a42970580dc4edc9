package propose

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// MaxBatchBytes limits the total size of the commands in one log entry, or in one frame that a follower
// forwards to the leader. A larger command gets an entry or a frame of its own.
const MaxBatchBytes = 1 << 20

const (
	maxBatchCommands = 4096
	maxQueueBytes    = 64 << 20
	queuePart        = 8 // The queue may also use at most 1/queuePart of the process's memory.
	maxQueueCommands = 16 << 10
	enqueueTimeout   = 5 * time.Second
)

// BatcherConfig holds what a [Batcher] needs from its node.
type BatcherConfig struct {
	Memory  *budget.Memory // nil means no limit
	Noticed *Noticed

	Raft        func() *raft.Raft    // returns nil until Raft runs
	CommitIndex func() uint64        // returns Raft's commit index
	NowMs       func() int64         // returns log time
	RoundTrip   func() time.Duration // returns the round-trip time to a quorum

	CheckDisk    func() error             // returns an error if the disk is full; [ErrDiskFull] stops only commands that store data
	CheckClock   func() error             // returns an error if NowMs cannot be trusted
	CheckVersion func(*fsm.Command) error // returns an error if some member may not support the command

	Observe func(commands int, took time.Duration) // is called when an entry has been applied or has failed
}

// Batcher turns the commands that reach the leader into log entries. The commands that arrive while an
// entry is in flight form the next entry, and overlap.go decides when to propose it.
//
// The batcher has no permanent goroutine, because waking one would cost more than the work. The next entry
// is proposed by the goroutine that submits a command, or by the one that delivers the outcome of an
// earlier entry.
type Batcher struct {
	cfg            BatcherConfig
	maxQueuedBytes int // the queue's capacity in bytes; an empty queue also accepts a command that is larger

	bulk bulkWork

	mu        sync.Mutex
	running   bool // whether the batcher proposes entries
	open      bool // whether the batcher accepts commands
	queue     commandQueue
	keys      *keySet
	tick      bool        // whether to propose an entry even without commands
	inFlight  []*proposal // the entries that have no outcome yet, in log order
	proposing bool        // whether a goroutine is passing the newest entry to Raft; only one at a time may do so
	storing   bool        // whether the newest entry may still need its fsync
	turns     turns
	lastMs    int64 // the timestamp of the newest entry
	lateMs    int64 // the log time at which the last entry was committed, if the commit took longer than lateCommit; otherwise 0

	commitWaits []commitWait // see [Batcher.AfterCommit]

	wanted       int           // the number of queued commands that the batcher briefly waits for before it proposes the next entry
	timer        *time.Timer   // ends that wait; it runs while wanted is positive
	networkDelay time.Duration // the last value of BatcherConfig.RoundTrip

	stop     chan struct{}
	awaiting sync.WaitGroup
}

// proposal is an entry in flight.
type proposal struct {
	batch
	overtakes bool // whether the entry holds only express commands, taken ahead of any ordinary ones in the queue
	stampMs   int64
	entry     atomic.Pointer[byte] // the address of the encoded entry's first byte, by which OnApplied recognizes it
	begun     time.Time
	ended     atomic.Bool

	future  raft.ApplyFuture // nil until Raft has accepted the entry
	awaited bool
}

// NewBatcher returns a batcher that does not propose entries yet. It must first be started with
// [Batcher.Start], and opened with [Batcher.SetOpen] when this node becomes the leader.
func NewBatcher(cfg BatcherConfig) *Batcher {
	b := &Batcher{cfg: cfg, maxQueuedBytes: max(int(cfg.Memory.Share(queuePart, maxQueueBytes)), MaxBatchBytes), keys: newKeySet(), stop: make(chan struct{})}
	b.timer = time.AfterFunc(time.Hour, b.onTimer)
	b.timer.Stop()
	return b
}

// Start allows the batcher to propose entries.
func (b *Batcher) Start() {
	b.mu.Lock()
	b.running = true
	b.mu.Unlock()
	b.step()
}

// SetOpen opens the batcher when this node gains leadership, and closes it when the node loses leadership.
// In both cases it rejects the queued commands, which is safe because they are in no log.
func (b *Batcher) SetOpen(open bool) {
	b.mu.Lock()
	b.open = open
	b.keys = newKeySet()
	b.tick = false
	queue := b.queue.drain()
	b.expireCommitWaits()
	b.awaitFuturesLocked()
	b.mu.Unlock()
	RefuseAll(queue, fsm.ErrNoLeader)
}

// Submit queues commands, and reports whether it has queued all of them. If it rejects a command, it delivers the rejection immediately.
//
// Submit normally rejects a send if another send with the same deduplication key is queued or in flight.
// However, a follower can apply an entry and respond to its client before the leader has applied the entry
// (see [Noticed]). If that client sends the key again, it must not be told that its first send is still in
// flight. While any follower may have responded early, Submit therefore skips the check, and the state
// machine decides whether a send is a duplicate.
func (b *Batcher) Submit(items ...*Item) (allQueued bool) {
	diskErr, respondedAhead := b.cfg.CheckDisk(), b.cfg.Noticed.Pending() > 0
	type refusal struct {
		item *Item
		code fsm.Code
		err  error
	}
	var refused []refusal
	var overflowed CallID // Once a command of a DoAll call does not fit into the queue, the call's later commands are rejected too, to keep them in order.
	b.mu.Lock()
	b.queue.dropWithdrawn()
	for i := range b.queue.limiter.withLanes(items) {
		switch {
		case !b.open:
			refused = append(refused, refusal{item: i, err: fsm.ErrNoLeader})
		case diskErr != nil && (diskErr != ErrDiskFull || i.cmd.Stores()):
			refused = append(refused, refusal{item: i, err: diskErr})
		case !b.queue.fits(i, b.maxQueuedBytes), i.call != (CallID{}) && (i.call == overflowed || i.call.from.overflowed(i.call.number)):
			overflowed = i.call
			i.call.from.noteOverflow(i.call.number)
			refused = append(refused, refusal{item: i, err: ErrBusy})
		case b.keys.enter(i, respondedAhead):
			b.queue.push(i)
		default:
			refused = append(refused, refusal{item: i, code: fsm.CodeDedupInFlight})
		}
	}
	b.mu.Unlock()
	b.step()
	for _, r := range refused {
		r.item.leave()
		if r.item.take() {
			r.item.settle(fsm.Result{Code: r.code}, r.err)
		}
	}
	return len(refused) == 0
}

// HasKeyInFlight reports whether a send with the same key is queued or proposed.
func (b *Batcher) HasKeyInFlight(c *fsm.Command) bool {
	b.mu.Lock()
	keys := b.keys
	b.mu.Unlock()
	return keys.has(c)
}

// Advance requests an entry that advances log time, even if no command is queued.
func (b *Batcher) Advance() {
	b.mu.Lock()
	b.tick = b.open
	b.mu.Unlock()
	b.step()
}

// step proposes the entries that are due. If other entries are in flight, proposing may block until they
// are fsynced. In that case step proposes from a new goroutine, so that it does not block its caller.
func (b *Batcher) step() {
	b.mu.Lock()
	p := b.next()
	alone := len(b.inFlight) == 1
	b.mu.Unlock()
	if p != nil && alone {
		p = b.proposeAndNext(p)
	}
	if p != nil {
		go b.proposeAll(p)
	}
}

func (b *Batcher) proposeAll(p *proposal) {
	for p != nil {
		p = b.proposeAndNext(p)
	}
}

// proposeAndNext proposes an entry and returns the next one that is due, if any.
func (b *Batcher) proposeAndNext(p *proposal) *proposal {
	b.propose(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.proposing = false
	return b.next()
}

// propose encodes a proposal and passes it to Raft.
func (b *Batcher) propose(p *proposal) {
	if err := b.cfg.CheckClock(); err != nil {
		b.end(p, nil, err)
		return
	}
	r := b.cfg.Raft()
	if r == nil {
		b.end(p, nil, fsm.ErrNoLeader)
		return
	}
	b.mu.Lock()
	p.stampMs = b.stamp()
	b.mu.Unlock()
	tickets := encodeTickets(ticketsOf(p.items))
	// Allocate a new buffer for each entry, because Raft and the state machine keep the entry's bytes.
	data := appendCommands(fsm.AppendBatchTime(make([]byte, 0, encodedBytes(p.items)), p.stampMs), p.items)
	p.entry.Store(&data[0])
	f := b.enter(r, raft.Log{Data: data, Extensions: tickets})
	b.mu.Lock()
	p.future = f
	running := b.running
	b.mu.Unlock()
	if !running {
		b.end(p, nil, Unknown("this node is shutting down"))
	}
}

// lateCommit is how long an entry may take to commit before the commit counts as late; see
// [Batcher.CommittedLate]. No commit takes that long in a healthy cluster.
const lateCommit = time.Second

// CommittedLate records that the last entries took unusually long to commit. Their clients could not retry
// during that time, so it must not count toward the deduplication windows of their keys. Before the next
// entry, the batcher therefore proposes [fsm.OpResume], which restarts those windows.
func (b *Batcher) CommittedLate() {
	b.mu.Lock()
	b.lateMs = b.cfg.NowMs()
	b.mu.Unlock()
}

// enter passes an entry to Raft. If the previous entry was committed late (see [Batcher.CommittedLate]),
// enter first proposes [fsm.OpResume]. That command restarts the deduplication windows of the previous
// entry's keys, before the new entry advances log time and could expire them.
func (b *Batcher) enter(r *raft.Raft, entry raft.Log) raft.ApplyFuture {
	b.mu.Lock()
	resume := fsm.Command{Op: fsm.OpResume, AtMs: b.lateMs}
	b.lateMs = 0
	b.mu.Unlock()
	if resume.AtMs != 0 {
		r.Apply(fsm.AppendBatch(nil, fsm.Batch{Commands: []fsm.Command{resume}}), enqueueTimeout)
	}
	return r.ApplyLog(entry, enqueueTimeout)
}

// AwaitFutures starts a goroutine for each entry in flight, to wait for the entry's Raft future. Only the
// future reports that an entry has failed, so the node calls AwaitFutures periodically. Most entries never
// need the goroutine, because [Batcher.OnApplied] delivers their results before the next call.
func (b *Batcher) AwaitFutures() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.awaitFuturesLocked()
}

func (b *Batcher) awaitFuturesLocked() {
	for _, p := range b.inFlight {
		if !b.running || p.future == nil || p.awaited {
			continue
		}
		p.awaited = true
		b.awaiting.Go(func() {
			_, err := b.outcome(p.future) // After a success, OnApplied has already delivered the entry's results.
			b.end(p, nil, cmp.Or(err, Unknown("the state machine did not report the results")))
		})
	}
}

// stamp returns the timestamp of a new entry. The result is at most [fsm.MaxOverlapMs] later than the
// timestamp of the oldest entry in flight, even if this process was paused just before the call. The
// caller holds the lock.
func (b *Batcher) stamp() int64 {
	now := b.cfg.NowMs()
	if len(b.inFlight) > 0 && b.inFlight[0].stampMs != 0 {
		now = min(now, b.inFlight[0].stampMs+fsm.MaxOverlapMs)
	}
	b.lastMs = max(b.lastMs, now)
	return b.lastMs
}

// StampFrom sets a lower bound for the timestamps of later entries. This keeps the timestamps in order, so
// that the log can be searched by time. The state machine itself does not need ordered timestamps, because
// it ignores any timestamp that would move its clock backward.
func (b *Batcher) StampFrom(ms int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastMs = max(b.lastMs, ms)
}

// OnApplied delivers the results of an entry in flight after the state machine has applied it. It ignores
// entries that this batcher did not propose.
func (b *Batcher) OnApplied(data []byte, a *replica.Applied) {
	if p := b.proposalOf(data); p != nil && len(a.Results) == len(p.items) {
		b.end(p, a, nil)
	}
}

// Proposed reports whether an entry is one of this batcher's entries in flight.
func (b *Batcher) Proposed(data []byte) bool { return b.proposalOf(data) != nil }

// proposalOf identifies an entry in flight by its address, because on the proposing node Raft passes the state
// machine the same slice that was proposed.
func (b *Batcher) proposalOf(data []byte) *proposal {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.inFlight {
		if len(data) > 0 && &data[0] == p.entry.Load() {
			return p
		}
	}
	return nil
}

// end delivers the outcome of each command in an entry that has been applied or has failed. It then
// proposes the next entry. Only the first call for an entry has an effect.
func (b *Batcher) end(p *proposal, a *replica.Applied, err error) {
	if !p.ended.CompareAndSwap(false, true) {
		return
	}
	took := time.Since(p.begun)
	b.cfg.Observe(p.commands, took)
	hasSeveralCalls := len(p.items) > 0 && len(firstCall(p.items)) < len(p.items)
	for n, i := range p.items {
		i.leave()
		p.describe(i, a)
		if err != nil {
			i.settle(fsm.Result{}, err)
		} else {
			i.settle(a.Results[n], nil)
		}
	}
	if err == nil {
		b.endCommitWaits() // The entry still takes its room in the window, so the commands that waited precede the next batch.
	}
	b.mu.Lock()
	if err == nil && b.cfg.NowMs()-p.stampMs > lateCommit.Milliseconds() {
		b.lateMs = b.cfg.NowMs()
	}
	if err == nil {
		b.queue.limiter.complete(p.mark, p.mark.bytes)
	} else {
		b.queue.limiter.abandon(p.mark)
	}
	b.inFlight = slices.DeleteFunc(b.inFlight, func(other *proposal) bool { return other == p })
	b.onEntryEnded(len(p.items), hasSeveralCalls)
	b.mu.Unlock()
	b.step()
}

// Apply proposes an entry without queueing it, and waits for its outcome. It returns an [fsm.BehindError]
// if some member may not support one of the commands.
func (b *Batcher) Apply(cmds ...fsm.Command) (*replica.Applied, error) {
	for i := range cmds {
		if err := b.cfg.CheckVersion(&cmds[i]); err != nil {
			return nil, err
		}
	}
	b.mu.Lock()
	stampMs := b.stamp()
	b.mu.Unlock()
	return b.commit(fsm.AppendBatch(nil, fsm.Batch{NowMs: stampMs, Commands: cmds}))
}

// CatchUp proposes an entry and waits until it and all earlier entries are applied. The entry does not
// change log time. It may be empty, and its commands must need no version above the floor.
func (b *Batcher) CatchUp(cmds ...fsm.Command) (*replica.Applied, error) {
	return b.commit(fsm.AppendBatch(nil, fsm.Batch{Commands: cmds}))
}

func (b *Batcher) commit(entry []byte) (*replica.Applied, error) {
	r := b.cfg.Raft()
	if r == nil {
		return nil, fsm.ErrNoLeader
	}
	return b.outcome(b.enter(r, raft.Log{Data: entry}))
}

func (b *Batcher) outcome(f raft.ApplyFuture) (*replica.Applied, error) {
	if err := b.await(f); err != nil {
		return nil, Translate(err)
	}
	switch a := f.Response().(type) {
	case *replica.Applied:
		return a, nil
	case error:
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnknown, a)
	default:
		return nil, Unknown("the state machine returned no result")
	}
}

// await waits for a Raft future. It gives up shortly after the batcher stops, because Raft may never
// complete a future once Raft has shut down.
func (b *Batcher) await(f raft.Future) error {
	ch := make(chan error, 1)
	go func() { ch <- f.Error() }()
	select {
	case err := <-ch:
		return err
	case <-b.stop:
	}
	select {
	case err := <-ch:
		return err
	case <-time.After(100 * time.Millisecond):
		return raft.ErrRaftShutdown
	}
}

// Idle reports whether nothing is queued or in flight.
func (b *Batcher) Idle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue.items) == 0 && len(b.inFlight) == 0
}

// Close rejects the queued commands and waits until every entry in flight has an outcome. Call it
// before Raft shuts down.
func (b *Batcher) Close() {
	b.SetOpen(false)
	b.mu.Lock()
	b.awaitFuturesLocked()
	b.running = false
	b.stopTimer()
	b.mu.Unlock()
	close(b.stop)
	b.awaiting.Wait()
}
