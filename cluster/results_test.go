package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// finishJobs runs the jobs of the queue q with the numbers from+1 to to. Each has an empty payload and a large result.
func finishJobs(t *testing.T, n *Node, from, to int) {
	t.Helper()
	mustDo(t, n, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldResultRetention, To: fsm.Settings{ResultRetentionSeconds: 86_400}}})
	for i := from; i < to; i++ {
		mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q"})
		got := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		lease := fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}
		if r := mustDo(t, n, fsm.Command{Op: fsm.OpAck, Token: lease, HasResult: true, Payload: payloadOf(i)}); r.Code != fsm.CodeOK {
			t.Fatalf("an ack is answered with code %d", r.Code)
		}
	}
}

func jobRef(i int) fsm.Ref { return fsm.Ref{ID: fsm.MessageID{Queue: 1, Message: uint64(i + 1)}} }

func statusAt(t *testing.T, n *Node, i int) (fsm.Status, error) {
	t.Helper()
	if err := n.CatchUp(within(t)); err != nil {
		t.Fatal(err)
	}
	statuses, leave := n.Watch(fsm.DefaultSpool, []fsm.Ref{jobRef(i)}, func() {})
	leave()
	err := n.LoadOutput(&statuses[0])
	return statuses[0], err
}

func wantResults(t *testing.T, n *Node, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		if s, err := statusAt(t, n, i); err != nil || s.Stage != fsm.StageSucceeded || s.Output != payloadOf(i) {
			t.Fatalf("at %s, job %d has the stage %d and the result %.20q: %v", name(n), i, s.Stage, s.Output, err)
		}
	}
}

func TestResultsMoveToDiskAndSurviveLikePayloads(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const count = 400
		c := newCluster(t, 3, smallMemory)
		makeQueue(t, c.leader(), "q")
		finishJobs(t, c.leader(), 0, count/2)
		c.settled()
		away := name(c.followers()[0])
		c.stop(away)
		finishJobs(t, c.leader(), count/2, count)
		onDisk(t, c, count/2)
		cutAllLogs(t, c)
		flipPayload(t, c.leader(), 0)
		flipPayload(t, c.followers()[0], 1)
		wantResults(t, c.leader(), 0, 1)

		c.start(away)
		c.settled()
		for _, n := range c.nodes {
			suspectAll(n)
			awaitComplete(t, n)
			wantResults(t, n, 0, count)
		}
		_, restored := backedUp(t, c.nodes[away], nil)
		for i := range count {
			if s := restored.Status(fsm.DefaultSpool, jobRef(i)); s.Output != payloadOf(i) {
				t.Fatalf("the backup has the result %.20q for job %d", s.Output, i)
			}
		}
	})
}

func TestALostResultIsReportedAndNeverLooksEmpty(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const count = 300
		c := newCluster(t, 1, smallMemory)
		n := c.leader()
		makeQueue(t, n, "q")
		finishJobs(t, n, 0, count)
		onDisk(t, c, count/2)
		cutAllLogs(t, c)
		flipPayload(t, n, 0)
		if s, err := statusAt(t, n, 0); err == nil {
			t.Errorf("the damaged result is read as %.20q", s.Output)
		}
		suspectAll(n)
		await.Until(t, "the status names the queue", func() bool {
			return strings.Contains(fmt.Sprint(n.repair.Warnings()), "a result or progress report in default/q")
		})

		c.stop("a")
		r, recovered := examined(t, filepath.Join(c.dir, "a")), filepath.Join(c.dir, "recovered")
		defer r.Close()
		if _, err := r.Recover(recovered); err != nil || len(r.Damaged) != 1 {
			t.Fatalf("a recovery discards %v: %v", r.Damaged, err)
		}
		c.startOn("a", recovered)
		if s, err := statusAt(t, c.leader(), 0); err != nil || s.Stage != fsm.StageGone {
			t.Errorf("after the recovery, the job has the stage %d: %v", s.Stage, err)
		}
		wantResults(t, c.leader(), 1, count)
	})
}

func TestAFullNodeTakesResultsUntilItsMemoryIsCritical(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 1000})
		n := newCluster(t, 1, func(name string, cfg *Config) { cfg.Memory = u.memory[name] }).leader()
		makeQueue(t, n, "q")
		finishJobs(t, n, 0, 0)
		var acks []fsm.Command
		for _, result := range []string{payloadOf(0), payloadOf(1), "small", ""} {
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "payload"})
			got := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
			lease := fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}
			acks = append(acks, fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: lease, HasResult: result != "", Payload: result})
		}
		u.set("a", 701)
		await.Until(t, "the cluster is full", func() bool { return n.capacity.Full() != nil })
		if r := mustDo(t, n, acks[0]); r.Code != fsm.CodeOK {
			t.Errorf("a full node answers a result with %+v", r)
		}

		u.set("a", 900)
		n.capacity.Update()
		for i, o := range n.DoAll(within(t), acks[1:]) {
			if isLarge := i == 0; o.Err != nil || (o.Result.FullNode() != nil) != isLarge {
				t.Errorf("a critical node answers ack %d with %+v", i, o)
			}
		}
		if s, _ := statusAt(t, n, 1); s.Stage != fsm.StageRunning {
			t.Errorf("the message whose result was refused has the stage %d", s.Stage)
		}
		u.set("a", 600)
		taken(t, n, acks[1])
		wantResults(t, n, 0, 2)
	})
}

func TestKeptResultsCountInTheMetricOfAQuota(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).leader()
		makeQueue(t, n, "q")
		mustDo(t, n, fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 4, MaxDataBytes: uint64(8 * len(payloadOf(0)))}})
		finishJobs(t, n, 0, 2)
		got := gathered(t, n)
		if messages, bytes := got["spool_used_ratio messages default"], got["spool_used_ratio data_bytes default"]; messages != 0.5 || bytes != 0.25 {
			t.Errorf("the spool has used %v of its messages and %v of its bytes", messages, bytes)
		}
	})
}
