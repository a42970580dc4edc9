package fsm_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// of returns the command addressed to the given spool.
func of(spool string, c fsm.Command) fsm.Command {
	c.Spool = spool
	return c
}

func (r *rig) spool(name string) fsm.SpoolInfo {
	r.t.Helper()
	a := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QuerySpool, Spool: name})
	if a.Code != fsm.CodeOK {
		r.t.Fatalf("spool %q: code %d", name, a.Code)
	}
	return a.Spools[0]
}

func TestSpoolLifecycle(t *testing.T) {
	r := newRig(t)
	r.want(fsm.CodeSpoolNotFound, of("a", fsm.Command{Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldMaxQueues}))
	r.want(fsm.CodeSpoolNotFound, of("a", fsm.Command{Op: fsm.OpDeleteSpool}))
	made := r.ok(of("a", fsm.Command{Op: fsm.OpCreateSpool, Quotas: fsm.Quotas{MaxMessages: 1, MaxQueues: 1}}))
	if want := (fsm.SpoolInfo{Name: "a", Quotas: fsm.Quotas{MaxMessages: 1, MaxQueues: 1}}); *made.Spool != want {
		t.Errorf("made %+v", *made.Spool)
	}
	r.want(fsm.CodeSpoolExists, of("a", fsm.Command{Op: fsm.OpCreateSpool}))
	r.want(fsm.CodeSpoolExists, of(fsm.DefaultSpool, fsm.Command{Op: fsm.OpCreateSpool}))

	// Queues with the same name in two spools are separate, and quotas apply per spool.
	r.create("q", nil)
	r.ok(of("a", fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"}))
	first := r.ok(of("a", fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "four"}))
	r.want(fsm.CodeSpoolFull, of("a", fsm.Command{Op: fsm.OpSend, Queue: "q"}))
	r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q"})

	changed := r.ok(of("a", fsm.Command{
		Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldMaxMessages | fsm.FieldSuspended, Quotas: fsm.Quotas{MaxMessages: 2}, Suspended: true,
	}))
	want := fsm.SpoolInfo{Name: "a", Quotas: fsm.Quotas{MaxMessages: 2, MaxQueues: 1}, Suspended: true, Queues: 1, Messages: 1, DataBytes: 4}
	if *changed.Spool != want || r.spool("a") != want {
		t.Errorf("changed to %+v, read as %+v", *changed.Spool, r.spool("a"))
	}
	r.want(fsm.CodeSpoolSuspended, of("a", fsm.Command{Op: fsm.OpSend, Queue: "q"}))
	r.want(fsm.CodeSpoolNotEmpty, of("a", fsm.Command{Op: fsm.OpDeleteSpool}))
	r.ok(of("a", fsm.Command{Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldSuspended}))

	// A token (a lease or another reference to a message) is valid only in its own spool.
	handle := fsm.Token{Sort: fsm.Handle, Queue: first.ID.Queue, Message: first.ID.Message}
	r.want(fsm.CodeInvalidToken, fsm.Command{Op: fsm.OpDiscard, Token: handle})
	r.ok(of("a", fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true}))
	r.want(fsm.CodeSpoolNotEmpty, of("a", fsm.Command{Op: fsm.OpDeleteSpool}))
	r.nowMs += 345_600_000 // The message has expired, but the machine has not removed it yet.
	r.ok(of("a", fsm.Command{Op: fsm.OpDeleteSpool}))
	r.want(fsm.CodeSpoolNotFound, of("a", fsm.Command{Op: fsm.OpSend, Queue: "q"}))
	r.want(fsm.CodeInvalidCommand, of(fsm.DefaultSpool, fsm.Command{Op: fsm.OpDeleteSpool}))
}

func TestSpoolsAreBounded(t *testing.T) {
	r := newRig(t)
	for i := range fsm.MaxSpools - 1 {
		r.ok(of(fmt.Sprintf("s%d", i), fsm.Command{Op: fsm.OpCreateSpool}))
	}
	if got := r.want(fsm.CodeSpoolLimit, of("one-more", fsm.Command{Op: fsm.OpCreateSpool})); got.Max != fsm.MaxSpools {
		t.Errorf("%+v", got)
	}
}

// A queue is draining, so it will be deleted as soon as it is empty. Its only message expires, and a token
// for that message is then used in a different spool. The result must be CodeStaleToken, and the queue
// must no longer be listed.
func TestTokenOfAnotherSpool(t *testing.T) {
	m := started(t)
	apply := func(nowMs int64, c fsm.Command) fsm.Result {
		return m.Apply(2, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0]
	}
	apply(1, fsm.Command{Op: fsm.OpCreateSpool, Spool: "other"})
	apply(1, keyed(1, "x"))
	apply(1, fsm.Command{Op: fsm.OpDeleteQueue, Spool: "default", Queue: "q", Drain: true})
	fsm.SetSweepLimit(m, -1_000)
	over := int64(1 + 1000*fsm.DefaultSettings().RetentionSeconds)
	discard := fsm.Command{Op: fsm.OpDiscard, Spool: "other", Token: fsm.Token{Sort: fsm.Handle, Queue: 1, Message: 1}}
	if r := apply(over, discard); r.Code != fsm.CodeStaleToken {
		t.Errorf("%+v", r)
	}
	if a := m.ImageAt(over).Read(fsm.Query{Kind: fsm.QueryQueues, Spool: "default", Limit: 1}); a.Code != fsm.CodeOK || len(a.Queues) != 0 {
		t.Errorf("the queue that has drained reads %+v", a)
	}
}
