package fsm_test

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestDeliveryLimit(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 1_000_000, Burst: 2} })
	r.want(fsm.CodeEmpty, recv("q")) // An empty receive uses no rate limit token.
	for range 4 {
		r.ok(send("q", "x"))
	}
	r.ok(recv("q"))
	r.ok(recv("q"))
	if limited := r.want(fsm.CodeRateLimited, recv("q")); limited.RetryAfterMs != 1000 {
		t.Fatalf("retry after %d ms", limited.RetryAfterMs)
	}
	r.nowMs += 999
	r.want(fsm.CodeRateLimited, recv("q"))
	r.nowMs++
	r.ok(recv("q"))
	r.want(fsm.CodeRateLimited, recv("q"))
	r.patch("q", fsm.FieldRecvRateLimit, fsm.Settings{})
	r.ok(recv("q"))
}

func TestReceiveMany(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 1_000_000, Burst: 6} })
	many := func(count, maxBytes uint32) fsm.Command {
		return fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: count, MaxBytes: maxBytes}
	}
	payloads := func(ds []fsm.Delivery) (all []string) {
		for _, d := range ds {
			all = append(all, d.Payload)
		}
		return all
	}
	r.want(fsm.CodeEmpty, many(10, 100))
	for _, payload := range []string{"large", "a", "b", "", "fits", "too much", "c", "d"} {
		r.ok(send("q", payload))
	}
	for _, step := range []struct {
		count, maxBytes uint32
		want            []string
	}{
		{3, 0, []string{"large"}}, // The first message is delivered regardless of its size.
		{2, 2, []string{"a", "b"}},
		{9, 4, []string{"", "fits"}},
		{9, 100, []string{"too much"}}, // This sixth message uses the rate limit's last token, so "c" and "d" stay in the queue.
	} {
		got := r.ok(many(step.count, step.maxBytes)).Deliveries
		if !slices.Equal(payloads(got), step.want) {
			t.Errorf("received %q, want %q", payloads(got), step.want)
		}
		for _, d := range got {
			r.ok(fsm.Command{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}})
		}
	}
	if limited := r.want(fsm.CodeRateLimited, many(9, 100)); limited.RetryAfterMs != 1000 {
		t.Errorf("retry after %d ms", limited.RetryAfterMs)
	}
	r.nowMs += 10_000
	if got := payloads(r.ok(many(9, 100)).Deliveries); !slices.Equal(got, []string{"c", "d"}) {
		t.Errorf("received %q", got)
	}
	r.want(fsm.CodeInvalidCommand, many(0, 100))
	r.want(fsm.CodeInvalidCommand, many(fsm.MaxReceiveCount+1, 100))
}

func TestOldestVisibleFirst(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 2 })
	late := send("q", "delayed")
	late.DelaySeconds = 3
	r.ok(late)
	r.ok(send("q", "leased"))
	r.ok(recv("q")) // This lease ends at 2 s.
	r.nowMs += 1_000
	r.ok(send("q", "sent"))
	r.nowMs += 9_000
	var got []string
	for range 3 {
		got = append(got, r.ok(recv("q")).Payload)
	}
	if want := []string{"sent", "leased", "delayed"}; !slices.Equal(got, want) {
		t.Fatalf("received %v, want %v", got, want)
	}
}
