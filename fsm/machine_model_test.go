package fsm_test

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
	"github.com/spoolraft/spoolraft/snapshot"
)

// These property tests drive machines and the model with the same random batches, and compare
// everything observable. -rapid.checks=N and -rapid.steps=N make them run longer, and
// -rapid.seed=N repeats a run.

// noSweep is a sweep limit that turns off the sweep, which normally applies some due expiries with each
// batch. The machine adds to the limit for each command in a batch, so noSweep must be far below zero.
const noSweep = -1 << 30

// subject is a state machine under test. Its limit on how much expired state each batch cleans up
// (sweepLimit) still applies after the machine is restored.
type subject struct {
	name         string
	m            *fsm.Machine
	sweepLimit   int  // 0 for the default
	catchUpLimit int  // 0 for the default
	receiveLimit int  // 0 for the default; with any other, a receive may deliver less than the model's
	callsLimit   int  // 0 for the default
	wholePieces  bool // if set, each piece of a job does as much as the model's
	quiet        bool // if set, the test takes no images (point-in-time copies) of the machine
	wired        bool // if set, all commands and results are encoded and decoded
	lean         int  // if positive, [moveOut] moves payloads to files after each batch, with lean as nth
}

func newSubject(name string, sweepLimit int) *subject {
	s := &subject{name: name, sweepLimit: sweepLimit}
	s.take(fsm.New())
	return s
}

func (s *subject) take(m *fsm.Machine) {
	s.m = m
	if s.sweepLimit != 0 {
		fsm.SetSweepLimit(m, s.sweepLimit)
	}
	if s.catchUpLimit != 0 {
		fsm.SetCatchUpLimit(m, s.catchUpLimit)
	}
	if s.callsLimit != 0 {
		fsm.LimitCalls(m, s.callsLimit)
	}
	if s.receiveLimit != 0 {
		fsm.SetReceiveLimit(m, s.receiveLimit)
	}
}

// applyPatiently repeats each command for as long as the machine puts it off, as a node does.
func (s *subject) applyPatiently(t *rapid.T, index uint64, b fsm.Batch) []fsm.Result {
	if s.catchUpLimit == 0 || len(b.Commands) == 0 {
		return s.m.Apply(index, b)
	}
	var results []fsm.Result
	for attempts := 0; len(results) < len(b.Commands); attempts++ {
		next := b.Commands[len(results):][:1]
		fsm.SetCatchUpLimit(s.m, s.catchUpLimitFor(next[0].Op))
		if r := s.m.Apply(index, fsm.Batch{NowMs: b.NowMs, Commands: next})[0]; r.Code != fsm.CodeCatchingUp {
			if r.Spool != nil && next[0].Op == fsm.OpUpdateSpool { // The response to a raise still counts the overdue messages.
				r.Spool = &s.m.ImageAt(0).Read(fsm.Query{Kind: fsm.QuerySpool, Spool: r.Spool.Name}).Spools[0]
			}
			results = append(results, r)
			fsm.FinishRaisesUnderLeases(s.m)
		} else if attempts > 100_000 {
			t.Fatalf("%s never gets to %s", s.name, show(next[0]))
		}
	}
	return results
}

// catchUpLimitFor lifts the limit for a piece of a job that must be whole. A piece ends early where a restart of retention
// exceeds the limit, and leaves the rest to the next one. The model has no such limit.
func (s *subject) catchUpLimitFor(op fsm.Op) int {
	if s.wholePieces && op == fsm.OpWork {
		return math.MaxInt32
	}
	return s.catchUpLimit
}

// apply applies a batch and returns its results. If s.wired is set, both are encoded and
// decoded on the way.
func (s *subject) apply(t *rapid.T, index uint64, b fsm.Batch) []fsm.Result {
	if s.m.Rules() >= fsm.Compression && index%4 > 0 { // A request and its repeat may differ in this.
		b = compressed(b)
	}
	if b.NowMs >= 0 && s.wired {
		var err error
		if b, err = fsm.DecodeBatch(fsm.AppendBatch(nil, b)); err != nil {
			t.Fatalf("a batch that was encoded is %v", err)
		}
	}
	results := s.applyPatiently(t, index, b)
	for i := range results {
		if err := results[i].Load(); err != nil {
			t.Fatal(err)
		}
	}
	if s.lean > 0 {
		moveOut(s.m, s.lean)
	}
	if !s.wired {
		return results
	}
	var wire []byte
	for i := range results {
		wire = fsm.AppendResult(wire, &results[i])
	}
	decoded, err := decodeResults(wire, len(results))
	if err != nil {
		t.Fatalf("results that were encoded are %v", err)
	}
	return decoded
}

// restored copies the machine through a snapshot. Restoring the snapshot checks the machine's hash against
// a hash that is computed from scratch.
func (s *subject) restored(t *rapid.T) *fsm.Machine {
	var buf bytes.Buffer
	if err := snapshot.Write(&buf, s.m.Image()); err != nil {
		t.Fatalf("%s: %v", s.name, err)
	}
	m, err := snapshot.Read(&buf)
	if err != nil {
		t.Fatalf("%s: %v", s.name, err)
	}
	return m
}

// savedImage is a read-only copy of a machine's state. The test compares it with the expected state either
// later, or concurrently while the machine applies further commands.
type savedImage struct {
	of     *subject
	differ func() string // describes how the saved copy of the state differs from the expected state
	beside chan string   // receives the result of the differ function, if that function runs concurrently
}

// trial applies the same commands to the reference model and to several real state machines, in lockstep.
type trial struct {
	model  *model.Model
	author author
	index  uint64
	main   *subject // is sometimes restarted from a snapshot, and often has read-only copies of its state taken
	twin   *subject // like main, but is never restarted or copied with Image while it runs
	// subjects holds all machines under test. Some remove expired messages, leases and keys later than main,
	// which must not change any result.
	subjects []*subject
	images   []savedImage
}

func newTrial(t *rapid.T) *trial {
	r := &trial{
		model: model.New(),
		main:  newSubject("machine", 0),
		twin:  newSubject("twin", 0),
	}
	r.twin.quiet, r.twin.wired = true, true
	r.subjects = []*subject{r.main, r.twin, newSubject("machine that never sweeps", noSweep), newSubject("machine that hardly sweeps", -3)}
	slow := r.subjects[2]
	slow.catchUpLimit = oneOf(t, "catch-up limit", 0, 1, 1, 2)
	slow.wholePieces = true
	slow.take(slow.m)
	lean := newSubject("machine with payloads elsewhere", 0)
	lean.lean = oneOf(t, "lean", 2, 1000)
	r.subjects = append(r.subjects, lean)
	r.apply(t, fsm.Batch{NowMs: 1_000_000, Commands: firstCommands()})
	return r
}

// firstCommands returns commands that initialize a machine and create the queue "a". They begin with a
// send that arrives before the initialization.
func firstCommands() []fsm.Command {
	return []fsm.Command{
		{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "a"},
		{Op: fsm.OpInit, ClusterID: "cluster", Secret: fsm.Secret{1}},
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "a", Patch: fsm.Patch{
			Set: fsm.FieldDedupWindow | fsm.FieldRetention | fsm.FieldMaxRetries | fsm.FieldLeaseTimeout,
			To:  fsm.Settings{DedupWindowSeconds: 10, RetentionSeconds: 60, MaxRetries: 1, LeaseTimeoutSeconds: 5},
		}},
	}
}

// batch draws a batch and applies it to the model and to every machine.
func (r *trial) batch(t *rapid.T) {
	nextDueMs, ok := r.main.m.NextDueMs()
	if !ok {
		nextDueMs = r.model.NowMs()
	}
	nowMs := clock(t, r.model, nextDueMs)
	r.author.preview = r.model.At(nowMs)
	r.apply(t, r.author.batch(t, nowMs))
}

func (r *trial) apply(t *rapid.T, b fsm.Batch) []fsm.Result {
	r.index++
	want := r.model.Apply(b)
	for i, s := range r.subjects {
		got := s.apply(t, r.index, b)
		if i == 0 {
			r.learnUIDs(t, b.Commands, got, want)
			r.learnTopicUIDs(t, b.Commands, got, want)
		}
		if len(got) != len(want) {
			t.Fatalf("%s: %d results for %d commands", s.name, len(got), len(want))
		}
		for j := range want {
			if !reflect.DeepEqual(got[j], want[j]) {
				t.Fatalf("%s at %d ms: %s\n%s", s.name, r.model.NowMs(), show(b.Commands[j]), contrast(got[j], want[j]))
			}
		}
	}
	return want
}

// learnUIDs passes the uids of new queues to the model, and checks that they are unique. It
// also fills them into the expected results.
func (r *trial) learnUIDs(t *rapid.T, cs []fsm.Command, got, want []fsm.Result) {
	for i, c := range cs {
		if got[i].Queue == nil || want[i].Queue == nil {
			continue
		}
		uid := got[i].Queue.UID
		if want[i].Queue.UID == "" {
			want[i].Queue.UID = uid
		}
		if c.Op != fsm.OpCreateQueue {
			continue
		}
		for _, other := range r.author.uids {
			if uid == other || uid == "" {
				t.Fatalf("uid %q of a new queue, after %q", uid, r.author.uids)
			}
		}
		r.author.uids = append(r.author.uids, uid)
		r.model.LearnUID(c.Spool, c.Queue, uid)
	}
}

// restart replaces a machine with a copy restored from its snapshot.
func (r *trial) restart(t *rapid.T) {
	s := oneOf(t, "machine", r.subjects...)
	if !s.quiet {
		s.take(s.restored(t))
	}
}

// image saves a read-only copy of the state (an [fsm.Image]) of a random machine. Some copies show the
// state as it would be at a later time, if no more commands arrived. Either [trial.readImage] checks the
// copy in a later step, or another goroutine checks it while the test continues.
func (r *trial) image(t *rapid.T) {
	s := oneOf(t, "machine", r.subjects...)
	if s.quiet {
		return
	}
	saved := savedImage{of: s}
	kind := oneOf(t, "kind", "now", "later", "write")
	switch kind {
	case "now":
		saved.differ = reading(t, s.m.ImageAt(r.model.NowMs()), r.model.At(r.model.NowMs()))
	case "later":
		laterMs := clock(t, r.model, r.model.NowMs())
		saved.differ = reading(t, s.m.ImageAt(laterMs), r.model.At(laterMs))
	case "write":
		saved.differ = writing(s.m.Image(), s.m.Image())
	}
	if oneOf(t, "beside", true, false) {
		saved.beside = make(chan string, 1)
		go func() { saved.beside <- saved.differ() }()
	}
	r.images = append(r.images, saved)
}

func reading(t *rapid.T, img *fsm.Image, want *model.Model) func() string {
	queries := append(listings(page(t)), lightQueries(want)...)
	return func() string { return readsDiffer(readModel(want, queries), img.Read) }
}

// writing takes two read-only copies of the same state, img and equal, and immediately writes a snapshot
// of equal. It returns a function that writes a snapshot of img, and reports any difference between the
// two snapshots.
func writing(img, equal *fsm.Image) func() string {
	var now bytes.Buffer
	err := snapshot.Write(&now, equal)
	return func() string {
		var later bytes.Buffer
		if err := errors.Join(err, snapshot.Write(&later, img)); err != nil {
			return err.Error()
		}
		if !bytes.Equal(now.Bytes(), later.Bytes()) {
			return "it is written otherwise than when it was taken"
		}
		return ""
	}
}

// readImage picks one of the point-in-time copies of a machine that the test took earlier, checks it, and
// removes it from r.images.
func (r *trial) readImage(t *rapid.T) {
	if len(r.images) == 0 {
		return
	}
	i := rapid.IntRange(0, len(r.images)-1).Draw(t, "image")
	saved := r.images[i]
	r.images = slices.Delete(r.images, i, i+1)
	difference := ""
	if saved.beside != nil {
		difference = <-saved.beside
	} else {
		difference = saved.differ()
	}
	if difference != "" {
		t.Fatalf("%s, an image taken earlier: %s", saved.of.name, difference)
	}
}

// check compares everything observable.
func (r *trial) check(t *rapid.T) {
	if r.main.m.Hash() != r.twin.m.Hash() {
		t.Fatalf("hashes %x and %x after the same batches, one machine having been restored", r.main.m.Hash(), r.twin.m.Hash())
	}
	later := r.model.At(clock(t, r.model, r.model.NowMs()))
	queries := append(listings(page(t)), lightQueries(r.model)...)
	queries = slices.Concat(queries, searchesByStableID(r.model), trailSearches(r.model))
	light := append(lightQueries(r.model), searchesByKey()...)
	all, lightNow, lightLater := readModel(r.model, queries), readModel(r.model, light), readModel(later, light)
	toReceive := map[string]receives{}
	for _, queue := range queueNames {
		toReceive[queue] = receivesFrom(r.model, queue)
	}
	for _, s := range r.subjects {
		if s.m.NowMs() != r.model.NowMs() || s.m.AppliedIndex() != r.index || s.m.ClusterID() != "cluster" {
			t.Fatalf("%s: at %d ms, index %d, of %q", s.name, s.m.NowMs(), s.m.AppliedIndex(), s.m.ClusterID())
		}
		compareLightReads(t, s, lightNow, lightLater)
		for queue, want := range toReceive {
			checkReceivable(t, s, queue, r.model.NowMs(), want)
		}
		if s.quiet {
			continue
		}
		compareReads(t, s.name, all, s.m.ImageAt(r.model.NowMs()).Read)
		if got := s.restored(t).Hash(); got != s.m.Hash() {
			t.Fatalf("%s: restored with hash %x, kept up to date %x", s.name, got, s.m.Hash())
		}
	}
	checkNextDue(t, r.main, r.model)
}

func TestMachineIsLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		t.Repeat(map[string]func(*rapid.T){
			"":            r.check,
			"batch":       r.batch,
			"more":        r.batch,
			"and more":    r.batch,
			"and another": r.batch,
			"and one":     r.batch,
			"restart":     r.restart,
			"image":       r.image,
			"read image":  r.readImage,
		})
		r.end(t)
	})
}

// end checks the read-only copies of the state that the trial has saved but not read yet, and then checks
// the machines a last time.
func (r *trial) end(t *rapid.T) {
	for len(r.images) > 0 {
		r.readImage(t)
	}
	r.twin.quiet = false
	r.check(t)
}

// bulk draws many commands of one or two kinds, in order to cross limits and chunk boundaries that short
// batches never reach.
func (r *trial) bulk(t *rapid.T) {
	b := fsm.Batch{NowMs: r.model.NowMs() + oneOf[int64](t, "step", 0, 0, 1, 500, 1_000, 5_000, 10_000, 59_000)}
	for range rapid.IntRange(1, 2).Draw(t, "kinds") {
		n := rapid.IntRange(0, 300).Draw(t, "n")
		c := fsm.Command{Op: oneOf(t, "op", fsm.OpSend, fsm.OpSend, fsm.OpReceive), Spool: fsm.DefaultSpool, Queue: "a"}
		if c.Op == fsm.OpReceive && oneOf(t, "at once", true, false) {
			c.Op, c.Count, c.MaxBytes, n = fsm.OpReceiveMany, uint32(n+1), fsm.MaxPayloadBytes, 1
		}
		first, stride := rapid.IntRange(0, 599).Draw(t, "first"), oneOf(t, "stride", 1, 1, 7)
		groups := 0 // how many groups the sends are spread over
		traced := 0 // If not 0, one in this many sends has a trace context. That requires log version [fsm.TraceContexts].
		if oneOf(t, "adopt", false, false, true) {
			b.Commands = append(b.Commands, fsm.AdoptRules(fsm.LastVersion, false))
			traced = oneOf(t, "traced", 0, 1, 2)
			groups = oneOf(t, "groups", 0, 1, 7, 300)
			if c.Op == fsm.OpReceiveMany {
				c.PerGroup, c.ReceiveKey = oneOf[uint32](t, "per group", 0, 1_000), oneOf(t, "receive key", receiveKeys...)
			}
		}
		for i := range n {
			if c.Op == fsm.OpSend {
				c.Trace = fsm.TraceContext{}
				if traced > 0 && i%traced == 0 {
					c.Trace = aTrace(i)
				}
				if groups > 0 {
					c.Envelope = envelope(strconv.Itoa(i%groups), nil)
				}
				c.Keyed, c.Key = true, fsm.FingerprintOf(strconv.Itoa((first+i*stride)%600))
			}
			b.Commands = append(b.Commands, c)
		}
	}
	r.apply(t, b)
}

func TestManyKeysAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		for range 3 {
			r.bulk(t)
			r.check(t)
			r.restart(t)
			r.image(t)
		}
		r.end(t)
	})
}

// TestNothingBeforeInit applies random commands to a machine that has not been initialized.
func TestNothingBeforeInit(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		m, like := fsm.New(), model.New()
		a := author{preview: like.At(0)}
		c := a.command(t)
		if c.Op == fsm.OpInit {
			t.Skip()
		}
		before := m.Hash()
		got := m.Apply(1, fsm.Batch{Commands: []fsm.Command{c}})[0]
		if want := (fsm.Result{Code: fsm.CodeNotInitialised}); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %s", show(c), show(got))
		}
		if m.Hash() != before {
			t.Fatalf("%s changed the hash", show(c))
		}
	})
}
