package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// attempt submits a command once, without waiting for a leader or retrying.
func (n *Node) attempt(ctx context.Context, cmd *fsm.Command) (fsm.Result, error) {
	out := propose.NewDispatcher(propose.DispatcherConfig{
		Raft: n.raft, Requests: lifecycle.New(n.log, nil).Requests(), LeaderWait: -1,
		Offer: n.offer, Explain: func(err error) error { return err },
	}).Do(ctx, cmd, nil)
	return out.Result, out.Err
}

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func doAll(t *testing.T, n *Node, cs ...fsm.Command) []fsm.Outcome {
	t.Helper()
	outs := n.DoAll(within(t), cs)
	for i, o := range outs {
		if o.Err != nil {
			t.Fatalf("%s: command %d: %v", name(n), i, o.Err)
		}
	}
	return outs
}

func codesOf(outs []fsm.Outcome) (codes []fsm.Code) {
	for _, o := range outs {
		codes = append(codes, o.Result.Code)
	}
	return codes
}

// The test submits one call with several commands through each node. The call has a duplicate of an
// earlier send, new messages, invalid commands, and a key that appears twice.
func TestMixedCallThroughEveryNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		first := mustDo(t, c.nodes["a"], keyed("q", "old", ""))
		for at, n := range c.others() {
			fresh := "new-" + name(n)
			bad := keyed("q", "bad", "")
			bad.Spool = "no spool"
			outs := doAll(t, n, keyed("q", "old", ""), keyed("q", fresh, ""), bad, keyed("none", "x", ""), keyed("q", fresh, ""))
			got, want := codesOf(outs), []fsm.Code{fsm.CodeDuplicate, fsm.CodeOK, fsm.CodeInvalidCommand, fsm.CodeQueueNotFound, fsm.CodeDuplicate}
			for i := range want {
				if got[i] != want[i] {
					t.Errorf("%s: codes %v, want %v", name(n), got, want)
					break
				}
			}
			if outs[0].Result.ID != first.ID || outs[4].Result.ID != outs[1].Result.ID {
				t.Errorf("%s: duplicates of %v and %v, want %v and %v", name(n), outs[0].Result.ID, outs[4].Result.ID, first.ID, outs[1].Result.ID)
			}
			if s := stats(t, n, "q"); s.Total != uint64(at+2) {
				t.Errorf("%s: %d messages", name(n), s.Total)
			}
		}
		if outs := c.nodes["a"].DoAll(within(t), nil); len(outs) != 0 {
			t.Errorf("no commands: %v", outs)
		}
		c.settled()
	})
}

// The test submits a call whose commands are too large for one log entry, or for one frame that a follower
// forwards to the leader. The last command repeats the deduplication key of the first.
func TestCallOfManyEntries(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		payload := filler.Text(propose.MaxBatchBytes / 3)
		for _, n := range c.others() {
			var cs []fsm.Command
			for i := range 20 {
				cs = append(cs, keyed("q", name(n)+key(i), payload))
			}
			cs = append(cs, cs[0])
			outs := doAll(t, n, cs...)
			for i := range 20 {
				if r := outs[i].Result; r.Code != fsm.CodeOK || (i > 0 && r.ID.Message != outs[i-1].Result.ID.Message+1) {
					t.Errorf("%s: message %d: %+v", name(n), i, r)
				}
			}
			if last := outs[20].Result; last.Code != fsm.CodeDuplicate || last.ID != outs[0].Result.ID {
				t.Errorf("%s: the first key again: %+v", name(n), last)
			}
		}
		c.settled()
	})
}

// Clients retry batches of keyed sends while leadership moves. Each key must end up with exactly one
// message.
func TestCallsThroughAHandover(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		const calls, commands = 20, 10
		var wg sync.WaitGroup
		for _, n := range c.others() {
			wg.Go(func() {
				for i := range calls {
					cs := make([]fsm.Command, commands)
					for j := range cs {
						cs[j] = keyed("q", name(n)+key(i*commands+j), "")
					}
					for round := 0; len(cs) > 0; round++ {
						var unknown []fsm.Command
						for j, o := range n.DoAll(within(t), cs) {
							switch {
							case errors.Is(o.Err, fsm.ErrUnknown):
								unknown = append(unknown, cs[j])
							case o.Err != nil, o.Result.Code == fsm.CodeDuplicate && round == 0:
								t.Errorf("%s: %+v", name(n), o)
							}
						}
						cs = unknown
					}
				}
			})
		}
		for range 3 {
			old := c.leader()
			if err := old.leader.HandOver(within(t), mesh.AnyVoter); err != nil {
				t.Error(err)
			}
			await.Until(t, "another node leads", func() bool { return c.leader() != old })
		}
		wg.Wait()
		if s := stats(t, c.nodes["a"], "q"); s.Total != 3*calls*commands {
			t.Errorf("%d messages, want %d", s.Total, 3*calls*commands)
		}
		c.settled()
	})
}
