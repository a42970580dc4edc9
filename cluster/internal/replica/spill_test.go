package replica

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// The test runs no background task to spill payloads from memory to disk, which simulates a disk that
// cannot keep up. Even then, payloads must not fill a node that has the minimum memory budget. A snapshot
// in progress keeps the payloads from its start in memory beside the current ones, so the budget must hold
// twice their peak size.
func TestPayloadsAloneDoNotFillASmallNode(t *testing.T) {
	t.Parallel()
	const limit, payloadBytes = 64 << 20, 256 << 10
	memory := budget.New(limit, func() int64 { return 0 })
	payloads, err := OpenPayloads(t.TempDir(), memory)
	if err != nil {
		t.Fatal(err)
	}
	defer payloads.Close()
	r := New(Config{
		Payloads: payloads, Memory: memory, Log: slog.Default(), ClusterID: func() string { return "c1" }, Clock: time.Now,
		AwaitFsync: func(uint64) {}, Elected: func(uint64) bool { return false }, Fatal: func(err error) { t.Fatal(err) },
		Proposed:  func([]byte) bool { return false },
		OnVersion: func(fsm.Version) {}, OnApplied: func(*fsm.Batch, *Applied) {}, OnResults: func(*raft.Log, *Applied) {},
	})
	r.m = testMachine("c1", 0)
	var peak uint64
	for i := range limit / 2 / payloadBytes {
		send := keyed("q", key(i), strings.Repeat("x", payloadBytes))
		r.Apply(&raft.Log{Index: r.m.AppliedIndex() + 1, Data: fsm.AppendBatch(nil, fsm.Batch{NowMs: 2_000, Commands: []fsm.Command{send}})})
		peak = max(peak, r.m.PayloadSizes().InMemory)
	}
	if sizes := r.m.PayloadSizes(); sizes.InMemory+sizes.Placed < limit/2 {
		t.Fatalf("the payloads have the sizes %+v, want at least %d in all", sizes, limit/2)
	}
	if budget.IsFull(overheadBytes+2*int64(peak), limit, false) {
		t.Errorf("%d MiB of payloads were in memory, which fills the node during a snapshot", peak>>20)
	}
}
