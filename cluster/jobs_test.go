package cluster

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func jobOf(t *testing.T, n *Node, queue, id string) fsm.Job {
	t.Helper()
	a, err := n.Read(within(t), fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: queue, Name: id})
	if err != nil || len(a.Jobs) != 1 {
		t.Fatalf("job %s: %+v, %v", id, a, err)
	}
	return a.Jobs[0]
}

// The leader is partitioned in the middle of a job that moves messages between queues, and the next leader
// continues the job. Each message ends up in one of the queues, and messages sent in the meantime stay
// where they are.
func TestAJobOutlivesItsLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const messages = 60 * pieceMessages
		c := newCluster(t, 3, nil)
		first := c.leader()
		makeQueue(t, first, "from")
		makeQueue(t, first, "to")
		sends := make([]fsm.Command, messages)
		for i := range sends {
			sends[i] = fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "from", Payload: "x"}
		}
		for sent := 0; sent < messages; sent += pieceMessages {
			for _, o := range first.DoAll(within(t), sends[sent:sent+pieceMessages]) {
				if o.Err != nil {
					t.Fatal(o.Err)
				}
			}
		}
		move := fsm.Command{Op: fsm.OpOpenJob, Queue: "from", Name: "j", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, To: "to"}}
		if r := mustDo(t, first, move); r.Code != fsm.CodeOK {
			t.Fatalf("opened: %+v", r)
		}
		mustDo(t, first, keyed("from", "later", ""))
		await.Until(t, "the first piece is done", func() bool { return jobOf(t, first, "from", "j").Done > 0 })
		c.net.Isolate(name(first), c.otherNames(name(first))...)
		next := c.leader(name(first))
		if j := jobOf(t, next, "from", "j"); j.Status != fsm.JobRunning {
			t.Logf("the job was over before its leader was lost: %+v", j)
		}
		if r := mustDo(t, next, move); r.Code != fsm.CodeDuplicate {
			t.Errorf("opened again: %+v", r)
		}
		await.Until(t, "the job is done", func() bool { return jobOf(t, next, "from", "j").Status == fsm.JobDone })
		if j := jobOf(t, next, "from", "j"); j.Done != messages {
			t.Errorf("%d messages were moved, want %d", j.Done, messages)
		}
		if from, to := stats(t, next, "from"), stats(t, next, "to"); from.Total != 1 || to.Total != messages || to.Totals.Added != messages {
			t.Errorf("%d messages stayed, and %d are in the other queue", from.Total, to.Total)
		}
		c.net.Heal()
		c.settled()
	})
}
