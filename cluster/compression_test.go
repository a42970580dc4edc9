package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// compressibleOf returns a JSON payload that shrinks to about a tenth.
func compressibleOf(i int, color string) string {
	return fmt.Sprintf(`{"id":%q,"text":%q,"color":%q}`, filler.Pad(key(i), 1000), strings.Repeat("a lamp ", 2000), color)
}

// sendInEveryWay stores compressible payloads in the queue q, and appends them to sent.
func sendInEveryWay(t *testing.T, n, other *Node, sent []string) []string {
	t.Helper()
	next := func() string {
		sent = append(sent, compressibleOf(len(sent), "red"))
		return sent[len(sent)-1]
	}
	sends := func() (cmds []fsm.Command) {
		for range 20 {
			cmds = append(cmds, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: next()})
		}
		return cmds
	}
	mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: next()})
	mustDo(t, n, fsm.Command{Op: fsm.OpSend, Topic: "t", Payload: next()})
	mustDo(t, n, fsm.Command{Op: fsm.OpSend, Topic: "t", Payload: compressibleOf(0, "blue")})

	mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "inbox"})
	d := mustDo(t, n, fsm.Command{Op: fsm.OpReceiveMany, Queue: "inbox", Count: 1}).Deliveries[0]
	lease := fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
	forward := fsm.Command{Op: fsm.OpAckAndSend, Queue: "q", Token: lease, Repeatable: true, Payload: next()}
	first, again := mustDo(t, n, forward), mustDo(t, other, forward)
	if first.Code != fsm.CodeOK || again.Code != fsm.CodeDuplicate || again.ID != first.ID {
		t.Fatalf("an ack-and-send is answered %+v, and its repeat %+v", first, again)
	}

	doAll(t, n, sends()...)
	doAll(t, n, fsm.SendInOrder(sends()))
	return sent
}

func TestCompressedPayloadsComeBackExactly(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		leader, follower := c.leader(), c.followers()[0]
		makeQueue(t, leader, "inbox")
		subscribeQueues(t, leader, 1)
		onlyRed := &fsm.Subscription{Filter: `{"color":["red"]}`, FilterOnPayload: true}
		mustDo(t, leader, fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: "q", Subscription: onlyRed})
		c.settled()
		sent := sendInEveryWay(t, leader, follower, nil)
		sent = sendInEveryWay(t, follower, leader, sent)
		c.settled()

		damageAndRepair := func(nodes []*Node) {
			for _, n := range nodes {
				if flipPayload(t, n, 9); unreadable(n) != 1 {
					t.Fatalf("%s does not have one damaged payload", name(n))
				}
			}
			for _, n := range nodes {
				suspectAll(n)
				awaitComplete(t, n)
			}
		}
		damageAndRepair(c.others()) // Only the logs have a good copy.
		cutAllLogs(t, c)
		sent = sendInEveryWay(t, follower, leader, sent)
		for _, name := range c.names {
			c.stop(name)
			c.start(name)
		}
		c.leader()
		c.settled()
		damageAndRepair(c.followers()[:1]) // Only its peers have one.

		sentBytes := uint64(len(strings.Join(sent, "")))
		if s := stats(t, c.leader(), "q"); s.DataBytes != sentBytes {
			t.Errorf("the stats count %d bytes, but %d were sent", s.DataBytes, sentBytes)
		}
		for _, n := range c.nodes {
			if s := n.replica.Shared().PayloadSizes(); s.InMemory+s.Placed > sentBytes/7 {
				t.Errorf("%s stores %+v for %d bytes", name(n), s, sentBytes)
			}
		}
		for i, want := range sent {
			n := c.nodes[c.names[i%len(c.names)]]
			if got := receiveNext(t, n).Payload; got != want {
				t.Fatalf("message %d has the payload %.30q of %d bytes at %s", i, got, len(got), name(n))
			}
		}
	})
}
