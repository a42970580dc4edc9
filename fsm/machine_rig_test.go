package fsm_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// rig drives one machine as a leader would.
type rig struct {
	t     *testing.T
	m     *fsm.Machine
	index uint64
	nowMs int64
}

const startMs = 1_700_000_000_000

// newRig starts a machine without the sweep, which normally applies a few overdue expiries with each
// batch. The tests thereby show that no result depends on the sweep.
func newRig(t *testing.T) *rig {
	r := &rig{t: t, m: fsm.New(), nowMs: startMs}
	fsm.SetSweepLimit(r.m, -1<<30)
	r.ok(fsm.Command{Op: fsm.OpInit, ClusterID: "c", Secret: fsm.Secret{7}})
	return r
}

func (r *rig) do(c fsm.Command) fsm.Result {
	r.t.Helper()
	if c.Spool == "" && c.Op != fsm.OpInit && c.Op != fsm.OpAdoptRules && c.Op != fsm.OpResume {
		c.Spool = fsm.DefaultSpool
	}
	r.index++
	return r.m.Apply(r.index, fsm.Batch{NowMs: r.nowMs, Commands: []fsm.Command{c}})[0]
}

func (r *rig) want(code fsm.Code, c fsm.Command) fsm.Result {
	r.t.Helper()
	got := r.do(c)
	if got.Code != code {
		r.t.Fatalf("command %d: code %d, want %d (%+v)", c.Op, got.Code, code, got)
	}
	return got
}

func (r *rig) ok(c fsm.Command) fsm.Result { r.t.Helper(); return r.want(fsm.CodeOK, c) }

func (r *rig) create(name string, change func(*fsm.Settings)) {
	r.t.Helper()
	s := fsm.DefaultSettings()
	if change != nil {
		change(&s)
	}
	r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: name, Patch: fsm.FullPatch(s)})
}

func (r *rig) patch(name string, set fsm.Field, to fsm.Settings) {
	r.t.Helper()
	r.ok(fsm.Command{Op: fsm.OpUpdateQueue, Queue: name, Patch: fsm.Patch{Set: set, To: to}})
}

func send(queue, payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Queue: queue, Payload: payload}
}

func keyedSend(queue, key string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Queue: queue, Keyed: true, Key: fsm.FingerprintOf(key), Payload: key}
}

func recv(queue string) fsm.Command { return fsm.Command{Op: fsm.OpReceive, Queue: queue} }

func withLease(op fsm.Op, got fsm.Result) fsm.Command {
	return fsm.Command{Op: op, Token: fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}}
}

func withHandle(op fsm.Op, got fsm.Result) fsm.Command {
	c := withLease(op, got)
	c.Token.Sort = fsm.Handle
	return c
}

func (r *rig) stats(queue string) fsm.Stats {
	r.t.Helper()
	a := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{queue}, Limit: 1})
	if len(a.Queues) != 1 {
		r.t.Fatalf("no stats for %s: %+v", queue, a)
	}
	return a.Queues[0].Stats
}

func (r *rig) states(queue string) string {
	r.t.Helper()
	a := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 100})
	s := ""
	for _, x := range a.Messages {
		s += fmt.Sprintf("%d:%s/%d ", x.ID.Message, [...]string{"", "delayed", "visible", "pending", "failed"}[x.State], x.Retries)
	}
	return s
}

// fill adds the records of image, a read-only copy of a machine's state, to a builder.
func fill(t *testing.T, b *fsm.Builder, image *fsm.Image) {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	for s := range image.Spools() {
		check(b.AddSpool(s))
	}
	for topic, x := range image.SharedPayloads() {
		check(b.AddSharedPayload(topic, x))
	}
	for q := range image.Queues() {
		check(b.AddQueue(q.Record()))
		for x := range q.Messages() {
			check(b.AddMessage(x))
		}
		for f := range q.Finished() {
			check(b.AddFinished(f))
		}
		for r := range q.Outputs() {
			check(b.AddOutput(r))
		}
		for c := range q.Claims() {
			check(b.AddClaim(c))
		}
	}
	for topic := range image.Topics() {
		check(b.AddTopic(topic.Record()))
		for c := range topic.Claims() {
			check(b.AddClaim(c))
		}
	}
	for ch := range image.Channels() {
		check(b.AddChannel(ch.Record()))
		for c := range ch.Claims() {
			check(b.AddChannelClaim(c))
		}
		for x := range ch.Marks() {
			check(b.AddMark(x))
		}
	}
	for d := range image.Connectors() {
		check(b.AddConnector(d))
	}
	for d := range image.APIKeys() {
		check(b.AddAPIKey(d))
	}
	for d := range image.KeyStores() {
		check(b.AddKeyStores(d))
	}
	for d := range image.Declarations() {
		check(b.AddDeclarations(d))
	}
	for r := range image.Receipts() {
		check(b.AddReceipt(r))
	}
	for r := range image.ReceiptRuns {
		check(b.AddReceiptRun(r))
	}
	for r := range image.Calls() {
		check(b.AddCall(r))
	}
}
