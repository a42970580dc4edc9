package propose

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// overdue returns the context of a request whose deadline for admission has passed.
func overdue(t *testing.T) context.Context {
	return budget.WithAdmission(t.Context(), new(budget.Admission))
}

func dispatcherThatOffers(t *testing.T, offer func([]*Item)) *Dispatcher {
	n := parttest.New(t, nil)
	return NewDispatcher(DispatcherConfig{
		Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
		Offer:   func(_ context.Context, items []*Item) { offer(items) },
		Explain: func(err error) error { return err },
	})
}

// unbundled returns sends that travel as separate commands.
func unbundled() []fsm.Command {
	return []fsm.Command{keyed("a", "k", ""), keyed("b", "k", ""), keyed("c", "k", "")}
}

func TestACallThatIsStillQueuedAtItsDeadlineIsWithdrawn(t *testing.T) {
	b := testBatcher()
	d := dispatcherThatOffers(t, func(items []*Item) { b.Submit(items...) })
	for i, out := range d.DoAll(overdue(t), unbundled()) {
		if out.Err != errNotAdmitted {
			t.Errorf("send %d ended with %v", i, out.Err)
		}
	}
	if proposed := b.queue.take().items; len(proposed) > 0 {
		t.Errorf("%d refused sends were proposed", len(proposed))
	}
}

// If the queue kept the withdrawn sends, their keys would still be in flight.
func TestTheRetryOfAWithdrawnCallTakesItsPlace(t *testing.T) {
	b := testBatcher()
	d := dispatcherThatOffers(t, func(items []*Item) { b.Submit(items...) })
	for range 3 {
		if out := d.DoAll(overdue(t), unbundled())[0]; out.Err != errNotAdmitted || len(b.queue.items) != len(unbundled()) {
			t.Fatalf("the send ended with %v and %v, and %d are queued", out.Err, out.Result.Code, len(b.queue.items))
		}
	}
}

func TestACallThatHasStartedOutlastsItsDeadline(t *testing.T) {
	c := newCall(3, nil)
	for i, cmd := range unbundled() {
		c.items[i].cmd = &cmd
	}
	items := c.begin()
	c.expect(items, CallID{number: 1})
	items[0].take()
	if !c.awaitAdmission(t.Context(), items[0], new(budget.Deadline)) || !items[2].take() {
		t.Error("the rest of the call was withdrawn")
	}
}

func TestOnlyTheFirstCallOfARequestNeedsAdmission(t *testing.T) {
	offers := 0
	d := dispatcherThatOffers(t, func(items []*Item) {
		offers++
		if offers < 3 {
			items[0].Refuse(fsm.ErrNoLeader)
		} else {
			items[0].Resolve(fsm.Result{})
		}
	})
	ctx, cmd := overdue(t), keyed("q", "k", "")
	if out := d.Do(ctx, &cmd, nil); !errors.Is(out.Err, fsm.ErrNoLeader) {
		t.Errorf("the first call waited for a leader, and ended with %v", out.Err)
	}
	if out := d.Do(ctx, &cmd, nil); out.Err != nil {
		t.Errorf("the second call ended with %v", out.Err)
	}
}
