package backlog

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const most = 16 << 20

// stocked returns a state machine that was sent copies of payload until their size in memory exceeded the
// given number of bytes.
func stocked(t *testing.T, most uint64, payload string) *fsm.Machine {
	t.Helper()
	m := fsm.New()
	apply := func(c fsm.Command) {
		c.Spool = fsm.DefaultSpool
		if r := m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: []fsm.Command{c}}); r[0].Code != fsm.CodeOK {
			t.Fatalf("%+v", r[0])
		}
	}
	apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	apply(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	for m.PayloadSizes().InMemory <= most {
		apply(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: payload})
	}
	return m
}

func open(t *testing.T) *Store {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "backlog")
	s, err := Open(dir, most)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory is there before it is needed")
	}
	return s
}

// Relieve spills payloads to disk until those in memory take about half to three quarters of the limit, so
// that it need not run again at once. Payloads of every size stay readable.
func TestRelieve(t *testing.T) {
	for name, payload := range map[string]string{"small": strings.Repeat("small", 50), "large": strings.Repeat("large", fileBytes/4)} {
		t.Run(name, func(t *testing.T) {
			m, s := stocked(t, most, payload), open(t)
			hash := m.Hash()
			if err := s.Relieve(m); err != nil {
				t.Fatal(err)
			}
			size := m.PayloadSizes()
			if size.InMemory > most*3/4 || size.InMemory+uint64(len(payload)) < most/2 || size.Placed == 0 || s.Full(m) {
				t.Errorf("after it the sizes are %+v", size)
			}
			if m.Hash() != hash {
				t.Error("it changes the state")
			}
			for q := range m.Image().Queues() {
				var from fsm.PlaceReader
				for x := range q.Messages() {
					got, err := x.Payload, error(nil)
					if x.Placed != nil {
						got, err = from.Read(x.Placed)
					}
					if err != nil || got != payload {
						t.Fatalf("message %d: %.20q, %v", x.Number, got, err)
					}
				}
			}
		})
	}
}

func TestPayloadsStayInMemoryIfTheDiskFails(t *testing.T) {
	m, s := stocked(t, most, strings.Repeat("x", 1000)), open(t)
	before := m.PayloadSizes()
	if err := os.WriteFile(s.dir, nil, 0o600); err != nil { // A file blocks the directory's path.
		t.Fatal(err)
	}
	if err := s.Relieve(m); err == nil || m.PayloadSizes() != before {
		t.Errorf("error %v, and the sizes were %+v and are %+v", err, before, m.PayloadSizes())
	}
}

// A spilled payload must not stay reachable in memory, however many sends follow.
func TestSpilledPayloadsTakeNoMemory(t *testing.T) {
	m, s := stocked(t, most, strings.Repeat("x", 4096)), open(t)
	live := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc
	}
	before := live()
	for range 200 {
		cmds := make([]fsm.Command, 100)
		for i := range cmds {
			cmds[i] = fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: strings.Repeat("y", 4096)}
		}
		m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: cmds})
		if err := s.Relieve(m); err != nil {
			t.Fatal(err)
		}
	}
	if after := live(); after > before+most*3/2 {
		t.Errorf("%d bytes of memory are in use, %d before, with %+v", after, before, m.PayloadSizes())
	}
	runtime.KeepAlive(m)
}
