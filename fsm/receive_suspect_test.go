package fsm_test

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestASuspectBehindTheLeaseLimitIsNotPostponed(t *testing.T) {
	for rules, want := range map[fsm.Version]string{
		fsm.Suspects:            "1:pending/1 2:delayed/1 ",
		fsm.DeliverableSuspects: "1:pending/1 2:visible/1 ",
	} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(rules, false))
		r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
		for range 2 {
			r.ok(send("q", ""))
			r.ok(recv("q"))
		}
		r.nowMs += 10_000 // Both leases expire just before the last attempt.
		r.patch("q", fsm.FieldTenantConcurrency, fsm.Settings{TenantConcurrency: 1})
		r.ok(recv("q"))
		r.want(fsm.CodeEmpty, recv("q"))
		if got := r.states("q"); got != want {
			t.Errorf("log version %d: the messages are %q, want %q", rules, got, want)
		}
	}
}

func TestResponsesGrowAgainOnceSuspectsAreAcked(t *testing.T) {
	for _, tt := range []struct {
		rules      fsm.Version
		maxRetries uint32
		want       []int
	}{
		{fsm.BriefSuspicion, 10, []int{1, 1, 1, 1, 1, 1}},
		{fsm.Probations, 10, []int{1, 2, 4, 8, 10, 10}},
		{fsm.Probations, 2, []int{1, 1, 1, 1, 1, 1}}, // On a last attempt, a crash would fail the whole response.
	} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(tt.rules, false))
		r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, tt.maxRetries })
		receive := fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 10, MaxBytes: 1 << 20}
		for range 50 {
			r.ok(send("q", ""))
		}
		for range 2 {
			for r.do(receive).Code == fsm.CodeOK {
			}
			r.nowMs += 10_000
		}
		var sizes []int
		for range tt.want {
			got := r.ok(receive).Deliveries
			for _, d := range got {
				r.settle(fsm.OpAck, d)
			}
			sizes = append(sizes, len(got))
		}
		if !slices.Equal(sizes, tt.want) {
			t.Errorf("%+v: the responses have the sizes %v", tt, sizes)
		}
	}
}

// A crash on a last attempt would fail the whole response, so those stay alone. All other messages fill responses.
func TestOnlyLastAttemptsShrinkResponses(t *testing.T) {
	for maxRetries, want := range [][]int{{10, 10}, {1, 1, 1, 1, 1, 10, 10}} {
		for _, rules := range []fsm.Version{fsm.FairShares, fsm.SpareSlots, fsm.LastVersion} {
			r := newRig(t)
			r.ok(fsm.AdoptRules(rules, false))
			r.create("dead", nil)
			r.create("q", func(s *fsm.Settings) {
				s.LeaseTimeoutSeconds, s.MaxRetries, s.DeadLetterQueue = 10, uint32(maxRetries), "dead"
			})
			receive := fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 10, MaxBytes: 1 << 20, NoFailedState: true}
			for range 5 {
				r.ok(send("q", ""))
			}
			r.ok(receive)
			r.nowMs += 11_000
			for range 20 {
				r.ok(send("q", ""))
			}
			var sizes []int
			for got := r.do(receive).Deliveries; len(got) > 0; got = r.do(receive).Deliveries {
				for _, d := range got {
					r.settle(fsm.OpAck, d)
				}
				sizes = append(sizes, len(got))
			}
			if !slices.Equal(sizes, want) {
				t.Errorf("log version %d, %d retries: the responses have the sizes %v, want %v", rules, maxRetries, sizes, want)
			}
		}
	}
}

// receiveAll returns the sizes of the responses that c gets until it finds no message.
func (r *rig) receiveAll(c fsm.Command) (sizes []int) {
	for got := r.do(c); got.Code == fsm.CodeOK; got = r.do(c) {
		sizes = append(sizes, len(got.Deliveries))
	}
	return sizes
}

func TestOnlyAnSQSReceiveWithUnlimitedRetriesPostponesNoSuspect(t *testing.T) {
	for _, tt := range []struct {
		rules                fsm.Version
		sqs, dead, unlimited bool
		postpones            bool
	}{
		{rules: fsm.PromptRetries, sqs: true},
		{rules: fsm.PromptRetries, sqs: true, dead: true, unlimited: true},
		{rules: fsm.PromptRetries, sqs: true, dead: true, postpones: true},
		{rules: fsm.PromptRetries, unlimited: true, postpones: true},
		{rules: fsm.Overdrafts, sqs: true, postpones: true},
	} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(tt.rules, false))
		r.create("dead", nil)
		r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries, s.UnlimitedRetries = 10, 10, tt.unlimited })
		if tt.dead {
			r.patch("q", fsm.FieldDeadLetterQueue, fsm.Settings{DeadLetterQueue: "dead"})
		}
		for range 3 {
			r.ok(send("q", ""))
		}
		receive := fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 10, MaxBytes: 1 << 20, NoFailedState: tt.sqs}
		for range 2 {
			r.ok(receive)
			r.nowMs += 10_000
		}
		want := []int{1, 1, 1} // They still go alone, so that one that crashes a consumer does not hold up the others for ever.
		if tt.postpones {
			want = []int{1}
		}
		if got := r.receiveAll(receive); !slices.Equal(got, want) {
			t.Errorf("%+v: the responses have the sizes %v", tt, got)
		}
	}
}

func TestEveryLookOverSQSShowsAllDeadLetters(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.PromptRetries, false))
	r.create("dead", nil)
	r.create("q", func(s *fsm.Settings) { s.MaxRetries, s.DeadLetterQueue = 0, "dead" })
	for range 10 {
		r.ok(send("q", ""))
	}
	look := fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 10, MaxBytes: 1 << 20, NoFailedState: true, HasLease: true, LeaseSeconds: 3}
	r.ok(look)
	r.nowMs += 3_000
	r.want(fsm.CodeEmpty, look) // This moves the messages.
	look.Queue = "dead"
	for i := range 20 {
		seen := 0
		for _, size := range r.receiveAll(look) {
			seen += size
		}
		if seen != 10 {
			t.Fatalf("look %d shows %d messages", i+1, seen)
		}
		r.nowMs += 60_000
	}
	look.LeaseSeconds = 0
	if got := r.ok(look).Deliveries; len(got) != 10 {
		t.Errorf("a look with a visibility timeout of 0 shows %d messages at once", len(got))
	}
}
