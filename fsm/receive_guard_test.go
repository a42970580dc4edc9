package fsm_test

import (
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
	token fsm.Token
	kind  string
}

// A worker holds any number of messages, and runs them in any order. It makes an attempt count only while that runs
// alone. A fatal message ends the worker, with all that it holds.
func TestAFatalMessageFailsNoOther(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(generate *rapid.T) {
		maxRetries := rapid.Uint32Range(1, 3).Draw(generate, "retries")
		r := newGuardRig(t, maxRetries)
		kinds := rapid.SliceOfN(rapid.SampledFrom([]string{"good", "flaky", "fatal"}), 2, 8).Draw(generate, "messages")
		for _, kind := range kinds {
			r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: kind})
		}
		var held []heldLease
		good := 0
		retries := map[fsm.Token]uint32{}
		for step := 0; r.stats("q").Total > r.stats("q").Failed; step++ {
			if step > 10_000 {
				generate.Fatalf("the queue does not drain: %+v", r.stats("q"))
			}
			got := r.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: rapid.Uint32Range(1, 8).Draw(generate, "count"), MaxBytes: 1_000, Guard: true})
			for _, d := range got.Deliveries {
				token := fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
				held = append(held, heldLease{token, d.Payload})
				retries[token] = d.Retries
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
			r.ok(fsm.Command{Op: fsm.OpRenew, Token: next.token})
			if outlastsTurn := next.kind != "fatal" && rapid.Bool().Draw(generate, "long"); outlastsTurn {
				r.ok(fsm.Command{Op: fsm.OpRenew, Token: next.token, Guard: true})
				continue
			}
			if next.kind == "fatal" {
				held = nil
				r.nowMs += 600_000
				continue
			}
			held = slices.Delete(held, i, i+1)
			if next.kind == "flaky" && retries[next.token] < maxRetries {
				r.ok(fsm.Command{Op: fsm.OpNack, Token: next.token})
				continue
			}
			r.ok(fsm.Command{Op: fsm.OpAck, Token: next.token})
			good++
		}
		if want := len(slices.DeleteFunc(kinds, func(kind string) bool { return kind == "fatal" })); good != want {
			generate.Fatalf("%d of %d good messages were acked", good, want)
		}
	})
}

func TestAGuardAddsALimitedNumberOfAttempts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name       string
		maxRetries uint32
		nacks      bool
		want       int
	}{{"expiries", 1, false, 22}, {"expiries without retries", 0, false, 1}, {"nacks", 1, true, 2}} {
		r := newGuardRig(t, tt.maxRetries)
		r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q"})
		attempts := 0
		for ; r.stats("q").Failed == 0 && attempts < 100; attempts++ {
			got := r.ok(fsm.Command{Op: fsm.OpReceive, Queue: "q", Guard: true})
			if tt.nacks {
				r.ok(fsm.Command{Op: fsm.OpNack, Token: fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}})
			}
			r.nowMs += 600_000
		}
		if attempts != tt.want {
			t.Errorf("%s: the message had %d attempts, want %d", tt.name, attempts, tt.want)
		}
	}
}
