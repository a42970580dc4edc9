package cluster

import (
	"bytes"
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// pipelineCount counts a leader's open replication pipelines by scanning its log output.
type pipelineCount struct{ atomic.Int64 }

func (p *pipelineCount) Write(line []byte) (int, error) {
	switch {
	case bytes.Contains(line, []byte("pipelining replication")):
		p.Add(1)
	case bytes.Contains(line, []byte("aborting pipeline replication")):
		p.Add(-1)
	}
	return len(line), nil
}

// noticingCluster is a cluster whose leader, node "a", sends a commit notice for every forwarded send. A
// commit notice is an empty AppendEntries request that tells a follower to commit an entry as soon as it
// has stored it, because the leader and that follower form a quorum. The follower can thus commit before
// the leader does. The timeouts for disk writes and for peers are so long that they do not expire during a
// test.
type noticingCluster struct {
	*testCluster
	disks map[string]*gatedFS
	logs  map[string]*refusingLog
}

func newNoticingCluster(t *testing.T) *noticingCluster {
	c, pipelines := &noticingCluster{disks: make(map[string]*gatedFS), logs: make(map[string]*refusingLog)}, new(pipelineCount)
	c.testCluster = newCluster(t, 3, func(name string, cfg *Config) {
		c.disks[name], c.logs[name] = newGatedFS(cfg.tuning.Files), new(refusingLog)
		cfg.tuning.Files = c.disks[name]
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
			c.logs[name].LogStore = s
			return c.logs[name]
		}
		cfg.tuning.StoreSlow, cfg.tuning.StoreDead = testTimeout, 2*testTimeout
		cfg.tuning.rpcTimeout, cfg.tuning.confirmTimeout, cfg.tuning.peerTimeout = testTimeout, testTimeout, testTimeout
		if name == "a" {
			cfg.Logger = slog.New(slog.NewTextHandler(pipelines, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}
	})
	lead(t, c.testCluster, "a")
	makeQueue(t, c.nodes["a"], "q")
	await.Until(t, "both followers have a pipeline", func() bool { return pipelines.Load() == 2 })
	c.settled()
	c.overlapAt(t, c.nodes["a"])
	return c
}

// sendAtB starts a keyed send at node b. It returns the index of the send's entry once the leader has
// written it.
func (c *noticingCluster) sendAtB() (index uint64, outcome chan fsm.Outcome) {
	log, outcome := c.nodes["a"].raft.Instance(), make(chan fsm.Outcome, 1)
	index = log.LastIndex() + 1
	go func() {
		cmd := keyed("q", "k", "x")
		r, err := c.nodes["b"].Do(within(c.t), &cmd)
		outcome <- fsm.Outcome{Result: r, Err: err}
	}()
	await.Until(c.t, "the leader has the entry", func() bool { return log.LastIndex() >= index })
	return index, outcome
}

// answerAheadOfTheLeader makes follower "b" report a send to its caller as successful while the leader
// cannot commit that send yet. The responses of "b" do not reach the leader, and the fsync of node "c"
// hangs until release is called.
func (c *noticingCluster) answerAheadOfTheLeader() (sent fsm.Result, release func()) {
	<-c.disks["b"].gate
	<-c.disks["c"].gate
	index, outcome := c.sendAtB()
	c.net.Cut("b", "a")
	c.disks["b"].gate <- nil
	o := <-outcome
	if applied := c.nodes["a"].replica.AppliedIndex(); o.Err != nil || o.Result.Code != fsm.CodeOK || applied >= index {
		c.t.Errorf("b answered %+v, and a has applied %d of %d", o, applied, index)
	}
	return o.Result, func() { c.disks["c"].gate <- nil }
}

func TestTheLeaderKnowsWhatAFollowerHasAnswered(t *testing.T) {
	t.Parallel()
	do := func(cmd fsm.Command, want fsm.Code) func(*testing.T, *Node, fsm.Result) {
		return func(t *testing.T, a *Node, sent fsm.Result) {
			if r, err := a.attempt(within(t), &cmd); err != nil || r.Code != want || r.ID != sent.ID {
				t.Errorf("got %+v, %v, want code %d for message %v", r, err, want, sent.ID)
			}
		}
	}
	for name, check := range map[string]func(t *testing.T, a *Node, sent fsm.Result){
		"a retry is a duplicate":      do(keyed("q", "k", "x"), fsm.CodeDuplicate),
		"a receive finds the message": do(fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}, fsm.CodeOK),
		"a read counts the message": func(t *testing.T, a *Node, _ fsm.Result) {
			var got fsm.QueryResult
			err := a.readOnce(within(t), &fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{"q"}, Limit: 1}, &got)
			if err != nil || len(got.Queues) != 1 || got.Queues[0].Stats.Total != 1 {
				t.Errorf("got %+v, %v", got.Queues, err)
			}
		},
	} {
		runVirtual(t, name, func(t *testing.T) {
			c := newNoticingCluster(t)
			a := c.nodes["a"]
			sent, release := c.answerAheadOfTheLeader()
			var checked atomic.Bool
			go func() {
				defer checked.Store(true)
				check(t, a, sent)
			}()
			await.Until(t, "the request waits or has ended", func() bool {
				l := a.batcher.Load()
				return l.Entries+l.Queued > 1 || a.noticed.Awaited() || checked.Load()
			})
			release()
			await.Until(t, "the request has ended", checked.Load)
			c.net.Heal()
		})
	}
}

func TestAFollowersAnswerSurvivesTheLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newNoticingCluster(t)
		c.net.Cut("a", "c") // Only b gets the entry.
		sent, release := c.answerAheadOfTheLeader()
		c.net.Isolate("a", "b", "c")
		release()
		if r := retryUntilKnown(t, c.leader("a"), keyed("q", "k", "x")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
			t.Errorf("the next leader answers %+v to a retry of message %v", r, sent.ID)
		}
		c.net.Heal()
		c.settled()
	})
}

func TestAFollowerAnswersOnlyAfterTheLeadersFsync(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newNoticingCluster(t)
		<-c.disks["a"].gate
		index, outcome := c.sendAtB()
		await.Until(t, "a majority has the entry", func() bool { return c.nodes["a"].raft.CommitIndex() >= index })
		if got := c.nodes["a"].lastNoticed(); got >= index || len(outcome) > 0 {
			t.Errorf("entry %d of %d was noticed, and %d sends were answered", got, index, len(outcome))
		}
		c.disks["a"].gate <- nil
		if o := <-outcome; o.Err != nil {
			t.Error(o.Err)
		}
	})
}

func TestFollowersWithFullDisksHoldUpNoRead(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newNoticingCluster(t)
		c.logs["b"].full.Store(true)
		c.logs["c"].full.Store(true)
		index, outcome := c.sendAtB()
		await.Until(t, "both followers have rejected the entry twice", func() bool {
			return c.logs["b"].refused.Load() > 1 && c.logs["c"].refused.Load() > 1
		})
		if got := c.nodes["a"].lastNoticed(); got >= index {
			t.Errorf("reads wait for entry %d, which nobody could store", got)
		} else if s := stats(t, c.nodes["a"], "q"); s.Total != 0 {
			t.Errorf("%d messages", s.Total)
		}
		c.logs["b"].full.Store(false)
		if o := <-outcome; o.Err != nil && !errors.Is(o.Err, fsm.ErrUnknown) {
			t.Error(o.Err)
		}
	})
}

// Before a read, the leader waits until it has applied every entry that a follower may have applied.
// Here the last such entry is a configuration change, which the state machine never sees. The read
// must not wait for it forever.
func TestAMembershipChangeHoldsUpNoRead(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newNoticingCluster(t)
		a, b := c.nodes["a"], c.nodes["b"]
		change := a.raft.Instance().AddVoter(raft.ServerID(b.self), raft.ServerAddress(b.self), 0, 0)
		if err := change.Error(); err != nil {
			t.Fatal(err)
		}
		for _, follower := range []string{"b", "c"} {
			await.Until(t, follower+" has committed the configuration", func() bool { return c.nodes[follower].raft.CommitIndex() >= change.Index() })
			c.logs[follower].full.Store(true)
		}
		// Node "b" will reject the next entry, because its disk is full. Delay that until the leader has sent its
		// commit notice, which tells "b" that the entry is committed as soon as "b" has stored it.
		reject := c.logs["b"].pause.hold(t)
		index, outcome := c.sendAtB()
		await.Until(t, "the entry is noticed", func() bool { return a.lastNoticed() >= index && c.logs["c"].refused.Load() > 1 })
		reject()
		await.Until(t, "the notice is retracted", func() bool { return a.lastNoticed() < index })
		if got := a.noticed.Pending(); got != 0 {
			t.Errorf("reads wait for entry %d, and the configuration is entry %d", got, change.Index())
		} else if s := stats(t, a, "q"); s.Total != 0 {
			t.Errorf("%d messages", s.Total)
		}
		c.logs["b"].full.Store(false)
		<-outcome
	})
}

// A commit notice tells a follower early that an entry is committed. The leader sends one only after it
// has fsynced the entry. Here that fsync fails while the replication pipelines to both followers are
// waiting to send their notices.
func TestALeaderStopsWhoseFsyncFailsBeforeANotice(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newNoticingCluster(t)
		a := c.nodes["a"]
		<-c.disks["a"].gate
		index, outcome := c.sendAtB()
		await.Until(t, "both followers have the entry", func() bool {
			return c.nodes["b"].raft.Instance().LastIndex() >= index && c.nodes["c"].raft.Instance().LastIndex() >= index
		})
		c.disks["a"].gate <- syscall.EIO
		mustFailWith(t, a, "log", "rejects writes")
		c.stop("a")
		if o := <-outcome; !errors.Is(o.Err, fsm.ErrUnknown) {
			t.Errorf("answered %+v", o)
		}
	})
}
