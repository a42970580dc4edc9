package cluster

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// subscribeQueues subscribes the queue q and some others to the topic t.
func subscribeQueues(t *testing.T, n *Node, others int) {
	t.Helper()
	mustDo(t, n, fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"})
	for i := range others + 1 {
		queue := strings.TrimSuffix(fmt.Sprint("q-", i), "-0")
		makeQueue(t, n, queue)
		mustDo(t, n, fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: queue, Subscription: &fsm.Subscription{}})
	}
}

func publishBacklog(t *testing.T, n *Node, from, to int) {
	t.Helper()
	var cmds []fsm.Command
	for i := from; i < to; i++ {
		cmds = append(cmds, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "t", Payload: payloadOf(i)})
	}
	for _, o := range n.DoAll(within(t), cmds) {
		if o.Err != nil || o.Result.Code != fsm.CodeOK {
			t.Fatalf("a publish is answered %+v", o)
		}
	}
}

// A follower has the last copies of shared payloads, in its files, its snapshot and its log, when it
// installs a snapshot. Each node ends up with each payload once.
func TestASharedPayloadIsStoredOnceAndSurvives(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const count = 900
		c := newCluster(t, 3, smallMemory)
		subscribeQueues(t, c.leader(), 3)
		publishBacklog(t, c.leader(), 0, count/3)
		cutAllLogs(t, c)
		publishBacklog(t, c.leader(), count/3, 2*count/3)
		c.settled()
		away := name(c.followers()[0])
		c.stop(away)
		publishBacklog(t, c.leader(), 2*count/3, count)
		moveAll(t, c.leader(), "q-1", "parked")
		mustDo(t, c.leader(), fsm.Command{Op: fsm.OpDeleteTopic, Topic: "t"})
		onDisk(t, c, 2*count/3)
		cutAllLogs(t, c)
		for _, n := range c.nodes {
			for _, i := range []int{0, count/3 - 1, count / 2} {
				flipPayload(t, n, i)
			}
		}
		c.start(away)
		c.settled()
		for _, n := range c.nodes {
			suspectAll(n)
			awaitComplete(t, n)
			if s := n.replica.Shared().PayloadSizes(); s.InMemory+s.Placed > uint64(count*len(payloadOf(0))*11/10) {
				t.Errorf("the payloads of %s have the sizes %+v", name(n), s)
			}
		}
		if data, _ := backedUp(t, c.nodes[away], nil); bytes.Count(data, []byte(payloadOf(0))) != 1 {
			t.Error("a backup does not have the first payload once")
		}
		drain(t, c, 0, count)
	})
}

func TestALostSharedPayloadIsReportedForEveryQueue(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, smallMemory)
		n := c.leader()
		subscribeQueues(t, n, 1)
		publishBacklog(t, n, 0, lastCopyMessages)
		onDisk(t, c, lastCopyMessages/2)
		cutAllLogs(t, c)
		flipPayload(t, n, 0)
		suspectAll(n)
		await.Until(t, "the status names the publish", func() bool {
			return strings.Contains(fmt.Sprint(n.repair.Warnings()), "message 1-1 of the topic default/t")
		})
		c.stop("a")
		r, recovered := examined(t, filepath.Join(c.dir, "a")), filepath.Join(c.dir, "recovered")
		defer r.Close()
		if _, err := r.Recover(recovered); err != nil || len(r.Damaged) != 2 || r.Damaged[1].Queue != "q-1" {
			t.Fatalf("a recovery discards %v: %v", r.Damaged, err)
		}
		c.startOn("a", recovered)
		drain(t, c, 1, lastCopyMessages)
	})
}

func TestAnIdleNodeFreesThePayloadsOfDeletedSubscribers(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, smallMemory).leader()
		subscribeQueues(t, n, 1)
		for i := range 10 {
			publishBacklog(t, n, 1000*i, 1000*(i+1))
		}
		for _, queue := range []string{"q", "q-1"} {
			mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: queue})
		}
		await.Until(t, "no payload is left", func() bool { return n.replica.Shared().PayloadSizes() == fsm.PayloadSizes{} })
	})
}

// The log has one command for all copies of a publish, but the disk must have room for a snapshot of each.
func TestTheExpectedSnapshotCoversAFanOut(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.leader()
		subscribeQueues(t, n, 50)
		publishBacklog(t, n, 0, 100)
		n.snapshots.Measure()
		expected := int(n.disk.NextSnapshotBytes())
		if data, _ := backedUp(t, n, nil); expected < len(data) || expected > 3*len(data) {
			t.Errorf("a snapshot has %d bytes, but %d are expected", len(data), expected)
		}
	})
}
