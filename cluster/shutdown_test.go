package cluster

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

// votesAsked returns a channel of the vote requests that the given nodes receive.
func votesAsked(of []*Node) <-chan raft.Observation {
	asked := make(chan raft.Observation, 64)
	for _, n := range of {
		n.raft.Instance().RegisterObserver(raft.NewObserver(asked, false, func(o *raft.Observation) bool {
			_, vote := o.Data.(raft.RequestVoteRequest)
			return vote
		}))
	}
	return asked
}

// The leader shuts down while clients send. No client gets an unknown outcome, and leadership
// moves by a transfer instead of a timeout.
func TestShutdownHandsOver(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		asked := votesAsked(c.others(name(old)))
		stop := c.load(c.others(name(old)))
		c.stop(name(old))
		next := c.leader()
		sent := stop()
		if vote := (<-asked).Data.(raft.RequestVoteRequest); !vote.LeadershipTransfer {
			t.Error("the lead was not handed over: the others had to miss the leader first")
		}
		cmd := keyed("q", "k", "")
		if _, err := old.Do(t.Context(), &cmd); !errors.Is(err, fsm.ErrClosed) {
			t.Errorf("a stopped node answered %v", err)
		}
		if _, err := old.Receive(t.Context(), fsm.DefaultSpool, "q"); !errors.Is(err, fsm.ErrClosed) {
			t.Errorf("a stopped node answered %v", err)
		}
		if old.Ready() == nil {
			t.Error("a stopped node is ready")
		}
		if s := stats(t, next, "q"); s.Total != uint64(sent) {
			t.Errorf("%d messages, %d were sent", s.Total, sent)
		}
	})
}

// A shutdown ends the receives that are waiting at the node.
func TestShutdownEndsWaits(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		for _, n := range c.others() {
			if n == leader {
				continue
			}
			ch := receiving(t.Context(), n, "q")
			waiting(t, fixed(leader), "q", 1)
			c.stop(name(n))
			if got := <-ch; !errors.Is(got.err, fsm.ErrClosed) {
				t.Errorf("%s: %+v, %v", name(n), got.r, got.err)
			}
			c.start(name(n))
			c.leader()
		}
	})
}
