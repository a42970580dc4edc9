package cluster

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// The test sends more large payloads than would normally make a snapshot due, and then removes
// them.
func TestLargePayloadsInMemoryPostponeASnapshot(t *testing.T) {
	t.Parallel()
	const sent = minRewriteBytes + 8<<20
	c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes, cfg.tuning.Segment = 1<<40, 32<<20 })
	n := c.nodes["a"]
	makeQueue(t, n, "q")
	payload := strings.Repeat("x", 1<<20)
	for range sent >> 20 {
		mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: payload})
	}
	if g := n.snapshots.measure(); g.bytes > sent/10 || !g.any {
		t.Errorf("with all payloads in memory, a snapshot is expected to free %d of %d bytes", g.bytes, sent)
	}
	mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	if g := n.snapshots.measure(); g.bytes < sent {
		t.Errorf("with all payloads gone, a snapshot is expected to free %d of %d bytes", g.bytes, sent)
	}
	if got := (payloadMark{inMemory: sent}).rewrittenSince(payloadMark{}); got != 0 {
		t.Errorf("%d bytes of small payloads postpone a snapshot, which would slow down a restart", got)
	}
}
