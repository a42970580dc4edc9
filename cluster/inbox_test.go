package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

// Once the old leader has responded to a heartbeat from a later term, it must append nothing more to its
// log. The heartbeat has raised its current term, so Raft would label such an entry with the new leader's
// term.
func TestAHeartbeatEndsALeadership(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		old := c.leader()
		from := c.others(name(old))[0]
		r := old.raft.Instance()
		later := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from.self), Addr: []byte(from.self)},
			Term:      r.CurrentTerm() + 1,
		}
		var answer raft.AppendEntriesResponse
		if err := from.transport.AppendEntries(raft.ServerID(old.self), raft.ServerAddress(old.self), later, &answer); err != nil || !answer.Success {
			t.Fatalf("heartbeat: %+v, %v", answer, err)
		}
		if err := r.Apply(fsm.AppendBatch(nil, fsm.Batch{}), 0).Error(); err != raft.ErrNotLeader {
			t.Errorf("an entry after the heartbeat: %v", err)
		}
		c.leader()
		c.settled()
	})
}

// Followers do not start an election, even if their disk writes take longer than an election timeout.
func TestFollowersWithSlowDisksFollow(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newHangingCluster(t, tolerateHangs)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		term := leader.raft.Instance().CurrentTerm()
		others := c.otherNames(name(leader))
		resumeOne, resumeOther := disks[others[0]].hold(t), disks[others[1]].hold(t)
		sent := make(chan error)
		go func() {
			cmd := keyed("q", "k", "")
			_, err := leader.attempt(within(t), &cmd)
			sent <- err
		}()
		select {
		case err := <-sent:
			t.Errorf("a send that no follower has stored: %v", err)
		case <-time.After(2 * leader.cfg.tuning.rpcTimeout):
		}
		resumeOne()
		resumeOther()
		if err := <-sent; err != nil {
			t.Errorf("the send: %v", err)
		}
		if now := leader.raft.Instance().CurrentTerm(); now != term {
			t.Errorf("term %d, was %d", now, term)
		}
	})
}

// TestQuorumWithAnOutdatedConfiguration grows the cluster while node "c" is down, and then leaves only "c"
// and the two new voters running. Node "c" must vote for a candidate that is not in its own configuration.
func TestQuorumWithAnOutdatedConfiguration(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		c.stop("c")
		ready(t, c.add("d"))
		ready(t, c.add("e"))
		sent := mustDo(t, c.nodes["d"], keyed("q", "k", ""))
		c.settled()
		c.stopAll()
		for _, name := range []string{"c", "d", "e"} {
			c.start(name)
		}
		if r := mustDo(t, c.leader(), keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
			t.Errorf("the retry: %+v", r)
		}
	})
}
