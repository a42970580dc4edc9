package backlog

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// BenchmarkLoad measures receiving a hundred 256-byte messages whose payloads are on disk.
func BenchmarkLoad(b *testing.B) {
	m := fsm.New()
	do := func(cs ...fsm.Command) []fsm.Result {
		return m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: cs})
	}
	do(fsm.Command{Op: fsm.OpInit, ClusterID: "c"}, fsm.Command{Op: fsm.OpCreateQueue, Spool: "default", Queue: "q"})
	for range b.N {
		cs := make([]fsm.Command, 100)
		for i := range cs {
			cs[i] = fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "q", Payload: strings.Repeat("x", 256)}
		}
		do(cs...)
	}
	s := newStore(b.TempDir(), 1)
	if err := s.Relieve(m); err != nil {
		b.Fatal(err)
	}
	b.ResetTimer()
	for range b.N {
		r := do(fsm.Command{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: 100, MaxBytes: 8 << 20})[0]
		if err := r.Load(); err != nil || len(r.Deliveries) != 100 {
			b.Fatal(err, len(r.Deliveries))
		}
	}
}
