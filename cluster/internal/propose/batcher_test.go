package propose

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// outcomes is a [sink] that records the outcome of each submitted command.
type outcomes struct {
	mu  sync.Mutex
	got map[int]fsm.Outcome
}

func (o *outcomes) settle(slot int, r fsm.Result, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.got == nil {
		o.got = make(map[int]fsm.Outcome)
	}
	if _, twice := o.got[slot]; twice {
		panic("settled twice")
	}
	o.got[slot] = fsm.Outcome{Result: r, Err: err}
}

func (o *outcomes) item(slot int, cmd fsm.Command) *Item { return &Item{cmd: &cmd, to: o, slot: slot} }

// testBatcher returns a batcher that accepts commands but does not propose them.
func testBatcher() *Batcher {
	b := NewBatcher(BatcherConfig{
		CheckClock: func() error { return nil }, CheckDisk: func() error { return nil }, CommitIndex: func() uint64 { return 0 },
		RoundTrip: func() time.Duration { return 0 }, Noticed: NewNoticed(func() uint64 { return 0 }, 0),
	})
	b.SetOpen(true)
	return b
}

func TestBatcherKeysInFlight(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	first := o.item(0, keyed("q", "k", ""))
	b.Submit(first, o.item(1, keyed("q", "k", "")), o.item(2, keyed("other", "k", "")), o.item(3, fsm.Command{Op: fsm.OpSend, Queue: "q"}))
	b.Submit(o.item(4, fsm.Command{Op: fsm.OpAckAndSend, Spool: fsm.DefaultSpool, Queue: "q", Keyed: true, Key: fsm.FingerprintOf("k")}))
	for _, slot := range []int{1, 4} {
		if got := o.got[slot]; got.Err != nil || got.Result.Code != fsm.CodeDedupInFlight {
			t.Errorf("the same key again, slot %d: %+v", slot, got)
		}
	}
	if len(o.got) != 2 {
		t.Fatalf("settled: %+v", o.got)
	}
	items := b.queue.take().items
	if len(items) != 3 || items[0] != first {
		t.Fatalf("took %d items", len(items))
	}
	b.Submit(o.item(5, keyed("q", "k", "")))
	if o.got[5].Result.Code != fsm.CodeDedupInFlight {
		t.Errorf("while it is proposed: %+v", o.got[5])
	}
	// The node loses and regains leadership while the first send of the key is still in flight. That send must
	// then no longer block a new send of the key.
	b.SetOpen(false)
	b.SetOpen(true)
	b.Submit(o.item(6, keyed("q", "k", "")))
	if _, settled := o.got[6]; settled {
		t.Error("a key outlived the leadership")
	}
	first.leave()
	b.Submit(o.item(7, keyed("q", "k", "")))
	if o.got[7].Result.Code != fsm.CodeDedupInFlight {
		t.Error("the end of an old proposal freed the key of a new one")
	}
	// The proposal that was made under the new leadership fails, which must free its key.
	b.cfg.Observe = func(int, time.Duration) {}
	items = b.queue.take().items
	b.end(&proposal{batch: batch{items: items}}, nil, fsm.ErrNoLeader)
	b.Submit(o.item(8, keyed("q", "k", "")))
	if _, settled := o.got[8]; settled {
		t.Error("a key outlived the proposal that failed")
	}
}

// A client retries a send whose deduplication key is still in flight at the leader. The batcher normally
// rejects such a retry. Here a follower may already have applied the first attempt and answered the
// client, before the leader has the result. The batcher cannot tell whether that attempt is really
// pending, so it queues the retry.
//
// If the first attempt is pending and then fails, it is the retry that stores the message. The retry must
// therefore stay ahead of the later commands that were submitted with it.
func TestARetryKeepsItsPlaceInItsCall(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	b.cfg.Noticed.last = func() uint64 { return 7 }
	first, retry, next := o.item(0, keyed("q", "k", "")), o.item(1, keyed("q", "k", "")), o.item(2, keyed("q", "l", ""))
	retry.call.number, next.call.number = 1, 1
	b.Submit(first)
	b.Submit(retry, next)
	if got := b.queue.take().items; !slices.Equal(got, []*Item{first, retry, next}) {
		t.Errorf("%d of 3 commands are queued in their order, and these are settled: %+v", len(got), o.got)
	}
	first.leave()
	if !b.HasKeyInFlight(retry.cmd) {
		t.Error("the end of the first send freed the key of its retry")
	}
}

// A send that times out in the leader's queue gets status 503, which promises that the send will never be
// applied. A retry must therefore not be rejected on the grounds that the key is still in flight.
func TestAWithdrawnSendFreesItsKey(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	first, retry := o.item(0, keyed("q", "k", "")), o.item(1, keyed("q", "k", ""))
	b.Submit(first)
	first.withdraw()
	b.Submit(retry)
	if got := b.queue.take().items; !slices.Equal(got, []*Item{retry}) {
		t.Errorf("%d commands are proposed instead of the retry, and these are settled: %+v", len(got), o.got)
	}
	b.Submit(o.item(2, keyed("q", "k", "")))
	if got := o.got[2]; got.Result.Code != fsm.CodeDedupInFlight {
		t.Errorf("a send beside the retry got %+v", got)
	}
}

// A bundle is one command that combines several sends. Here the batcher rejects a bundle because one of
// its deduplication keys, "busy", is in flight. The other key, "free", was last used by a send that was
// canceled while queued, and the rejection must leave that key available. Otherwise, when the bundle's
// sends are resubmitted one by one, the send with "free" would be rejected too.
func TestARejectedBundleLeavesAWithdrawnKeyFree(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	withdrawn := o.item(0, keyed("q", "free", ""))
	b.Submit(withdrawn, o.item(1, keyed("q", "busy", "")))
	withdrawn.withdraw()
	sends := []fsm.Command{keyed("q", "free", ""), keyed("q", "busy", "")}
	bundle, _ := fsm.Bundled(sends, MaxBatchBytes)
	b.Submit(o.item(2, bundle))
	if got := o.got[2]; got.Result.Code != fsm.CodeDedupInFlight {
		t.Fatalf("a bundle with a key in flight got %+v", got)
	}
	retry := o.item(3, sends[0])
	b.Submit(retry)
	if !slices.Contains(b.queue.take().items, retry) {
		t.Errorf("the retry of a withdrawn send got %+v", o.got[3].Result.Code)
	}
}

func TestBatcherRefuses(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	b.SetOpen(false)
	b.Submit(o.item(0, keyed("q", "k", "")))
	if o.got[0].Err != fsm.ErrNoLeader {
		t.Errorf("without leadership: %+v", o.got[0])
	}
	b.SetOpen(true)
	queued := o.item(1, keyed("q", "k", ""))
	b.Submit(queued)
	b.SetOpen(false)
	if o.got[1].Err != fsm.ErrNoLeader {
		t.Errorf("queued when leadership was lost: %+v", o.got[1])
	}
	b.SetOpen(true)
	b.cfg.CheckDisk = func() error { return ErrDiskFull }
	b.Submit(o.item(2, keyed("q", "k", "")))
	if !errors.Is(o.got[2].Err, fsm.ErrNotApplied) {
		t.Errorf("on a full disk: %+v", o.got[2])
	}
	b.cfg.CheckDisk = func() error { return nil }
	for i := range maxQueueCommands {
		b.Submit(o.item(10+i, fsm.Command{Op: fsm.OpSend}))
	}
	b.Submit(o.item(3, fsm.Command{Op: fsm.OpSend}))
	if o.got[3].Err != ErrBusy {
		t.Errorf("beyond the queue: %+v", o.got[3])
	}
	b.SetOpen(true)
	big := strings.Repeat("x", maxQueueBytes)
	b.Submit(o.item(4, fsm.Command{Op: fsm.OpSend, Payload: big}), o.item(5, fsm.Command{Op: fsm.OpSend, Payload: "x"}))
	if _, settled := o.got[4]; settled || o.got[5].Err != ErrBusy {
		t.Errorf("beyond the bytes: %+v", o.got[5].Err)
	}
}

func TestATopicAndAQueueOfOneNameHaveSeparateKeysInFlight(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	publish := keyed("", "k", "")
	publish.Topic = "q"
	other := publish
	other.Topic = "other"
	b.Submit(o.item(0, keyed("q", "k", "")), o.item(1, publish), o.item(2, other), o.item(3, publish))
	if len(o.got) != 1 || o.got[3].Result.Code != fsm.CodeDedupInFlight {
		t.Errorf("only the repeated publish should be rejected, but the outcomes are %+v", o.got)
	}
}

func TestALargeFanOutDelaysOnlyOtherPublishes(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	send := fsm.Command{Op: fsm.OpSend, Queue: "q"}
	publish := func(slot int) *Item {
		i := o.item(slot, fsm.Command{Op: fsm.OpSend, Topic: "t"})
		i.Charge(2 * maxQueueBytes)
		return i
	}
	b.Submit(o.item(0, send), publish(1), o.item(2, send), publish(3))
	if len(o.got) != 1 || o.got[3].Err != ErrBusy {
		t.Fatalf("only the second publish should be rejected, but the outcomes are %+v", o.got)
	}
	for entry := range 3 {
		if items := b.queue.take().items; len(items) != 1 {
			t.Fatalf("entry %d has %d commands, but the publish should have an entry to itself", entry, len(items))
		}
	}
	if b.Submit(publish(4)); len(o.got) != 1 {
		t.Errorf("a publish to the emptied queue got %+v", o.got[4])
	}
}

func TestBatcherBoundsAnEntry(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	half := strings.Repeat("x", MaxBatchBytes/2)
	for i := range 4 {
		b.Submit(o.item(i, fsm.Command{Op: fsm.OpSend, Payload: half}))
	}
	b.Submit(o.item(4, fsm.Command{Op: fsm.OpSend, Payload: half + half + half}))
	for i := range maxBatchCommands + 1 {
		b.Submit(o.item(5+i, fsm.Command{Op: fsm.OpSend}))
	}
	var sizes []int
	for {
		items := b.queue.take().items
		if len(items) == 0 {
			break
		}
		sizes = append(sizes, len(items))
	}
	// Two half-size commands do not fit into one entry because of their overhead, so each gets its own entry.
	// The large command also gets its own entry. The small commands then fill an entry up to maxBatchCommands.
	want := []int{1, 1, 1, 1, 1, maxBatchCommands, 1}
	if len(sizes) != len(want) {
		t.Fatalf("entries of %v commands, want %v", sizes, want)
	}
	for i := range want {
		if sizes[i] != want[i] {
			t.Errorf("entries of %v commands, want %v", sizes, want)
		}
	}
	if b.queue.bytes != 0 || !b.idleAfter(t) {
		t.Errorf("%d bytes are left", b.queue.bytes)
	}
}

func (b *Batcher) idleAfter(t *testing.T) bool {
	t.Helper()
	b.queue.take()
	return b.Idle()
}

func TestWellFormed(t *testing.T) {
	good := keyed("q", "k", "x")
	if !wellFormed(&good) {
		t.Error("a good command was refused")
	}
	for what, spoil := range map[string]func(*fsm.Command){
		"op 0":       func(c *fsm.Command) { c.Op = 0 },
		"unknown op": func(c *fsm.Command) { c.Op = 200 },
		"spool":      func(c *fsm.Command) { c.Spool = "a b" },
		"queue":      func(c *fsm.Command) { c.Queue = strings.Repeat("q", 200) },
		"payload":    func(c *fsm.Command) { c.Payload = strings.Repeat("x", fsm.MaxPayloadBytes+1) },
		"uid":        func(c *fsm.Command) { c.UID = strings.Repeat("u", 65) },
		"no spool":   func(c *fsm.Command) { c.Spool = "" },
	} {
		c := good
		if spoil(&c); wellFormed(&c) {
			t.Errorf("%s was accepted", what)
		}
	}
}

// Every well-formed command must decode from the log exactly as it was encoded. A command that could not
// be decoded would stop every node.
func TestWellFormedCommandsRoundTrip(t *testing.T) {
	for op := fsm.OpInit; op <= fsm.LastOp; op++ {
		for _, name := range []string{"", "in", "a b", strings.Repeat("n", fsm.MaxNameBytes), strings.Repeat("n", fsm.MaxNameBytes+1)} {
			c := fsm.Command{Op: op, Spool: fsm.DefaultSpool, Queue: "q", Name: name, Kind: fsm.ChannelDocument, Payload: "x", JobOrder: &fsm.JobOrder{}}
			if !wellFormed(&c) {
				continue
			}
			b := fsm.Batch{NowMs: 1, Commands: []fsm.Command{c}}
			if _, err := fsm.DecodeBatch(fsm.AppendBatch(nil, b)); err != nil {
				t.Errorf("command %d with a name of %d bytes was accepted, and cannot be decoded from the log: %v", op, len(name), err)
			}
		}
	}
	if wellFormed(&fsm.Command{Op: fsm.OpOpenJob, Spool: fsm.DefaultSpool, Queue: "q", Name: "in"}) {
		t.Error("a job that asks for nothing was accepted")
	}
	claim := fsm.Command{Op: fsm.OpClaim, Name: "in"}
	if !wellFormed(&claim) {
		t.Error("a claim was refused")
	}
	if claim.Name = ""; wellFormed(&claim) {
		t.Error("a claim without a channel was accepted")
	}
}
