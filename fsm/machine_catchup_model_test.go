package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// Independently drawn commands seldom arrive while the machine has unfinished work. This test piles up such work in a
// machine that never sweeps: overdue expiries, restarts of retention and raises of it. The commands that follow must
// have the model's results, must not do more of that work than one entry may, and must not wait for it without need.
func TestOverlappingWorkIsLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		o := newOverlap(t)
		for range 3 {
			o.pileUp(t)
			overdue := fsm.FinishOverdue(o.copy(t))
			for _, entry := range o.entries(t) {
				o.checkBounded(t, entry, overdue)
			}
			for range rapid.IntRange(2, 5).Draw(t, "steps") {
				oneOf(t, "step", o.recoverOne, o.recoverAll, o.recoverOne, o.applyEntry, o.applyEntry, o.restart)(t)
				o.checkPrompt(t)
				compareReads(t, o.main.name, readModel(o.model, listings(page(t))), o.main.m.ImageAt(o.model.NowMs()).Read)
			}
		}
	})
}

// overlap is a trial of one machine. The work piles up in the channel "in", and in the queue "a" of two spools, because
// the default spool cannot be deleted.
type overlap struct {
	trial
	names int
	lease fsm.Token // of a message in the queue "b"
}

// largePayload needs the room of more messages of the pile than one entry may expire.
var largePayload = strings.Repeat("x", 20)

func newOverlap(t *rapid.T) *overlap {
	s := &subject{name: "machine that never sweeps", sweepLimit: noSweep, catchUpLimit: oneOf(t, "catch-up limit", 1, 2, 3)}
	s.take(fsm.New())
	o := &overlap{trial: trial{model: model.New(), main: s, subjects: []*subject{s}}}
	o.apply(t, fsm.Batch{NowMs: 1_000_000, Commands: firstCommands()})
	o.do(t,
		fsm.AdoptRules(oneOf(t, "rules", fsm.LastVersion, fsm.BoundedWork-1, fsm.LastVersion), false),
		fsm.Command{Op: fsm.OpCreateQueue, Queue: "b", Patch: fsm.Patch{Set: fsm.FieldLeaseTimeout, To: fsm.Settings{LeaseTimeoutSeconds: 3600}}},
		fsm.Command{Op: fsm.OpCreateSpool, Spool: "other", Quotas: fsm.Quotas{MaxRetentionSeconds: 60}},
		fsm.Command{Op: fsm.OpCreateQueue, Spool: "other", Queue: "a"},
		fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in"},
		fsm.Command{Op: fsm.OpMoveMark, Name: "in"},
		fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"},
		fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: "a", Subscription: &fsm.Subscription{}},
		fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: "b", Subscription: &fsm.Subscription{}},
	)
	return o
}

// now returns a batch with the model's time. Commands without a spool go to the default one.
func (o *overlap) now(commands ...fsm.Command) fsm.Batch {
	b := fsm.Batch{NowMs: o.model.NowMs(), Commands: slices.Clone(commands)}
	for i, c := range commands {
		if c.Spool == "" {
			b.Commands[i].Spool = fsm.DefaultSpool
		}
	}
	return b
}

func (o *overlap) do(t *rapid.T, commands ...fsm.Command) []fsm.Result {
	return o.apply(t, o.now(commands...))
}

func (o *overlap) newName() string {
	o.names++
	return fmt.Sprint("n", o.names)
}

func (o *overlap) keyedSend(payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "a", Payload: payload, Keyed: true, Key: fsm.FingerprintOf(o.newName())}
}

func (o *overlap) claim(op fsm.Op, maxKeys uint32) fsm.Command {
	c := fsm.Command{Op: op, Name: "in", Key: fsm.FingerprintOf(o.newName()), Owner: owners[0], WindowSeconds: 10, MaxKeys: maxKeys}
	if op == fsm.OpClaim {
		c.LapseMs = 1_000
		return c
	}
	c.Queue, c.Payload = "a", largePayload+largePayload
	if op == fsm.OpMarkAndSend {
		c.Generation, c.After = o.model.Mark(c.Name, c.Source)
		c.Offset = c.After
	}
	return c
}

func retainFor(op fsm.Op, seconds uint32) fsm.Command {
	return fsm.Command{Op: op, Queue: "a", Patch: fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: seconds}}}
}

func limitRetention(op fsm.Op, seconds uint32) fsm.Command {
	c := fsm.Command{Op: op, Quotas: fsm.Quotas{MaxRetentionSeconds: seconds}}
	if op == fsm.OpUpdateSpool {
		c.QuotaFields = fsm.FieldMaxRetention
	}
	return c
}

func (o *overlap) spool() fsm.SpoolInfo {
	return o.model.Read(fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool}).Spools[0]
}

// pileUp stores claims, and groups whose first messages have failed. Then it sets quotas, and lets time pass.
func (o *overlap) pileUp(t *rapid.T) {
	o.do(t, fsm.Command{Op: fsm.OpSetQuotas}, retainFor(fsm.OpUpdateQueue, oneOf[uint32](t, "retention", 60, 120)))
	for i := range rapid.IntRange(15, 24).Draw(t, "messages") {
		send := o.keyedSend("x")
		send.Envelope = envelope(fmt.Sprint("g", i%3), nil)
		o.do(t, send, o.claim(fsm.OpClaim, 1_000), fsm.Command{Op: fsm.OpSend, Spool: "other", Queue: "a"})
	}
	for _, d := range o.do(t, fsm.Command{Op: fsm.OpReceiveMany, Queue: "a", Count: 9, MaxBytes: 1_000})[0].Deliveries {
		o.do(t, fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}})
	}
	leased := o.do(t, fsm.Command{Op: fsm.OpSend, Queue: "b"}, fsm.Command{Op: fsm.OpReceive, Queue: "b"})[1]
	o.lease = fsm.Token{Sort: fsm.Lease, Queue: leased.ID.Queue, Message: leased.ID.Message, Moves: leased.Moves}

	roomForOne := fsm.Quotas{MaxDataBytes: o.spool().DataBytes + uint64(len(largePayload))}
	quotas := oneOf(t, "quota", roomForOne, fsm.Quotas{MaxMessages: 1}, fsm.Quotas{MaxDedupKeys: 1}, fsm.Quotas{}, fsm.Quotas{MaxMessages: 1_000})
	quotas.MaxQueues, quotas.MaxRetentionSeconds = oneOf[uint64](t, "queues", 1, 0), oneOf[uint32](t, "retention limit", 0, 60, 600)
	o.do(t, fsm.Command{Op: fsm.OpSetQuotas, Quotas: quotas})
	o.apply(t, fsm.Batch{NowMs: o.model.NowMs() + oneOf[int64](t, "pause", 30_000, 130_000, 5_000, 61_000)})
}

// entries returns log entries with each kind of command that depends on overdue expiries.
func (o *overlap) entries(t *rapid.T) [][]fsm.Command {
	seconds := oneOf[uint32](t, "new retention", 60, 90, 300, 0)
	twoSends := []fsm.Command{o.keyedSend(largePayload), o.keyedSend(largePayload)}
	return [][]fsm.Command{
		{retainFor(fsm.OpUpdateQueue, seconds)},
		{limitRetention(fsm.OpUpdateSpool, seconds)},
		{fsm.AdoptRules(fsm.LastVersion, false)},
		{retainFor(fsm.OpUpdateThisQueue, seconds)},
		{limitRetention(fsm.OpSetQuotas, seconds)},
		{{Op: fsm.OpPurge, Queue: "a"}},
		{{Op: fsm.OpCreateQueue, Queue: "c:1"}},
		{{Op: fsm.OpDeleteSpool, Spool: "other"}},
		twoSends,
		{fsm.SendInOrder(twoSends)},
		{{Op: fsm.OpSend, Topic: "t", Payload: largePayload}},
		{{Op: fsm.OpAckAndSend, Token: o.lease, Queue: "a", Payload: largePayload + largePayload}},
		{o.claim(fsm.OpClaim, 1)},
		{o.claim(fsm.OpClaimAndSend, 1)},
		{o.claim(fsm.OpClaimAndSend, 1_000)},
		{o.claim(fsm.OpMarkAndSend, 1)},
		{o.claim(fsm.OpMarkAndSend, 1_000)},
	}
}

func (o *overlap) applyEntry(t *rapid.T) { o.do(t, oneOf(t, "entry", o.entries(t)...)...) }

func (o *overlap) recoverOne(t *rapid.T) {
	o.author.preview = o.model
	failed := o.author.inState(t, fsm.Handle, fsm.StateFailed)
	o.do(t, fsm.Command{Op: fsm.OpRecover, Token: failed, RestartRetention: true, DelaySeconds: oneOf[uint32](t, "delay", 0, 20)})
}

// recoverAll runs a job to its end. The machine may need more pieces for that than the model.
func (o *overlap) recoverAll(t *rapid.T) {
	order := &fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed}
	o.do(t, fsm.Command{Op: fsm.OpOpenJob, Queue: "a", Name: o.newName(), JobOrder: order, RestartRetention: true})
	piece := o.now(fsm.Command{Op: fsm.OpWork, Queue: "a", Count: 1_000})
	for o.model.Apply(piece)[0].Code == fsm.CodeOK {
	}
	for o.main.applyPatiently(t, o.index, piece)[0].Code == fsm.CodeOK {
	}
}

// copy returns a machine with the same state and limits.
func (o *overlap) copy(t *rapid.T) *fsm.Machine {
	s := *o.main
	s.take(s.restored(t))
	return s.m
}

// checkBounded applies an entry to a copy of the machine, and counts how much of the overdue work it does.
func (o *overlap) checkBounded(t *rapid.T, entry []fsm.Command, overdue int) {
	if bundle, ok := fsm.Bundled(entry, fsm.MaxPayloadBytes); ok {
		o.checkBounded(t, []fsm.Command{bundle}, overdue)
	}
	m := o.copy(t)
	bounded := m.Rules() >= fsm.BoundedWork || entry[0].Op == fsm.OpAdoptRules
	results := m.Apply(o.index, o.now(entry...))
	if !bounded && results[0].Code == fsm.CodeCatchingUp {
		t.Fatalf("%s waits without need in log version %d", show(entry), m.Rules())
	}
	limit := o.main.catchUpLimit + 1 // A command also brings the message that it names up to date.
	if done := overdue - fsm.FinishOverdue(m); bounded && done > limit {
		t.Fatalf("%s does unbounded work: %d steps, where the limit is %d", show(entry), done, limit)
	}
}

// checkPrompt gives a copy of the machine some commands that depend on no unfinished work.
func (o *overlap) checkPrompt(t *rapid.T) {
	quotas := o.spool().Quotas
	commands := []fsm.Command{
		{Op: fsm.OpUpdateQueue, Queue: "a", Patch: fsm.Patch{Set: fsm.FieldMaxRetries}},
		{Op: fsm.OpUpdateQueue, Queue: "missing"},
		{Op: fsm.OpPurge, Queue: "missing"},
		{Op: fsm.OpWork, Queue: "missing", Count: 1},
		{Op: fsm.OpSend, Spool: "missing", Queue: "a"},
		fsm.AdoptRules(o.main.m.Rules(), false),
		o.claim(fsm.OpClaim, 1_000),
	}
	if quotas.MaxQueues == 0 {
		commands = append(commands, fsm.Command{Op: fsm.OpCreateQueue, Queue: "c:1"})
	}
	if quotas.MaxMessages != 1 {
		commands = append(commands, fsm.Command{Op: fsm.OpSend, Queue: "a"})
	}
	if !fsm.HasRaise(o.main.m) {
		var raises []fsm.Command
		queue := o.model.Read(fsm.Query{Kind: fsm.QueryQueues, Spool: fsm.DefaultSpool, Names: []string{"a"}, Limit: 1}).Queues[0]
		if queue.Settings.RetentionSeconds != 0 {
			raises = append(raises, retainFor(fsm.OpUpdateQueue, 600))
		}
		if o.main.m.Rules() >= fsm.NoRetention {
			raises = append(raises, retainFor(fsm.OpUpdateQueue, 0))
		}
		if quotas.MaxRetentionSeconds != 0 {
			raises = append(raises, limitRetention(fsm.OpSetQuotas, 0), limitRetention(fsm.OpUpdateSpool, 0))
		}
		commands = append(commands, oneOf(t, "raise", raises...))
	}
	for i, r := range o.copy(t).Apply(o.index, o.now(commands...)) {
		if r.Code == fsm.CodeCatchingUp {
			t.Fatalf("%s waits without need", show(commands[i]))
		}
	}
}
