package propose

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

func TestOnlyACommandThatIsInNoLogIsOfferedAgain(t *testing.T) {
	n := parttest.New(t, nil)
	for first, want := range map[error]int{fsm.ErrNoLeader: 2, ErrBusy: 1, Unknown("the link broke"): 1} {
		offers := 0
		d := NewDispatcher(DispatcherConfig{
			Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
			Offer: func(_ context.Context, items []*Item) {
				if offers++; offers == 1 {
					items[0].Refuse(first)
				} else {
					items[0].Resolve(fsm.Result{})
				}
			},
		})
		cmd := keyed("q", "k", "")
		if out := d.Do(t.Context(), &cmd, nil); offers != want || (out.Err == nil) != (want == 2) {
			t.Errorf("after %q, the command was offered %d times and ended with %v", first, offers, out.Err)
		}
	}
}

// The leader's queue has room for three of the large sends at a time, and always for a small one.
func TestABatchLargerThanTheQueueIsAppliedInOrder(t *testing.T) {
	n, b := parttest.New(t, nil), testBatcher()
	b.maxQueuedBytes = MaxBatchBytes
	var cmds []fsm.Command
	var want, applied []int
	for i := range 20 {
		size := []int{MaxBatchBytes * 3 / 10, i}[i%2] + i
		cmds, want = append(cmds, keyed("q", strconv.Itoa(i), filler.Text(size))), append(want, size)
	}
	d := NewDispatcher(DispatcherConfig{
		Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
		Offer: func(_ context.Context, items []*Item) {
			b.Submit(items...)
			clear(items) // Offer may overwrite the slice.
			for _, i := range b.queue.take().items {
				applied = append(applied, len(i.cmd.Payload))
				i.leave()
				i.settle(fsm.Result{}, nil)
			}
		},
	})
	for i, out := range d.DoAll(t.Context(), cmds) {
		if out.Err != nil {
			t.Errorf("send %d: %v", i, out.Err)
		}
	}
	if !slices.Equal(applied, want) {
		t.Errorf("the sends were applied with the sizes %v, want %v", applied, want)
	}

	// If other callers have filled the queue, the batch is rejected at once.
	b.Submit(new(outcomes).item(0, keyed("q", "other", strings.Repeat("x", MaxBatchBytes))))
	d.cfg.Offer = func(_ context.Context, items []*Item) { b.Submit(items...) }
	for i, out := range d.DoAll(t.Context(), cmds) {
		if out.Err != ErrBusy {
			t.Errorf("send %d to a full queue: %v", i, out.Err)
		}
	}
}

// A round is one call of Offer. Each string in rounds has one character for each item offered in that
// round: the item is applied (+), finds the queue full (b), finds no leader (n), or has an unknown outcome
// (u). The string want gives the final outcomes in the same notation.
func TestTheRestOfALargeBatch(t *testing.T) {
	for _, tc := range []struct {
		name                string
		leaderWait, timeout time.Duration
		roundTime           time.Duration
		rounds              []string
		want                string
	}{
		{"outlasts the wait for a leader", time.Second, time.Hour, time.Second, []string{"+bbb", "+bb", "+b", "+"}, "++++"},
		{"needs no pause", time.Hour, time.Millisecond, 0, []string{"+bbb", "+bb", "+b", "+"}, "++++"},
		{"follows to the next leader", time.Hour, time.Hour, 0, []string{"+nbb", "nnn", "+bb", "++"}, "++++"},
		{"waits anew for the next leader", 3 * time.Second, time.Hour, 2 * time.Second, []string{"+bbb", "+bb", "nn", "++"}, "++++"},
		{"is rejected if it might time out", time.Hour, 10 * time.Second, 3 * time.Second, []string{"+bbb", "+bb"}, "++bb"},
		{"is rejected if others fill the queue", time.Hour, time.Hour, 0, []string{"+bbb", "bbb"}, "+bbb"},
		{"never fills a gap", time.Hour, time.Hour, 0, []string{"+b+b", "+"}, "+b++"},
		{"never fills a gap that a failover left", time.Hour, time.Hour, 0, []string{"+nn+"}, "+nn+"},
		{"follows only from the last gap on", time.Hour, time.Hour, 0, []string{"n+bn", "++"}, "n+++"},
		{"treats an unknown outcome as applied", time.Hour, time.Hour, 0, []string{"nunn", "++"}, "nu++"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, rounds := parttest.New(t, nil), tc.rounds
				errs := map[byte]error{'b': ErrBusy, 'n': fsm.ErrNoLeader, 'u': fsm.ErrUnknown}
				d := NewDispatcher(DispatcherConfig{
					Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: tc.leaderWait,
					Explain: func(err error) error { return err },
					Offer: func(_ context.Context, items []*Item) {
						if len(rounds) == 0 || len(items) != len(rounds[0]) {
							t.Fatalf("%d items were offered, and the remaining rounds are %q", len(items), rounds)
						}
						time.Sleep(tc.roundTime)
						for slot, i := range items {
							if err := errs[rounds[0][slot]]; err != nil {
								i.Refuse(err)
							} else {
								i.Resolve(fsm.Result{})
							}
						}
						rounds = rounds[1:]
					},
				})
				ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
				defer cancel()
				var sends []fsm.Command
				for i := range len(tc.want) {
					sends = append(sends, keyed(fmt.Sprint("q", i), "k", "")) // Sends to different queues form no bundle.
				}
				for slot, out := range d.DoAll(ctx, sends) {
					if want := errs[tc.want[slot]]; out.Err != want {
						t.Errorf("send %d ended with %v, want %v", slot, out.Err, want)
					}
				}
			})
		})
	}
}

func TestAMalformedCommandDoesNotPreventARetry(t *testing.T) {
	n, offers := parttest.New(t, nil), 0
	d := NewDispatcher(DispatcherConfig{
		Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
		Offer: func(_ context.Context, items []*Item) {
			if offers++; offers == 1 {
				RefuseAll(items, fsm.ErrNoLeader)
				return
			}
			for _, i := range items {
				i.Resolve(fsm.Result{})
			}
		},
	})
	outs := d.DoAll(t.Context(), []fsm.Command{keyed("q", "k", ""), keyed("not a name", "k", "")})
	if outs[0].Err != nil || outs[1].Result.Code != fsm.CodeInvalidCommand {
		t.Errorf("the outcomes are %+v", outs)
	}
}

// The dispatcher first combines several sends into one command, a bundle. The leader rejects the whole
// bundle if one of its deduplication keys is in flight. The sends with other keys must still succeed.
func TestABundleWithAKeyInFlightIsOfferedAsSingleSends(t *testing.T) {
	n, b := parttest.New(t, nil), testBatcher()
	b.Submit(new(outcomes).item(0, keyed("q", "busy", "")))
	inFlight := b.queue.take().items[0]
	var proposed []fsm.Op
	d := NewDispatcher(DispatcherConfig{
		Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
		Offer: func(_ context.Context, items []*Item) {
			b.Submit(items...)
			for _, i := range b.queue.take().items {
				proposed = append(proposed, i.cmd.Op)
				i.leave()
				i.settle(fsm.Result{}, nil)
			}
		},
	})
	outs := d.DoAll(t.Context(), []fsm.Command{keyed("q", "before", ""), keyed("q", "busy", ""), keyed("q", "after", "")})
	for i, want := range []fsm.Code{fsm.CodeOK, fsm.CodeDedupInFlight, fsm.CodeOK} {
		if outs[i].Err != nil || outs[i].Result.Code != want {
			t.Errorf("send %d: %+v, want code %d", i, outs[i], want)
		}
	}
	if !slices.Equal(proposed, []fsm.Op{fsm.OpSend, fsm.OpSend}) {
		t.Errorf("proposed the commands %v", proposed)
	}
	if inFlight.leave(); len(b.keys.keys) != 0 {
		t.Errorf("%d keys stayed in flight", len(b.keys.keys))
	}
}

func TestTheKeysOfABundleAreInFlight(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	bundle, _ := fsm.Bundled([]fsm.Command{keyed("q", "a", ""), keyed("q", "b", ""), keyed("q", "a", "")}, MaxBatchBytes)
	b.Submit(o.item(0, bundle), o.item(1, keyed("q", "b", "")), o.item(2, keyed("other", "b", "")))
	if len(o.got) != 1 || o.got[1].Result.Code != fsm.CodeDedupInFlight {
		t.Fatalf("settled: %+v", o.got)
	}
	taken := b.queue.take()
	if taken.commands != 4 {
		t.Errorf("the entry counts %d commands, want 4", taken.commands)
	}
	for _, i := range taken.items {
		i.leave()
	}
	if len(b.keys.keys) != 0 {
		t.Errorf("%d keys stayed in flight", len(b.keys.keys))
	}
}

// If a bundle (several sends combined into one command) has an unknown outcome, the dispatcher must not
// offer it again. A second attempt could store an unkeyed send twice.
func TestABundleThatFailedIsNotOfferedAgain(t *testing.T) {
	n, offers, broken := parttest.New(t, nil), 0, Unknown("the link broke")
	d := NewDispatcher(DispatcherConfig{
		Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
		Offer: func(_ context.Context, items []*Item) { offers++; RefuseAll(items, broken) },
	})
	outs := d.DoAll(t.Context(), []fsm.Command{keyed("q", "a", ""), keyed("q", "b", "")})
	if offers != 1 || len(outs) != 2 || outs[0].Err != broken || outs[1].Err != broken {
		t.Errorf("after %d offers: %+v", offers, outs)
	}
}

func TestACommandIsRepeatedWhileTheMachineCatchesUp(t *testing.T) {
	for attemptsNeeded, want := range map[int]error{5: nil, 50: errCatchingUp} {
		synctest.Test(t, func(t *testing.T) {
			n, attempts := parttest.New(t, nil), 0
			d := NewDispatcher(DispatcherConfig{
				Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Second,
				Offer: func(_ context.Context, items []*Item) {
					time.Sleep(time.Second)
					if attempts++; attempts < attemptsNeeded {
						items[0].Resolve(fsm.Result{Code: fsm.CodeCatchingUp})
					} else {
						items[0].Resolve(fsm.Result{})
					}
				},
			})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			out := d.Do(ctx, &fsm.Command{Op: fsm.OpPurge, Spool: fsm.DefaultSpool, Queue: "q"}, nil)
			if out.Err != want || out.Result.Code != fsm.CodeOK {
				t.Errorf("after %d of %d attempts, the outcome is code %d and %v", attempts, attemptsNeeded, out.Result.Code, out.Err)
			}
		})
	}
}
