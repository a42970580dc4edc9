package cluster

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// TestManyQueues has those reported that need a look, wherever their names stand.
func TestManyQueues(t *testing.T) {
	t.Parallel()
	var queues []*queueSample
	for i := range 100 {
		queues = append(queues, &queueSample{number: uint64(i), name: fmt.Sprint(i)})
	}
	queues[97].stats = fsm.Stats{Total: 1, Failed: 1, OldestMs: 9}
	queues[98].stats = fsm.Stats{Total: 5, OldestMs: 9}
	queues[99].stats = fsm.Stats{Total: 1, OldestMs: 1}
	got := make(map[string]bool)
	for _, q := range mostTelling(queues, 6) {
		got[q.name] = true
	}
	if len(got) != 6 || !got["97"] || !got["98"] || !got["99"] {
		t.Errorf("reported are %v", got)
	}
	if got := mostTelling(queues, 100); len(got) != 100 {
		t.Errorf("of 100 queues %d are reported", len(got))
	}
}

// TestTenThousandQueues: a failed message in the last of them is told, and so is a spool
// that comes behind them all.
func TestTenThousandQueues(t *testing.T) {
	t.Parallel()
	n := newCluster(t, 1, nil).nodes["a"]
	for thousand := range 10 {
		creates := make([]fsm.Command, 1000)
		for i := range creates {
			creates[i] = fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: fmt.Sprintf("q%d%03d", thousand, i)}
		}
		for _, o := range n.DoAll(within(t), creates) {
			if o.Err != nil || o.Result.Code != fsm.CodeOK {
				t.Fatalf("%+v", o)
			}
		}
	}
	mustDo(t, n, fsm.Command{Op: fsm.OpCreateSpool, Spool: "zoo"})
	mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q9999"})
	r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q9999"})
	mustDo(t, n, fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
	got := gathered(t, n)
	for id, want := range map[string]float64{
		"queues_omitted": 9000, "queue_messages q9999 default failed": 1, "spool_messages default failed": 1, "spool_messages zoo failed": 0,
	} {
		if v, ok := got[id]; !ok || v != want {
			t.Errorf("%s is %v (reported: %v), want %v", id, v, ok, want)
		}
	}
}
