package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func transferError(t *testing.T, at *Node, to string) error {
	t.Helper()
	_, err := at.Transfer(within(t), to)
	return err
}

// The test asks each node to transfer leadership to each node, while clients send.
func TestTransfer(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		stop := c.load(c.others())
		for i, to := range []string{"b", "c", "a", "a", "c"} {
			at := c.nodes[c.names[i%3]]
			leader, err := at.Transfer(within(t), to)
			if err != nil || leader != to || !c.nodes[to].raft.Serving() {
				t.Fatalf("to %s, asked at %s: %q leads, %v", to, name(at), leader, err)
			}
			await.Until(t, "all know who leads", func() bool { return at.raft.LeaderID().Node() == to })
		}
		leader, err := c.nodes["a"].Transfer(within(t), "")
		if err != nil || leader == "c" || !c.nodes[leader].raft.Serving() {
			t.Errorf("to anybody: %q leads, %v", leader, err)
		}
		sent := stop()
		if s := stats(t, c.nodes["b"], "q"); s.Total != uint64(sent) {
			t.Errorf("%d messages, %d were sent", s.Total, sent)
		}
		c.settled()
	})
}

func TestTransferRefusals(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		dead := c.otherNames(name(leader))[0]
		c.stop(dead)
		at := c.nodes[c.otherNames(name(leader))[1]]
		refusedWith(t, "nobody of that name", transferError(t, at, "nobody"), RefusedNotFound)
		await.Until(t, "it is missed", func() bool { return len(leader.Missing()) == 1 })
		refusedWith(t, "a dead node", transferError(t, at, dead), RefusedUnreachable)
		if !leader.raft.Serving() {
			t.Error("a refused transfer has moved the lead")
		}
	})
}

// A leader that tries to transfer leadership to a voter with a hung disk keeps leading.
func TestHandoversToAHungDisk(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newHangingCluster(t, tolerateHangs)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		hung := c.otherNames(name(leader))[0]
		resume := disks[hung].hold(t)
		mustDo(t, leader, keyed("q", "before", ""))
		for i := range 2 {
			if err := handOver(t, leader, hung); err == nil {
				t.Fatal("the lead was handed over")
			}
			mustDo(t, leader, keyed("q", key(i), ""))
		}
		resume()
		c.settled()
	})
}

// Without a leader, an operator's request fails with a definite error.
func TestAdminRequestsWithoutALeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		alone := c.leader()
		for _, other := range c.otherNames(name(alone)) {
			c.stop(other)
		}
		await.Until(t, "it leads no longer", func() bool { return !alone.raft.Serving() })
		ctx, cancel := context.WithTimeout(t.Context(), alone.cfg.tuning.heartbeat)
		defer cancel()
		if err := alone.Remove(ctx, c.otherNames(name(alone))[0], ""); !errors.Is(err, fsm.ErrNoLeader) {
			t.Errorf("remove: %v", err)
		}
		if _, err := alone.Transfer(ctx, ""); !errors.Is(err, fsm.ErrNoLeader) {
			t.Errorf("transfer: %v", err)
		}
	})
}
