package httpapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/history"
)

// soleNode has the methods of a [Broker] that need no state if the cluster has a single node.
type soleNode struct{}

func (soleNode) Leads() bool                                               { return true }
func (soleNode) ConfirmPermit(context.Context) error                       { return nil }
func (soleNode) Uninformed(context.Context) []string                       { return nil }
func (soleNode) QueueName(string, uint64) string                           { return "" }
func (soleNode) QueueSettings(_, _ string) fsm.Settings                    { return fsm.Settings{} }
func (soleNode) Rules() fsm.Version                                        { return fsm.LastVersion }
func (soleNode) ExpectsMessage(_, _ string) bool                           { return true }
func (soleNode) EmptySpool(context.Context, string) error                  { return errors.ErrUnsupported }
func (soleNode) Rejection(context.Context, uint64, fsm.Command) fsm.Result { return fsm.Result{} }

func (soleNode) CatchUp(context.Context) error  { return nil }
func (soleNode) LoadOutput(s *fsm.Status) error { return s.Load() }

func (soleNode) Watch(_ string, refs []fsm.Ref, _ func()) ([]fsm.Status, func()) {
	return make([]fsm.Status, len(refs)), func() {}
}

func (soleNode) Probe(context.Context, fsm.Command) (r fsm.Result, final bool, err error) {
	return fsm.Result{}, false, nil
}

// localBroker applies commands immediately to its own state machine. Its clock advances only
// when a test moves it.
type localBroker struct {
	soleNode
	mu           sync.Mutex
	machine      *fsm.Machine
	index        uint64
	nowMs        int64
	limitedUntil time.Time     // if set, when a rate limit allows the next delivery
	changed      chan struct{} // closed whenever the state or the clock changes
	waiting      chan struct{} // gets a value when a receive begins to wait
}

func newLocalBroker() *localBroker { return newLocalBrokerAt(fsm.LastVersion) }

func newLocalBrokerAt(v fsm.Version) *localBroker {
	b := &localBroker{
		machine: fsm.New(),
		nowMs:   time.Date(2026, 1, 2, 3, 4, 5, 678e6, time.UTC).UnixMilli(),
		changed: make(chan struct{}),
		waiting: make(chan struct{}, 1000),
	}
	b.apply(fsm.Command{Op: fsm.OpInit, Secret: fsm.Secret{1, 2, 3}, ClusterID: "test"})
	b.apply(fsm.AdoptRules(v, true))
	return b
}

// apply applies a command directly, bypassing the API.
func (b *localBroker) apply(c fsm.Command) fsm.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.applyLocked(c)
}

func (b *localBroker) applyLocked(c fsm.Command) fsm.Result {
	b.index++
	r := b.machine.Apply(b.index, fsm.Batch{NowMs: b.nowMs, Commands: []fsm.Command{c}})[0]
	if r.Code != fsm.CodeEmpty {
		b.wakeLocked()
	}
	return r
}

func (b *localBroker) wakeLocked() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// advance moves the clock.
func (b *localBroker) advance(d time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nowMs += d.Milliseconds()
	b.wakeLocked()
}

func (b *localBroker) Do(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	return b.apply(*c), nil
}

// DoAll applies all commands in one log entry, as a leader usually does.
func (b *localBroker) DoAll(_ context.Context, cs []fsm.Command) []fsm.Outcome {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index++
	outs := make([]fsm.Outcome, len(cs))
	for i, r := range b.machine.Apply(b.index, fsm.Batch{NowMs: b.nowMs, Commands: cs}) {
		outs[i].Result = r
	}
	b.wakeLocked()
	return outs
}

func (b *localBroker) Receive(_ context.Context, spool, queue string) (fsm.Result, error) {
	return b.apply(fsm.Command{Op: fsm.OpReceive, Spool: spool, Queue: queue}), nil
}

func (b *localBroker) ReceiveMany(_ context.Context, spool, queue string, count, maxBytes uint32) (fsm.Result, error) {
	return b.apply(fsm.Command{Op: fsm.OpReceiveMany, Spool: spool, Queue: queue, Count: count, MaxBytes: maxBytes}), nil
}

// Await wakes every waiter at every change, or at the end of a rate limit.
func (b *localBroker) Await(spool, queue string, wake func()) (leave func()) {
	if wait := time.Until(b.limitedUntil); wait > 0 {
		timer := time.AfterFunc(wait, wake)
		return func() { timer.Stop() }
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.machine.Receivable(spool, queue, b.nowMs).Code != fsm.CodeEmpty {
		wake() // A message arrived between the caller's receive and this call.
	}
	left, changed := make(chan struct{}), b.changed
	go func() {
		select {
		case <-changed:
			wake()
		case <-left:
		}
	}()
	b.waiting <- struct{}{}
	return func() { close(left) }
}

// Watch wakes its caller at every change.
func (b *localBroker) Watch(spool string, refs []fsm.Ref, wake func()) (statuses []fsm.Status, leave func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, ref := range refs {
		statuses = append(statuses, b.machine.Status(spool, ref))
	}
	left, changed := make(chan struct{}), b.changed
	go func() {
		select {
		case <-changed:
			wake()
		case <-left:
		}
	}()
	if slices.ContainsFunc(statuses, func(s fsm.Status) bool { return !s.Ended() }) {
		b.waiting <- struct{}{}
	}
	return statuses, func() { close(left) }
}

func (b *localBroker) ReceiveWith(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	return b.apply(*c), nil
}

func (b *localBroker) AwaitKey(spool, queue string, _ fsm.Fingerprint, wake func()) (leave func()) {
	return b.Await(spool, queue, wake)
}

func (b *localBroker) Read(_ context.Context, q fsm.Query) (fsm.QueryResult, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q.Light() {
		return b.machine.Read(b.nowMs, q), nil
	}
	return b.machine.ImageAt(b.nowMs).Read(q), nil
}

func (b *localBroker) ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	return b.Read(ctx, q)
}

func (b *localBroker) History(context.Context, history.Query) (history.Result, error) {
	return history.Result{}, nil
}

func (b *localBroker) Sealer() (fsm.Sealer, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.Sealer()
}

func (b *localBroker) Ticket() (fsm.Ticket, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.Ticket()
}

func (b *localBroker) NowMs() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.nowMs
}

func (b *localBroker) LeaderTimeMs() (int64, bool) { return b.NowMs(), true }

func (b *localBroker) SpoolState(spool string) fsm.Code {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.SpoolState(spool)
}

func (b *localBroker) QueueSettings(spool, queue string) fsm.Settings {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.QueueSettings(spool, queue)
}

func (b *localBroker) QueueName(spool string, number uint64) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.QueueName(spool, number)
}

func (b *localBroker) Rules() fsm.Version {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.machine.Rules()
}

func (b *localBroker) Ready() error { return nil }

// fakeBroker returns preset results, and records the commands and queries that it gets.
type fakeBroker struct {
	soleNode
	mu       sync.Mutex
	commands []fsm.Command
	queries  []fsm.Query
	receives int

	result    fsm.Result
	answer    fsm.QueryResult
	past      history.Result
	histories []history.Query
	err       error
	onDo      func(fsm.Command) (fsm.Result, error)
	onReceive func() (fsm.Result, error)
	onAwait   func(wake func()) (leave func())
	state     fsm.Code
	noSecret  bool
	notReady  error
}

func (b *fakeBroker) Do(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	b.mu.Lock()
	b.commands = append(b.commands, *c)
	b.mu.Unlock()
	if b.onDo != nil {
		return b.onDo(*c)
	}
	return plausible(b.result), b.err
}

// DoAll returns the result of Do for each command.
func (b *fakeBroker) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outs := make([]fsm.Outcome, len(cs))
	for i := range cs {
		outs[i].Result, outs[i].Err = b.Do(ctx, &cs[i])
	}
	return outs
}

// plausible fills in the fields that the real state machine always sets in a result.
func plausible(r fsm.Result) fsm.Result {
	if r.Code == fsm.CodeOK && r.ID == (fsm.MessageID{}) {
		r.ID = fsm.MessageID{Queue: 1, Message: 1}
	}
	if r.Queue == nil {
		r.Queue = &someQueue
	}
	if r.Spool == nil {
		r.Spool = &fsm.SpoolInfo{Name: "default"}
	}
	return r
}

// someQueue is the queue in results whose details do not matter.
var someQueue = fsm.QueueInfo{Name: "orders", UID: "1", State: fsm.QueueActive, Settings: fsm.DefaultSettings(), EffectiveRetentionSeconds: 60}

func (b *fakeBroker) Receive(context.Context, string, string) (fsm.Result, error) {
	b.mu.Lock()
	b.receives++
	b.mu.Unlock()
	if b.onReceive != nil {
		return b.onReceive()
	}
	return plausible(b.result), b.err
}

func (b *fakeBroker) ReceiveMany(ctx context.Context, spool, queue string, _, _ uint32) (fsm.Result, error) {
	r, err := b.Receive(ctx, spool, queue)
	if r.Code == fsm.CodeOK && err == nil && len(r.Deliveries) == 0 {
		r.Deliveries = []fsm.Delivery{{ID: r.ID, Moves: r.Moves, LeaseExpiresAtMs: r.LeaseExpiresAtMs, Payload: r.Payload}}
	}
	return r, err
}

func (b *fakeBroker) Await(_, _ string, wake func()) (leave func()) {
	if b.onAwait != nil {
		return b.onAwait(wake)
	}
	return func() {}
}

func (b *fakeBroker) ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if c.Op == fsm.OpReceiveMany {
		return b.ReceiveMany(ctx, c.Spool, c.Queue, c.Count, c.MaxBytes)
	}
	return b.Receive(ctx, c.Spool, c.Queue)
}

func (b *fakeBroker) AwaitKey(spool, queue string, _ fsm.Fingerprint, wake func()) (leave func()) {
	return b.Await(spool, queue, wake)
}

func (b *fakeBroker) Read(_ context.Context, q fsm.Query) (fsm.QueryResult, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queries = append(b.queries, q)
	return b.answer, b.err
}

func (b *fakeBroker) ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	return b.Read(ctx, q)
}

func (b *fakeBroker) History(_ context.Context, q history.Query) (history.Result, error) {
	b.histories = append(b.histories, q)
	return b.past, b.err
}

// Documents returns no documents, and never reports a change.
func (b *fakeBroker) Documents(fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return nil, nil
}

func (b *fakeBroker) Sealer() (fsm.Sealer, bool)  { return fsm.Sealer{}, !b.noSecret }
func (b *fakeBroker) Ticket() (fsm.Ticket, bool)  { return fsm.Ticket{}, true }
func (b *fakeBroker) NowMs() int64                { return 0 }
func (b *fakeBroker) LeaderTimeMs() (int64, bool) { return 0, true }
func (b *fakeBroker) SpoolState(string) fsm.Code  { return b.state }
func (b *fakeBroker) Ready() error                { return b.notReady }
func (b *fakeBroker) asked() (proposals, all int) {
	return len(b.commands), len(b.commands) + len(b.queries) + len(b.histories) + b.receives
}

// proposed returns the command that the broker received. It returns the zero value unless there was
// exactly one.
func (b *fakeBroker) proposed() fsm.Command {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.commands) != 1 {
		return fsm.Command{}
	}
	return b.commands[0]
}
