package propose

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/fsm"
)

// A group of six publishes makes three pieces, and another send follows it. The second piece fails once. In
// want, a send is stored (+), finds the node full (f), follows a refused one (p), is not applied (n) or has
// an unknown outcome (u).
func TestAPieceOfAnOrderedSendFails(t *testing.T) {
	for name, test := range map[string]struct {
		second fsm.Outcome
		want   string
		offers int
	}{
		"the leader changes":     {fsm.Outcome{Err: fsm.ErrNoLeader}, "+++++++", 5},
		"the leader is busy":     {fsm.Outcome{Err: ErrBusy}, "++nnnnn", 2},
		"the outcome is unknown": {fsm.Outcome{Err: Unknown("the link broke")}, "++uuuun", 2},
		"a quota is reached":     {fsm.Outcome{Result: fsm.Result{Code: fsm.CodeSpoolFull, Sent: make([]fsm.Sent, 1)}}, "+++fpp+", 3},
		"the filters change":     {fsm.Outcome{Result: fsm.Result{Code: fsm.CodeStaleRoute}}, "++nnnn+", 3},
	} {
		n, offers := parttest.New(t, nil), 0
		d := NewDispatcher(DispatcherConfig{
			Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
			CopyBytes: func(c *fsm.Command) int { return 99 * c.DataBytes() },
			Offer: func(_ context.Context, items []*Item) {
				out := fsm.Outcome{Result: fsm.Result{Sent: make([]fsm.Sent, len(items[0].cmd.Sends()))}}
				if offers++; offers == 2 {
					out = test.second
				}
				items[0].settle(out.Result, out.Err)
			},
		})
		publish := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "t", Payload: strings.Repeat("x", 16_000)}
		outs := d.DoAll(t.Context(), []fsm.Command{fsm.SendInOrder(slices.Repeat([]fsm.Command{publish}, 6)), publish})
		got := ""
		for i := range 6 {
			got += letterOf(outs[0].Item(i))
		}
		if got += letterOf(outs[1]); got != test.want || offers != test.offers {
			t.Errorf("if %s, the outcomes are %s after %d offers, want %s after %d", name, got, offers, test.want, test.offers)
		}
		if errors.Is(outs[0].Err, fsm.ErrNotApplied) {
			t.Errorf("if %s, a partly stored command counts as not applied", name)
		}
	}
}

func letterOf(o fsm.Outcome) string {
	switch {
	case errors.Is(o.Err, fsm.ErrUnknown):
		return "u"
	case errors.Is(o.Err, fsm.ErrNotApplied):
		return "n"
	}
	return map[fsm.Code]string{fsm.CodeOK: "+", fsm.CodeSpoolFull: "f", fsm.CodePredecessorFailed: "p"}[o.Result.Code]
}

func TestALaterFrameDoesNotOvertakeOneThatFoundTheQueueFull(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	b.maxQueuedBytes = 1
	from := NewReceiver(ReceiverConfig{})
	submit := func(slot int, call uint64) error {
		i := o.item(slot, fsm.Command{Op: fsm.OpSend})
		i.call = CallID{from, call}
		b.Submit(i)
		return o.got[slot].Err
	}
	if submit(0, 1) != nil || submit(1, 1) != ErrBusy {
		t.Fatalf("the outcomes are %+v", o.got)
	}
	b.maxQueuedBytes = MaxBatchBytes
	if later, retry := submit(2, 1), submit(3, 2); later != ErrBusy || retry != nil {
		t.Errorf("the next frame got %v, and the next round %v", later, retry)
	}
}

func TestEveryWayOutOfTheBatcherRefundsTheCost(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	var l Ledger
	var items []*Item
	for slot, key := range []string{"resolved", "withdrawn", "applied", "applied", "queued"} {
		items = append(items, o.item(slot, keyed("q", key, "")))
		l.Enter(items[slot], Cost{1 << slot, 1 << slot})
	}
	items[0].Resolve(fsm.Result{})
	b.Submit(items[1:4]...)
	items[1].withdraw()
	b.cfg.Observe = func(int, time.Duration) {}
	b.end(&proposal{batch: b.queue.take()}, nil, fsm.ErrUnknown)
	b.Submit(items[4])
	b.SetOpen(false)
	if left := l.Enter(new(Item), Cost{}); left != (Cost{}) {
		t.Errorf("the ledger still holds %b", left)
	}
}
