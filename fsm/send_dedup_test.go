package fsm_test

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// claimsOf returns the deduplication keys that the machine's queues store.
func claimsOf(m *fsm.Machine) (all []fsm.ClaimRecord) {
	for q := range m.Image().Queues() {
		all = slices.AppendSeq(all, q.Claims())
	}
	return all
}

// Without the race detector, this test uses enough keys that some of their hashes collide.
func TestManyKeys(t *testing.T) {
	const n, perBatch = many, 1000
	m := started(t)
	batch := make([]fsm.Command, perBatch)
	send := func(nowMs int64, want func(i uint64) fsm.Result) {
		t.Helper()
		for from := uint64(0); from < n; from += perBatch {
			for i := range batch {
				batch[i] = keyed(from+uint64(i), "")
			}
			for i, got := range m.Apply(2, fsm.Batch{NowMs: nowMs, Commands: batch}) {
				if want := want(from + uint64(i)); got.Code != want.Code || got.ID != want.ID {
					t.Fatalf("key %d: %+v, want %+v", from+uint64(i), got, want)
				}
			}
		}
	}
	id := func(number uint64) fsm.MessageID { return fsm.MessageID{Queue: 1, Message: number} }
	const overMs = 1 + fsm.MaxDedupWindowSeconds*1000
	send(1, func(i uint64) fsm.Result { return fsm.Result{ID: id(i + 1)} })
	send(overMs-1, func(i uint64) fsm.Result { return fsm.Result{Code: fsm.CodeDuplicate, ID: id(i + 1)} })
	send(overMs, func(i uint64) fsm.Result { return fsm.Result{ID: id(n + i + 1)} })
	if got := len(claimsOf(m)); got != n {
		t.Errorf("%d keys are remembered, want %d", got, n)
	}
}

// This test stores deduplication keys weeks apart. The machine keeps keys in chunks, and encodes the times
// within a chunk as small offsets. These times are too far apart for such offsets. In production, that
// happens only if no expired key is removed for weeks.
func TestKeysFarApart(t *testing.T) {
	m := started(t)
	fsm.SetSweepLimit(m, -1_000)
	var want []fsm.ClaimRecord
	for i := range uint64(300) {
		nowMs := int64(1 + i/3*(1<<31))
		r := m.Apply(i+2, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{keyed(i, "")}})[0]
		if r.Code != fsm.CodeOK {
			t.Fatalf("send %d: %+v", i, r)
		}
		want = append(want, fsm.ClaimRecord{Key: keyed(i, "").Key, Message: r.ID.Message, ClaimedAtMs: nowMs})
	}
	if got := claimsOf(m); !slices.Equal(got, want) {
		t.Errorf("%d claims, want %d, or others", len(got), len(want))
	}
	fsm.SetSweepLimit(m, 10)
	for len(want) > 3 {
		m.Apply(400, fsm.Batch{})
		got := claimsOf(m)
		if len(got) >= len(want) || !slices.Equal(got, want[len(want)-len(got):]) {
			t.Fatalf("after %d claims there are %d, or others", len(want), len(got))
		}
		want = got
	}
}

// The keys in this test differ only in their last byte. The key index hashes only the first four bytes, so
// all of these keys collide, as keys chosen by an attacker could.
func TestKeysWithACommonPrefix(t *testing.T) {
	m := started(t)
	const n, apartMs = 200, 1000
	send := func(i byte, nowMs int64) fsm.Result {
		c := keyed(0, "")
		c.Key = fsm.Fingerprint{15: i}
		return m.Apply(2, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0]
	}
	for i := range byte(n) {
		if r := send(i, 1+int64(i)*apartMs); r.Code != fsm.CodeOK {
			t.Fatalf("key %d: %+v", i, r)
		}
	}
	// The keys' deduplication windows end one after the other, in the order of the sends.
	const windowMs = fsm.MaxDedupWindowSeconds * 1000
	for i := range byte(n - 1) {
		nowMs := 1 + int64(i)*apartMs + windowMs
		if r := send(i+1, nowMs); r.Code != fsm.CodeDuplicate || r.ID.Message != uint64(i)+2 {
			t.Fatalf("key %d while it is remembered: %+v", i+1, r)
		}
		if r := send(i, nowMs); r.Code != fsm.CodeOK {
			t.Fatalf("key %d after its window: %+v", i, r)
		}
	}
}

func TestAKeyIsFreeExactlyAtTheEndOfItsWindow(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	first := r.ok(keyedSend("q", "k"))
	r.nowMs += 9_999
	if hit := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); hit.ID != first.ID {
		t.Fatalf("hit names %v, original is %v", hit.ID, first.ID)
	}
	r.nowMs++ // The duplicate did not extend the window.
	second := r.ok(keyedSend("q", "k"))
	if second.ID == first.ID {
		t.Fatal("an id was used twice")
	}
	r.nowMs += 9_999
	if hit := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); hit.ID != second.ID {
		t.Fatalf("hit names %v, holder is %v", hit.ID, second.ID)
	}
}

func TestASweepAfterANewClaimLeavesIt(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	for _, key := range []string{"a", "k", "b"} {
		r.ok(keyedSend("q", key))
	}
	r.nowMs += 10_000
	holder := r.ok(keyedSend("q", "k")) // The key has expired, and is used again before the machine has removed it.
	fsm.SetSweepLimit(r.m, 1000)
	if hit := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); hit.ID != holder.ID {
		t.Fatalf("hit names %v, holder is %v", hit.ID, holder.ID)
	}
	if n := r.stats("q").DedupKeys; n != 1 {
		t.Fatalf("%d keys remembered, want 1", n)
	}
}

func TestAKeyOutlivesItsMessage(t *testing.T) {
	end := map[string]func(r *rig, sent fsm.Result){
		"acked":     func(r *rig, _ fsm.Result) { r.ok(withLease(fsm.OpAck, r.ok(recv("q")))) },
		"failed":    func(r *rig, _ fsm.Result) { r.ok(withLease(fsm.OpFail, r.ok(recv("q")))) },
		"cancelled": func(r *rig, sent fsm.Result) { r.ok(withHandle(fsm.OpDiscard, sent)) },
		"expired":   func(r *rig, _ fsm.Result) { r.nowMs += 60_000 },
	}
	for name, how := range end {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds, s.RetentionSeconds = 3600, 60 })
			sent := r.ok(keyedSend("q", "k"))
			how(r, sent)
			if hit := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); hit.ID != sent.ID {
				t.Fatalf("hit names %v, original is %v", hit.ID, sent.ID)
			}
		})
	}
}

func TestAChangedWindowForgetsAllKeys(t *testing.T) {
	for _, seconds := range []uint32{5, 20, 0} {
		r := newRig(t)
		r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
		r.ok(keyedSend("q", "k"))
		r.patch("q", fsm.FieldDedupWindow, fsm.Settings{DedupWindowSeconds: 10})
		r.want(fsm.CodeDuplicate, keyedSend("q", "k")) // Setting the window to its current value keeps the stored keys.
		r.patch("q", fsm.FieldDedupWindow, fsm.Settings{DedupWindowSeconds: seconds})
		if seconds == 0 {
			r.want(fsm.CodeDedupDisabled, keyedSend("q", "k"))
		} else {
			r.ok(keyedSend("q", "k"))
		}
	}
}

func TestAFullSpoolStillReportsDuplicates(t *testing.T) {
	for name, quotas := range map[string]fsm.Quotas{
		"messages": {MaxMessages: 1}, "dataBytes": {MaxDataBytes: 1}, "dedupKeys": {MaxDedupKeys: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
			r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: quotas})
			r.ok(keyedSend("q", "k"))
			full := r.want(fsm.CodeSpoolFull, keyedSend("q", "l"))
			if full.Max != 1 || full.Quota == 0 {
				t.Fatalf("refused with %+v", full)
			}
			r.want(fsm.CodeDuplicate, keyedSend("q", "k"))
			if n := r.stats("q").Total; n != 1 {
				t.Fatalf("%d messages, want 1", n)
			}
		})
	}
}

func TestARefusedSendClaimsNoKey(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 1}})
	r.ok(send("q", "x"))
	r.want(fsm.CodeSpoolFull, keyedSend("q", "k"))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas})
	r.ok(keyedSend("q", "k"))
}
