package backlog

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// After most messages of a backlog are acked, compaction keeps the remaining messages intact and frees
// most of the disk space.
func TestTidy(t *testing.T) {
	payload := strings.Repeat("x", 10_000)
	m, s := stocked(t, 4*most, payload), open(t)
	if err := s.Relieve(m); err != nil {
		t.Fatal(err)
	}
	const every = 20 // every 20th message stays unacked, so that live payloads remain scattered over the files
	for i := 0; ; i++ {
		r := m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs(), Commands: []fsm.Command{{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}}})[0]
		if r.Code == fsm.CodeEmpty {
			break
		}
		if i%every != 0 {
			lease := fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}
			m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs(), Commands: []fsm.Command{{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: lease}}})
		}
	}
	hash, placed := m.Hash(), m.PayloadSizes().Placed
	if err := NewCompactor(s).Compact(m, Step{LivePercent: 50, Bytes: most}); err != nil {
		t.Fatal(err)
	}
	if m.Hash() != hash || m.PayloadSizes().Placed != placed {
		t.Error("it changes the state")
	}
	var from fsm.PlaceReader
	for q := range m.Image().Queues() {
		for x := range q.Messages() {
			if x.Placed == nil {
				continue
			}
			if got, err := from.Read(x.Placed); got != payload || err != nil {
				t.Fatalf("message %d: %.20q, %v", x.Number, got, err)
			}
		}
	}
	taken := func() (bytes int64) {
		left, err := filepath.Glob(filepath.Join(s.dir, "*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range left {
			if info, err := os.Stat(path); err == nil { // An error means that the file was just removed.
				bytes += info.Size()
			}
		}
		return bytes
	}
	from = fsm.PlaceReader{} // Drop the reader's reference to a file, so that the file can be removed.
	deadline := time.Now().Add(30 * time.Second)
	for ; taken() > 2*int64(placed); runtime.GC() { // A payload file is deleted when its handle is garbage collected.
		if time.Now().After(deadline) {
			t.Fatalf("%d bytes are taken, for %d", taken(), placed)
		}
	}
	runtime.KeepAlive(m)
}

// interleaved returns a machine in whose payload files only 40% of the bytes are still needed. The rest
// belonged to a second queue, which was deleted.
func interleaved(t *testing.T) (*fsm.Machine, *Store) {
	t.Helper()
	s, err := Open(t.TempDir(), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	m := stocked(t, 0, "first")
	apply := func(c fsm.Command) {
		c.Spool = fsm.DefaultSpool
		if r := m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: []fsm.Command{c}}); r[0].Code != fsm.CodeOK {
			t.Fatalf("%+v", r[0])
		}
	}
	apply(fsm.Command{Op: fsm.OpCreateQueue, Queue: "other"})
	for range 10 {
		apply(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: strings.Repeat("q", 400_000)})
		apply(fsm.Command{Op: fsm.OpSend, Queue: "other", Payload: strings.Repeat("o", 600_000)})
		to := s.newPile(m)
		for run := range m.Image().Oldest() {
			if err := to.add(run); err != nil {
				t.Fatal(err)
			}
		}
		if err := to.finish(); err != nil {
			t.Fatal(err)
		}
	}
	apply(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "other"})
	return m, s
}

// A compaction step writes no more than its byte limit. The next step does nothing until the files that
// the previous step replaced have been deleted.
func TestCompactionWorksInSteps(t *testing.T) {
	m, s := interleaved(t)
	c, step := NewCompactor(s), Step{LivePercent: 50, Bytes: 1 << 20}
	if w := c.Survey(m, Step{LivePercent: 35, Bytes: step.Bytes}); w.Sparse != 0 {
		t.Errorf("files above the threshold count as waste: %+v", w)
	}
	for left := int64(10); left > 0; left -= 2 {
		deadline := time.Now().Add(time.Minute)
		for ; c.Survey(m, step).Sparse != left*600_000; runtime.GC() {
			if time.Now().After(deadline) {
				t.Fatalf("with %d sparse files, the waste is %+v", left, c.Survey(m, step))
			}
		}
		backup, before := m.Image(), s.Written()
		for range 2 {
			if err := c.Compact(m, step); err != nil {
				t.Fatal(err)
			}
			runtime.GC()
		}
		if wrote := s.Written() - before; wrote < 800_000 || wrote > step.Bytes || c.Borrowed() != wrote {
			t.Fatalf("wrote %d bytes and borrowed %d, want two files' worth", wrote, c.Borrowed())
		}
		runtime.KeepAlive(backup)
	}
}

// One damaged payload does not prevent the other files from being compacted and deleted.
func TestCompactionSkipsDamagedPayloads(t *testing.T) {
	m, s := interleaved(t)
	c, step := NewCompactor(s), Step{LivePercent: 50, Bytes: most}
	if err := os.WriteFile(sparse(liveBytes(m.Image()), step)[0].path, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.Compact(m, step); !errors.As(err, new(*fsm.UnreadError)) {
		t.Errorf("the error is %v", err)
	}
	if left := sparse(liveBytes(m.Image()), step); len(left) != 0 || c.Borrowed() < 9*400_000 {
		t.Errorf("%d bytes were copied, and %d files are left to compact", c.Borrowed(), len(left))
	}
}
