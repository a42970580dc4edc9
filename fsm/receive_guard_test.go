package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// guardCommands returns commands that need log version 35.
func guardCommands() []namedCommand {
	lease := fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 2, Moves: 1}
	return []namedCommand{
		{"receive with a guard", fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "jobs", Guard: true}},
		{"renew and keep the guard", fsm.Command{Op: fsm.OpRenew, Spool: fsm.DefaultSpool, Token: lease, Guard: true}},
	}
}

func newGuardRig(t *testing.T, maxRetries uint32) *rig {
	r := newDeliveryRig(t, func(s *fsm.Settings) { s.MaxRetries = maxRetries })
	r.ok(fsm.AdoptRules(fsm.GuardedAttempts, false))
	return r
}

// heldLease is a message at a worker.
type heldLease struct {
	token          fsm.Token
	fatal, guarded bool
}

// A worker holds any number of messages, and runs them in any order. It runs a guarded one only after a renewal that
// makes the attempt count. A fatal message ends the worker, with all that it holds.
func TestAFatalMessageFailsNoOther(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(generate *rapid.T) {
		r := newGuardRig(t, rapid.Uint32Range(1, 3).Draw(generate, "retries"))
		kinds := rapid.SliceOfN(rapid.SampledFrom([]string{"good", "good", "fatal"}), 2, 8).Draw(generate, "messages")
		for _, kind := range kinds {
			r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: kind})
		}
		var held []heldLease
		good := 0
		for step := 0; r.stats("q").Total > r.stats("q").Failed; step++ {
			if step > 10_000 {
				generate.Fatalf("the queue does not drain: %+v", r.stats("q"))
			}
			got := r.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: rapid.Uint32Range(1, 8).Draw(generate, "count"), MaxBytes: 1_000, Guard: true})
			for _, d := range got.Deliveries {
				token := fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
				held = append(held, heldLease{token, d.Payload == "fatal", got.Guarded})
			}
			if len(held) == 0 {
				r.nowMs += 60_000
				continue
			}
			for _, l := range held {
				r.ok(fsm.Command{Op: fsm.OpRenew, Token: l.token, Guard: true})
			}
			i := rapid.IntRange(0, len(held)-1).Draw(generate, "next")
			next := held[i]
			if next.guarded {
				r.ok(fsm.Command{Op: fsm.OpRenew, Token: next.token})
			}
			if next.fatal {
				held = nil
				r.nowMs += 600_000
				continue
			}
			r.ok(fsm.Command{Op: fsm.OpAck, Token: next.token})
			held = slices.Delete(held, i, i+1)
			good++
		}
		if want := len(slices.DeleteFunc(kinds, func(kind string) bool { return kind == "fatal" })); good != want {
			generate.Fatalf("%d of %d good messages were acked", good, want)
		}
	})
}

func TestAGuardEndsForAMessageThatIsNeverRenewed(t *testing.T) {
	t.Parallel()
	r := newGuardRig(t, 1)
	r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q"})
	guarded := ""
	for i := 0; r.stats("q").Failed == 0 && i < 100; i++ {
		receive := fsm.Command{Op: fsm.OpReceive, Queue: "q", Guard: true, ReceiveKey: fsm.FingerprintOf(fmt.Sprint(i))}
		first, repeat := r.ok(receive), r.ok(receive)
		if first.Guarded != repeat.Guarded {
			t.Errorf("receive %d and its repeat disagree about the guard", i)
		}
		guarded += map[bool]string{false: "-", true: "g"}[first.Guarded]
		r.nowMs += 600_000
	}
	if want := "-gggggggggggggggggggg-"; guarded != want {
		t.Errorf("the attempts were %s, want %s", guarded, want)
	}
}
