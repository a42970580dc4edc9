package sim

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
	"github.com/spoolraft/spoolraft/fsm/worklimit"
)

// reference replays the committed log in a state machine that has no faults, and in the reference model.
// Every node must have the state of the first, and every [explorer] must get the results of the second.
type reference struct {
	violate func(broken rule, format string, args ...any)

	skewed atomic.Bool  // A clock has been wrong in this run.
	scarce atomic.Bool  // A node may have been short of disk or memory, so the leader may refuse or reduce commands.
	ended  atomic.Bool  // The cluster was rebuilt, and the reference does not follow the new one.
	stepMs atomic.Int64 // how far most clocks were set ahead, until log time is right again

	reached reach

	mu        sync.Mutex
	machine   *fsm.Machine
	hashes    map[uint64]uint64 // by index
	model     *model.Model
	replayed  int                      // the number of commands that the model has applied
	requests  map[uint64]*request      // the latest request with each [identity]
	uncertain map[fsm.Fingerprint]bool // the keys of the requests with an unknown outcome
	lateMs    int64                    // when the last entry was committed that is owed an OpResume
	lateTerm  uint64                   // the term of the leader that owes it, or 0
	windows   map[*window]bool
}

func newReference(violate func(rule, string, ...any)) *reference {
	return &reference{
		violate: violate, machine: fsm.New(), hashes: map[uint64]uint64{}, model: model.New(),
		requests: map[uint64]*request{}, uncertain: map[fsm.Fingerprint]bool{}, windows: map[*window]bool{},
	}
}

// slackMs returns how far log time may be from the true time.
func (f *reference) slackMs() int64 {
	if f.skewed.Load() {
		return maxTimeError.Milliseconds() + f.stepMs.Load()
	}
	return 0
}

// lead returns how far the log time of the last entry is ahead of the true time.
func (f *reference) lead() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Until(time.UnixMilli(f.machine.NowMs()))
}

// modeled reports whether the model needs a command. It is too slow for the backlogs of the other clients, but
// must number their queues and topics.
func modeled(c *fsm.Command) bool {
	return c.Spool == "" || strings.HasPrefix(c.Spool, explorerPrefix) ||
		slices.Contains([]fsm.Op{fsm.OpCreateSpool, fsm.OpCreateQueue, fsm.OpCreateTopic, fsm.OpPurge}, c.Op)
}

// replay applies a committed entry unless it has done so before, and returns the hash of the state after it.
func (r *run) replay(e *raft.Log) uint64 {
	f := r.reference
	_, term := r.consensus.progress()
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.Index <= f.machine.AppliedIndex() {
		return f.hashes[e.Index]
	}
	b, err := fsm.DecodeBatch(e.Data)
	if err != nil {
		f.violate(ruleModel, "entry %d cannot be decoded: %v", e.Index, err)
	}
	for i := range b.Commands {
		f.reached.command(&b.Commands[i])
	}
	f.checkResume(e, b.Unbundled(), term)
	results, before := f.apply(e.Index, b), f.replayed
	b = b.Unbundled()
	if ahead := f.machine.NowMs() - time.Now().UnixMilli(); ahead > f.slackMs() {
		f.violate(ruleTime, "entry %d is %d ms ahead of the true time", e.Index, ahead)
	}
	f.model.Apply(fsm.Batch{NowMs: b.NowMs})
	for i := range b.Commands {
		if f.reached.result(results[i].Code); modeled(&b.Commands[i]) {
			f.compare(b.Commands[i].Expanded(), &results[i])
		}
	}
	if f.replayed > before {
		for w := range f.windows {
			w.states = append(w.states, f.model.At(0))
		}
	}
	f.hashes[e.Index] = f.machine.Hash()
	return f.hashes[e.Index]
}

// apply returns a result for each command of the unbundled batch. It also checks that bundles equal their commands,
// except with tiny limits, where a bundle is put off as a whole.
func (f *reference) apply(index uint64, b fsm.Batch) (results []fsm.Result) {
	if worklimit.Tiny == 0 {
		return f.machine.Apply(index, b.Unbundled())
	}
	for i, r := range f.machine.Apply(index, b) {
		switch c := &b.Commands[i]; {
		case c.Bundle == nil:
			results = append(results, r)
		case r.Code != fsm.CodeOK:
			results = append(results, slices.Repeat([]fsm.Result{r}, c.Len())...)
		default:
			outs := make([]fsm.Outcome, c.Len())
			check(r.Unbundle(outs))
			for _, out := range outs {
				results = append(results, out.Result)
			}
		}
	}
	return results
}

// checkResume requires that a leader restarts the deduplication windows of an entry that it has committed
// late, before it lets log time advance. The argument term is the latest that has had a leader.
func (f *reference) checkResume(e *raft.Log, b fsm.Batch, term uint64) {
	switch {
	case f.skewed.Load(), len(b.Commands) > 0 && b.Commands[0].Op == fsm.OpResume:
		f.lateTerm = 0
	case e.Term == f.lateTerm && b.NowMs > f.lateMs:
		f.violate(ruleKeys, "entry %d counts the %d ms that its predecessor took to commit toward deduplication windows", e.Index, f.lateMs-f.machine.NowMs())
	case b.NowMs > 0 && time.Since(time.UnixMilli(b.NowMs)) > 2*time.Second && slices.ContainsFunc(b.Commands, func(c fsm.Command) bool { return c.Keyed }):
		f.lateMs, f.lateTerm = time.Now().UnixMilli(), term
	}
}

// compare applies a command of the log to the model, and requires the result that the state machine got.
func (f *reference) compare(c *fsm.Command, got *fsm.Result) {
	f.replayed++
	err := got.Load()
	if q := f.requests[identity(c)]; q != nil {
		c = f.logged(q, c, got)
	} else if c.Token != (fsm.Token{}) {
		f.violate(ruleRequests, "%s is in the log, but no client has asked for it", show(c))
	}
	if got.Code == fsm.CodeCatchingUp { // The model has no overdue expiries. Later results show whether nothing has changed.
		return
	}
	want := f.model.Apply(fsm.Batch{Commands: []fsm.Command{*c}})[0]
	if got.Queue != nil && want.Queue != nil && want.Queue.UID == "" { // The model does not generate uids.
		want.Queue.UID = got.Queue.UID
		f.model.LearnUID(c.Spool, c.Queue, got.Queue.UID)
	}
	if got.Topic != nil && want.Topic != nil && want.Topic.UID == "" {
		want.Topic.UID = got.Topic.UID
		f.model.LearnTopicUID(got.Topic.Number, got.Topic.UID)
	}
	if err != nil || !reflect.DeepEqual(*got, want) {
		ours, models := contrast(*got, want)
		f.violate(ruleModel, "%s has the result %s, but %s in the model (error: %v)", show(c), ours, models, err)
	}
}

// peek runs a query on the model.
func (f *reference) peek(q fsm.Query) fsm.QueryResult {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.model.Read(q)
}

func (f *reference) rules() fsm.Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.Rules()
}

func (f *reference) clusterHash() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return fsm.ClusterHash(f.machine.ClusterID())
}

func (f *reference) image() *fsm.Image {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.Image()
}

// now returns a copy of the model at the true time.
func (f *reference) now() *model.Model {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.model.At(time.Now().UnixMilli())
}

// idle returns an error while the leader owes the log an entry that no client asks for.
func (f *reference) idle() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if tasks, _ := f.machine.NextTasks(0, f.machine.NowMs()); len(tasks) > 0 {
		return errors.New("a job or a dead letter still waits for " + show(tasks))
	}
	if dueMs, ok := f.machine.NextDueMs(); ok && dueMs < time.Now().UnixMilli() {
		return fmt.Errorf("an expiry is overdue by %d ms", time.Now().UnixMilli()-dueMs)
	}
	return nil
}

// window holds the states that the model has had during a request. A response that has no entry in the log
// must be true of one of them.
type window struct {
	fromMs, untilMs int64
	states          []*model.Model
}

func (r *run) during(request func()) *window {
	f := r.reference
	f.mu.Lock()
	w := &window{fromMs: time.Now().UnixMilli(), states: []*model.Model{f.model.At(0)}}
	f.windows[w] = true
	f.mu.Unlock()
	request()
	for _, p := range r.processes() {
		p.replayApplied()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.windows, w)
	w.fromMs, w.untilMs = w.fromMs-f.slackMs(), time.Now().UnixMilli()+f.slackMs()
	return w
}

// replayApplied replays an entry that is in the node's state, and so visible to clients, although the node's
// Apply has not returned.
func (p *process) replayApplied() {
	isFollowed := p.alive() && !p.machine.run.reference.ended.Load()
	if e := p.applying.Load(); e != nil && isFollowed && p.Status().AppliedIndex == e.Index {
		p.machine.run.replay(e)
	}
}

// ever reports whether a condition holds for some state at some time. It tries a few times first, which
// is nearly always enough.
func (w *window) ever(holds func(*model.Model) bool) bool {
	for _, stepMs := range []int64{max(w.untilMs-w.fromMs, 1), 100, 1} {
		for _, state := range w.states {
			for ms := w.fromMs; ms <= w.untilMs; ms += stepMs {
				if holds(state.At(ms)) {
					return true
				}
			}
		}
	}
	return false
}
