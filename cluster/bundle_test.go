package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/fsm"
)

// A batch of sends or acks becomes a single command in the log, whichever node receives it. Callers still
// get a result for each item, and the metrics still count each item.
func TestABatchIsOneCommandInTheLog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		makeQueue(t, leader, "q")
		c.settled()
		seen := leader.replica.AppliedIndex()
		newOps := func() (ops []fsm.Op) { // This skips entries without commands, which the leader may add at any time.
			for ; seen < leader.replica.AppliedIndex(); seen++ {
				b, err := fsm.DecodeBatch(leader.store.Cache.Held(seen + 1).Data)
				if err != nil {
					t.Fatal(err)
				}
				for _, command := range b.Commands {
					ops = append(ops, command.Op)
				}
			}
			return ops
		}
		for _, n := range c.others() {
			payload := func(i int) string { return fmt.Sprint(name(n), i, strings.Repeat(".", 200)) }
			var sends, acks []fsm.Command
			for i := range 200 {
				sends = append(sends, keyed("q", name(n)+key(i%100), payload(i)))
			}
			outs := n.DoAll(within(t), sends)
			for i, o := range outs {
				if want := []fsm.Code{fsm.CodeOK, fsm.CodeDuplicate}[i/100]; o.Err != nil || o.Result.Code != want || o.Result.ID != outs[i%100].Result.ID {
					t.Fatalf("send %d through %s: %+v", i, name(n), o)
				}
			}
			c.settled()
			if ops := newOps(); !slices.Equal(ops, []fsm.Op{fsm.OpSendMany}) {
				t.Errorf("the sends through %s are logged as %v", name(n), ops)
			}
			got := mustDo(t, n, fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 200, MaxBytes: 1 << 20}).Deliveries
			for i, d := range got {
				if d.Payload != payload(i) || d.ID != outs[i].Result.ID {
					t.Fatalf("delivery %d through %s: %+v", i, name(n), d)
				}
				acks = append(acks, fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}})
			}
			for i, o := range n.DoAll(within(t), append(acks, acks[0])) {
				if want := []fsm.Code{fsm.CodeOK, fsm.CodeStaleToken}[i/100]; o.Err != nil || o.Result.Code != want || o.Result.ID != (fsm.MessageID{}) {
					t.Fatalf("ack %d of %d through %s: %+v", i, len(acks), name(n), o)
				}
			}
			c.settled()
			if ops := newOps(); !slices.Equal(ops, []fsm.Op{fsm.OpReceiveMany, fsm.OpAckMany}) {
				t.Errorf("the receive and the acks through %s are logged as %v", name(n), ops)
			}
		}
		if hits := testutil.ToFloat64(leader.metrics.dedupHits.WithLabelValues(fsm.DefaultSpool)); hits != 300 {
			t.Errorf("the leader counted %v duplicates, want 300", hits)
		}
	})
}
