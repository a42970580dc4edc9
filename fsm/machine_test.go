package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestExpiredStateDoesNotCountTowardQuotas(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds, s.RetentionSeconds = 10, 60 })
	r.create("other", nil)
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxMessages: 2, MaxDataBytes: 2, MaxDedupKeys: 1}})
	r.ok(keyedSend("q", "a"))
	r.ok(send("other", "b"))
	r.want(fsm.CodeSpoolFull, send("other", ""))
	r.nowMs += 60_000
	r.ok(send("other", "c"))
	r.want(fsm.CodeSpoolFull, send("other", ""))
}

func TestLifeOfALease(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
	r.ok(send("q", "x"))
	first := r.ok(recv("q"))
	if first.LeaseExpiresAtMs != r.nowMs+10_000 || first.Retries != 0 {
		t.Fatalf("delivered as %+v", first)
	}
	r.want(fsm.CodeEmpty, recv("q"))
	r.nowMs += 5_000
	if renewed := r.ok(withLease(fsm.OpRenew, first)); renewed.LeaseExpiresAtMs != r.nowMs+10_000 {
		t.Fatalf("renewed until %d", renewed.LeaseExpiresAtMs)
	}
	r.nowMs += 10_000
	r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, first))
	second := r.ok(recv("q"))
	if second.Retries != 1 {
		t.Fatalf("an expired lease counts a retry: %+v", second)
	}
	r.ok(withLease(fsm.OpNack, second)) // The message has reached maxRetries, so the nack fails it without increasing its retry count.
	if s := r.states("q"); s != "1:failed/1 " {
		t.Fatalf("states %q", s)
	}
	r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, second))
	failed := fsm.Result{ID: second.ID, Moves: second.Moves + 1}
	r.ok(withHandle(fsm.OpRecover, failed))
	third := r.ok(recv("q"))
	if third.Retries != 0 {
		t.Fatalf("recovery did not reset the retries: %+v", third)
	}
	r.ok(withLease(fsm.OpAck, third))
	got, want := r.stats("q").Totals, fsm.Totals{Added: 1, Acked: 1, Nacked: 1, Failed: 1}
	if got != want {
		t.Fatalf("totals %+v, want %+v", got, want)
	}
}

func TestTheRetryBoundOfALease(t *testing.T) {
	lapse := func(renew bool) string {
		r := newRig(t)
		r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
		r.ok(send("q", "x"))
		lease := r.ok(recv("q"))
		r.patch("q", fsm.FieldMaxRetries, fsm.Settings{MaxRetries: 0})
		if renew {
			r.ok(withLease(fsm.OpRenew, lease))
		}
		r.nowMs += 10_000
		return r.states("q")
	}
	if s := lapse(false); s != "1:visible/1 " {
		t.Errorf("the bound of the delivery holds until the next delivery or renew: %q", s)
	}
	if s := lapse(true); s != "1:failed/0 " {
		t.Errorf("a renew takes the new bound: %q", s)
	}
}

// A lease ends exactly once: either a command such as an ack or a nack ends it, or it expires. This holds
// however close the command is to the deadline, and whether or not the machine has already processed the
// due expiries.
func TestALeaseIsEitherSettledOrExpires(t *testing.T) {
	settled := map[fsm.Op]string{
		fsm.OpAck: "", fsm.OpDiscard: "", fsm.OpFail: "1:failed/1 ",
		fsm.OpNack: "1:visible/2 ", fsm.OpRelease: "1:visible/1 ", fsm.OpRenew: "1:pending/1 ",
	}
	for op, want := range settled {
		for _, sweep := range []int{-1 << 30, 1000} {
			r := newRig(t)
			fsm.SetSweepLimit(r.m, sweep)
			r.create("q", nil)
			r.ok(send("q", "x"))
			late := r.ok(recv("q"))
			r.nowMs = late.LeaseExpiresAtMs
			r.want(fsm.CodeStaleToken, withLease(op, late))
			if s := r.states("q"); s != "1:visible/1 " {
				t.Errorf("command %d at the end of the lease leaves %q", op, s)
			}
			inTime := r.ok(recv("q"))
			r.want(fsm.CodeStaleToken, withLease(op, late))
			r.nowMs = inTime.LeaseExpiresAtMs - 1
			r.ok(withLease(op, inTime))
			r.nowMs++
			if s := r.states("q"); s != want {
				t.Errorf("command %d just before the end of the lease leaves %q, want %q", op, s, want)
			}
		}
	}
}

func TestEveryStateChangeMakesHandlesStale(t *testing.T) {
	moves := map[string]func(r *rig){
		"delivered": func(r *rig) { r.ok(recv("q")) },
		"acked":     func(r *rig) { r.ok(withLease(fsm.OpAck, r.ok(recv("q")))) },
		"released":  func(r *rig) { r.ok(withLease(fsm.OpRelease, r.ok(recv("q")))) },
		"lapsed":    func(r *rig) { r.ok(recv("q")); r.nowMs += 30_000 },
		"expired":   func(r *rig) { r.nowMs += 345_600_000 },
		"removed":   func(r *rig) { r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"}) },
	}
	for name, move := range moves {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.create("q", nil)
			sent := r.ok(send("q", "x"))
			move(r)
			r.want(fsm.CodeStaleToken, withHandle(fsm.OpDiscard, sent))
		})
	}
	t.Run("a delay that runs out is no move", func(t *testing.T) {
		r := newRig(t)
		r.create("q", nil)
		c := send("q", "x")
		c.DelaySeconds = 5
		sent := r.ok(c)
		r.nowMs += 5_000
		r.ok(withHandle(fsm.OpDiscard, sent))
	})
}

func TestAckAndSendDoesBothOrNeither(t *testing.T) {
	r := newRig(t)
	r.create("in", nil)
	r.create("out", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	r.ok(send("in", "x"))
	holder := r.ok(keyedSend("out", "taken"))
	lease := r.ok(recv("in"))
	chain := func(queue, key string) fsm.Command {
		c := withLease(fsm.OpAckAndSend, lease)
		c.Queue, c.Keyed, c.Key, c.Payload = queue, key != "", fsm.FingerprintOf(key), "y"
		return c
	}
	r.want(fsm.CodeQueueNotFound, chain("nowhere", ""))
	if claimed := r.want(fsm.CodeDedupClaimed, chain("out", "taken")); claimed.ID != holder.ID {
		t.Fatalf("claimed by %v, holder is %v", claimed.ID, holder.ID)
	}
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxDedupKeys: 1}})
	r.want(fsm.CodeSpoolFull, chain("out", "free"))
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxDataBytes: 5}})
	r.want(fsm.CodeSpoolFull, chain("out", "free"))                                       // The ack would remove "x" and the send would add "y". With "taken" in the queue "out", that makes 6 bytes, and the quota is 5.
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxMessages: 2, MaxDataBytes: 6}}) // The ack frees enough quota for the send.
	if s := r.states("in"); s != "1:pending/0 " {
		t.Fatalf("refusals moved the message: %q", s)
	}
	r.ok(chain("out", "free"))
	r.want(fsm.CodeStaleToken, chain("out", "free")) // Repeating the successful ack-and-send sends no second message.
	if in, out := r.states("in"), r.states("out"); in != "" || out != "1:visible/0 2:visible/0 " {
		t.Fatalf("in %q, out %q", in, out)
	}
}

func TestRemoval(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	r.ok(keyedSend("q", "k"))
	lease := r.ok(recv("q"))
	if there := r.want(fsm.CodeQueueReplaced, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", UID: "another"}).Queue; there == nil || there.UID == "" {
		t.Fatalf("the queue that is there is %+v", there)
	}
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	r.want(fsm.CodeQueueDeleting, send("q", "x"))
	r.want(fsm.CodeQueueDeleting, keyedSend("q", "new"))
	if again := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); again.ID != lease.ID {
		t.Fatalf("the repeat of a send that landed names %v", again.ID)
	}
	r.want(fsm.CodeQueueDeleting, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	r.ok(withLease(fsm.OpAck, lease))
	r.want(fsm.CodeQueueNotFound, recv("q"))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	if again := r.ok(keyedSend("q", "k")); again.ID != (fsm.MessageID{Queue: 2, Message: 1}) {
		t.Fatalf("a queue made again answered %v", again.ID)
	}
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.want(fsm.CodeQueueNotFound, send("q", "x"))
}

func TestADrainingQueueIsDeletedWhenItsLastMessageExpires(t *testing.T) {
	r := newRig(t)
	r.create("q", nil)
	r.ok(send("q", "x"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	r.nowMs += 345_600_000
	r.create("q", nil)
}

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

func TestLogTimeNeverGoesBack(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 10 })
	r.ok(send("q", "x"))
	lease := r.ok(recv("q"))
	r.nowMs -= 3_600_000
	if renewed := r.ok(withLease(fsm.OpRenew, lease)); renewed.LeaseExpiresAtMs != startMs+10_000 {
		t.Fatalf("renewed until %d", renewed.LeaseExpiresAtMs)
	}
}

func TestAnImageStaysAsItWas(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	for i := range 1000 {
		r.ok(keyedSend("q", fmt.Sprint(i)))
	}
	image := r.m.Image()
	before, wantHash := image.Header(), r.m.Hash()
	for range 1000 {
		r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
	}
	r.nowMs += 10_000
	r.ok(keyedSend("q", "new"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	b := fsm.NewBuilder(before)
	fill(t, b, image)
	m, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if m.Hash() != wantHash {
		t.Fatal("the image changed after it was taken")
	}
}

// Consecutive sends and acks in one log entry share some of their bookkeeping. The results must be the
// same as if each command had its own entry.
func TestAnEntryIsLikeItsCommands(t *testing.T) {
	commands := []fsm.Command{
		{Op: fsm.OpSetCaps, Spool: "default", Caps: fsm.Caps{MaxMessages: 5}},
		{Op: fsm.OpCreateQueue, Spool: "default", Queue: "other"},
		keyed(1, "x"), keyed(2, "x"), keyed(1, "x"),
		{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: 2, MaxBytes: 100},
		keyed(3, "x"), {Op: fsm.OpSend, Spool: "default", Queue: "other"}, {Op: fsm.OpSend, Spool: "default", Queue: "other"},
		keyed(4, "x"), // This send is rejected, because MaxMessages is reached until the ack below.
		{Op: fsm.OpAck, Spool: "default", Token: fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 1, Moves: 1}},
		keyed(4, "x"), keyed(5, "x"),
		{Op: fsm.OpSetCaps, Spool: "default", Caps: fsm.Caps{MaxMessages: 7}},
		keyed(5, "x"), {Op: fsm.OpSend, Spool: "default", Queue: "other"}, // A send defers updating the machine's sums for its queue. The switch to "other" must complete that update for "q", because no later command uses "q".
	}
	together, apart := started(t), started(t)
	results := together.Apply(2, fsm.Batch{NowMs: 2, Commands: commands})
	full := 0
	for i := range commands {
		want := apart.Apply(2, fsm.Batch{NowMs: 2, Commands: commands[i : i+1]})[0]
		if got := results[i]; got.Code != want.Code || got.ID != want.ID {
			t.Errorf("command %d has the code %d and the id %v, but alone %d and %v", i, got.Code, got.ID, want.Code, want.ID)
		}
		if want.Code == fsm.CodeSpoolFull {
			full++
		}
	}
	if full != 2 {
		t.Errorf("%d sends found the spool full, want 2", full)
	}
	if together.Hash() != apart.Hash() || together.PayloadSizes() != apart.PayloadSizes() {
		t.Error("the hash or the size of the payloads depends on how the commands are divided into entries")
	}
}
