package fsm_test

import (
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func callOf(ticket fsm.Ticket, session string, number uint64) *fsm.Call {
	return &fsm.Call{Session: fsm.FingerprintOf(session), Number: number, Ticket: ticket}
}

func inCall(call *fsm.Call, item uint16, c fsm.Command) fsm.Command {
	c.Spool, c.Call, c.CallItem = fsm.DefaultSpool, call, item
	return c
}

// callCommands returns the commands of log version [fsm.Calls] for the golden log.
func callCommands() []namedCommand {
	call := &fsm.Call{Session: aKey(), Number: 300, ID: 1 << 63, Ticket: fsm.Ticket{Cluster: 7, Calls: 70_000}}
	bundle := mustBundle(inCall(call, 3, send("wide", "p")), inCall(call, 4, send("wide", "q")))
	return []namedCommand{
		{"send in a call", inCall(call, 999, send("wide", "p"))},
		{"bundle of a call", throughTheLog(fsm.Batch{Commands: []fsm.Command{bundle}}, false).Commands[0]},
	}
}

// newCallRig returns a rig with the queue q, which has no deduplication window.
func newCallRig(t *testing.T) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.Calls, false))
	r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	return r
}

func (r *rig) call(session string, number uint64) *fsm.Call {
	ticket, _ := r.m.Ticket()
	return callOf(ticket, session, number)
}

func (r *rig) repeats(first fsm.Result, c fsm.Command) {
	r.t.Helper()
	if r.m.Grows(r.nowMs, &c) {
		r.t.Error("a full node would refuse the repeat")
	}
	if got := r.want(fsm.CodeDuplicate, c); got.ID != first.ID {
		r.t.Errorf("the repeat got the id %v, want %v", got.ID, first.ID)
	}
}

func TestCallsWaitForAdoption(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.Calls-1, false))
	r.create("q", nil)
	if _, ok := r.m.Ticket(); ok {
		t.Error("the machine issued a ticket")
	}
	call := r.call("s", 1)
	r.want(fsm.CodeInvalidCommand, inCall(call, 0, send("q", "p")))
	r.want(fsm.CodeInvalidCommand, mustBundle(inCall(call, 0, send("q", "p")), inCall(call, 1, send("q", "p"))))
}

func TestACallOutlastsTheWindowAnOutageAndItsQueue(t *testing.T) {
	r := newCallRig(t)
	r.patch("q", fsm.FieldDedupWindow, fsm.Settings{DedupWindowSeconds: 5})
	stored := inCall(r.call("a", 1), 0, keyedSend("q", "k"))
	duplicate := inCall(r.call("b", 1), 0, keyedSend("q", "k"))
	first := r.ok(stored)
	r.repeats(first, duplicate)
	r.nowMs += 400 * dayMs
	r.repeats(first, stored)
	r.repeats(first, duplicate)
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.repeats(first, stored)
}

func TestASessionEndsItsEarlierCalls(t *testing.T) {
	r := newCallRig(t)
	delayed, next, clone := r.call("s", 1), r.call("s", 2), r.call("s", 2)
	clone.ID++
	r.ok(inCall(delayed, 0, send("q", "p")))
	r.ok(inCall(next, 0, send("q", "p")))
	r.want(fsm.CodeCallForgotten, inCall(delayed, 0, send("q", "p")))
	r.want(fsm.CodeCallForgotten, inCall(clone, 0, send("q", "p")))
}

func TestARepeatStoresWhatWasRefused(t *testing.T) {
	r := newCallRig(t)
	call := r.call("s", 1)
	ordered := fsm.SendInOrder([]fsm.Command{inCall(call, 0, send("q", "a")), inCall(call, 1, send("q", "b")), inCall(call, 2, send("q", "c"))})
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 1}})
	first := r.want(fsm.CodeSpoolFull, ordered).Sent[0].ID
	r.ok(fsm.Command{Op: fsm.OpSetQuotas})
	id := func(n uint64) fsm.MessageID { return fsm.MessageID{Queue: first.Queue, Message: first.Message + n} }
	if got, want := r.ok(ordered).Sent, []fsm.Sent{{ID: first, Duplicate: true}, {ID: id(1)}, {ID: id(2)}}; !slices.Equal(got, want) {
		t.Errorf("the repeat got %v, want %v", got, want)
	}
}

func TestARestoreForgetsAllCalls(t *testing.T) {
	r := newCallRig(t)
	recorded, later := r.call("a", 1), r.call("b", 1)
	r.ok(inCall(recorded, 0, send("q", "p")))
	r.m.Succeed("successor", fsm.Secret{8})
	r.ok(inCall(r.call("c", 1), 0, send("q", "p")))
	r.want(fsm.CodeCallForgotten, inCall(recorded, 1, send("q", "p")))
	r.want(fsm.CodeCallForgotten, inCall(later, 0, send("q", "p")))
}

func TestAnImportKeepsOneRun(t *testing.T) {
	r := newCallRig(t)
	for number := range uint64(3) {
		call := r.call("s", number)
		var sends []fsm.Command
		for item := range uint16(fsm.MaxCallItems) {
			sends = append(sends, inCall(call, item, send("q", "p")))
		}
		r.ok(mustBundle(sends...))
	}
	if got := slices.Collect(r.m.Image().Calls()); len(got) != 1 || len(got[0].Runs) != 1 || got[0].Runs[0].Items != fsm.MaxCallItems {
		t.Errorf("the records are %+v", got)
	}
}

func TestShortLivedClientsFillOnlyTheTable(t *testing.T) {
	r := newCallRig(t)
	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "sink", Metadata: &fsm.Metadata{}}) // It stores no message.
	publish := func(session int) fsm.Command {
		return inCall(r.call(strconv.Itoa(session), 1), 0, fsm.Command{Op: fsm.OpSend, Topic: "sink"})
	}
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before, first := heap(), publish(0)
	r.ok(first)
	for session := 1; session < 80_000; session++ {
		if session == 37_000 {
			r.want(fsm.CodeDuplicate, first)
		}
		r.ok(publish(session))
	}
	if grown := heap() - before; grown > 8<<20 {
		t.Errorf("the table takes %d bytes", grown)
	}
	r.want(fsm.CodeCallForgotten, first)
}
