package admission

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// leader holds the parts that a command passes through on a single node. The node has a queue named q.
type leader struct {
	*parttest.Node
	t          *testing.T
	dispatcher *propose.Dispatcher
	batcher    *propose.Batcher
	waits      *waits.List
	fill       func() // makes the node report low disk space
	rounds     *int   // how often the dispatcher has passed commands to the admission controller
}

func newLeader(t *testing.T) *leader {
	var batcher *propose.Batcher
	n := parttest.New(t, func(l *raft.Log, a *replica.Applied) { batcher.OnApplied(l.Data, a) })
	noticed := propose.NewNoticed(func() uint64 { return 0 }, 0)
	batcher = propose.NewBatcher(propose.BatcherConfig{
		Noticed: noticed, Raft: n.Raft.Instance, CommitIndex: n.Raft.CommitIndex, NowMs: n.Replica.NowMs, Observe: func(int, time.Duration) {},
		RoundTrip: func() time.Duration { return 0 },
		CheckDisk: func() error { return nil }, CheckClock: func() error { return nil }, CheckVersion: func(*fsm.Command) error { return nil },
	})
	n.StartRaft(t)
	batcher.Start()
	t.Cleanup(batcher.Close)
	await.Until(t, "the node is elected", n.Raft.IsLeader)
	window := fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 3600}}
	if _, err := batcher.Apply([]fsm.Command{
		{Op: fsm.OpInit, ClusterID: n.Identity.ClusterID()}, fsm.AdoptRules(fsm.LastVersion, true),
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: window},
	}...); err != nil {
		t.Fatal(err)
	}
	n.Raft.BeginLeadership(new(raftview.Leadership))
	batcher.SetOpen(true)

	free := uint64(1 << 40)
	disk := capacity.NewDisk(capacity.DiskConfig{
		Written: func() int64 { return 0 },
		LogPath: t.TempDir(), Log: n.Log, Borrowed: func() int64 { return 0 },
		Space: func(string) (uint64, uint64, error) { return free, 1 << 40, nil },
	})
	monitor := capacity.NewMonitor(capacity.Config{Disk: disk, Replica: n.Replica, Raft: n.Raft, Mesh: n.Mesh, Log: n.Log})
	controller := New(Config{
		Versions:  versions.New(versions.Config{Raft: n.Raft, Identity: n.Identity, Mesh: n.Mesh, Applied: n.Replica.Rules}),
		Confirmer: propose.NewConfirmer(propose.ConfirmerConfig{Leadership: n.Raft.Leadership, Voters: n.Raft.PeerVoters, Noticed: noticed}),
		Capacity:  monitor, Replica: n.Replica, Batcher: batcher, Waits: waits.New(n.Replica.Receivable, time.Second),
	})
	rounds := new(int)
	dispatcher := propose.NewDispatcher(propose.DispatcherConfig{
		Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: -1, Explain: func(err error) error { return err },
		Offer: func(_ context.Context, items []*propose.Item) {
			*rounds++
			controller.Accept(items...)
		},
		CopyBytes: controller.CopyBytes,
	})
	return &leader{n, t, dispatcher, batcher, controller.cfg.Waits, func() {
		free = 1 << 20
		disk.Check()
		monitor.Update()
	}, rounds}
}

// do returns a command's outcome, and whether the command entered the log.
func (l *leader) do(c fsm.Command) (out *fsm.Outcome, logged bool) {
	before := l.Replica.AppliedIndex()
	out = l.dispatcher.Do(l.t.Context(), &c, nil)
	return out, l.Replica.AppliedIndex() > before
}

func send(key string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Keyed: true, Key: fsm.FingerprintOf(key)}
}

var receive = fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}

func TestAFullClusterRejectsOnlyWhatWouldGrowIt(t *testing.T) {
	l := newLeader(t)
	l.do(send("stored"))
	l.fill()
	if out, logged := l.do(send("new")); out.Result.FullNode() == nil || logged {
		t.Errorf("a new send got %+v, and entered the log: %v", out, logged)
	}
	if out, _ := l.do(send("stored")); out.Result.Code != fsm.CodeDuplicate {
		t.Errorf("the retry of a stored send got %+v", out)
	}
	if out, _ := l.do(fsm.SendInOrder([]fsm.Command{send("stored"), send("new")})); out.Result.FullNode() == nil || len(out.Result.Sent) != 1 {
		t.Errorf("an ordered send that begins with a stored message got %+v", out)
	}
	if outs := l.dispatcher.DoAll(t.Context(), []fsm.Command{send("new"), send("stored")}); outs[0].Result.FullNode() == nil || outs[1].Result.Code != fsm.CodeDuplicate {
		t.Errorf("a batch of a new and a stored send got %+v", outs)
	}
	if out, _ := l.do(receive); out.Err != nil || out.Result.Code != fsm.CodeOK {
		t.Errorf("a receive got %+v", out)
	}
}

func TestADeposedLeaderDoesNotTrustItsState(t *testing.T) {
	l := newLeader(t)
	if out, logged := l.do(receive); out.Result.Code != fsm.CodeEmpty || logged {
		t.Errorf("an empty receive got %+v, and entered the log: %v", out, logged)
	}
	l.fill()
	l.Raft.EndLeadership(l.Raft.Leadership())
	for _, c := range []fsm.Command{receive, send("stored by the next leader")} {
		if out, _ := l.do(c); out.Err != fsm.ErrNoLeader {
			t.Errorf("command %d got %+v", c.Op, out)
		}
	}
}

// The copies that a publish stores in subscribed queues count against the size limit of the leader's
// command queue. The copies of this batch exceed that limit, so the dispatcher must offer the batch for
// admission several times (rounds). When the batch is repeated, its messages are duplicates and make no
// copies, so one round is enough.
func TestOnlyNewPublishesAreChargedForTheirCopies(t *testing.T) {
	l := newLeader(t)
	l.do(fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "t"})
	for i := range 33 {
		queue := fmt.Sprint("q", i)
		l.do(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: queue})
		l.do(fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "t", Queue: queue, Subscription: &fsm.Subscription{}})
	}
	batch := make([]fsm.Command, 4000)
	for i := range batch {
		batch[i] = send(fmt.Sprint(i))
		batch[i].Queue, batch[i].Topic = "", "t"
	}
	for _, want := range []fsm.Code{fsm.CodeOK, fsm.CodeDuplicate} {
		*l.rounds = 0
		for i, out := range l.dispatcher.DoAll(t.Context(), batch) {
			if out.Err != nil || out.Result.Code != want {
				t.Fatalf("publish %d got %+v, want the code %v", i, out, want)
			}
		}
		if (*l.rounds == 1) != (want == fsm.CodeDuplicate) {
			t.Errorf("the publishes that got the code %v took %d rounds", want, *l.rounds)
		}
	}
}
