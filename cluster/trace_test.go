package cluster

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestFollowerBeforeReplayKeepsTraces sends a message with a trace context through a follower that has
// just restarted. The follower has not yet replayed the entry that upgraded the cluster to a log version
// with trace contexts, but it must not drop the context.
func TestFollowerBeforeReplayKeepsTraces(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var applying applyGate
		c := newCluster(t, 3, applying.at("b"))
		lead(t, c, "a")
		leader := c.nodes["a"]
		makeQueue(t, leader, "q")
		c.stop("b")
		applying.hold(t)
		follower := c.start("b")
		await.Until(t, "the leader has reported the adoption", func() bool {
			status, _ := follower.mesh.View(leader.self)
			return status.Adopted == fsm.LastVersion
		})
		if v := follower.Rules(); v != 0 {
			t.Fatalf("the follower has already replayed the adoption of version %d", v)
		}
		send := keyed("q", "k", "x")
		send.Trace = fsm.ParseTraceContext("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
		mustDo(t, follower, send)
		if got := mustDo(t, leader, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); got.Trace != send.Trace {
			t.Errorf("the message has the trace context %v, want %v", got.Trace, send.Trace)
		}
	})
}
