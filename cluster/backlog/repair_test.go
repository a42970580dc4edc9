package backlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// source is a fake cluster member that serves payloads from its in-memory state.
type source struct {
	image    *fsm.Image
	requests atomic.Int64 // how many more requests it serves
	without  Outcome      // the outcome for every payload once no requests are left
}

func (s *source) Reachable() string { return "" }

func (s *source) Fetch(_ context.Context, want []fsm.Stored) []Copy {
	copies, responds := make([]Copy, len(want)), s.requests.Add(-1) >= 0
	for i := range want {
		if text, _, ok := s.image.Payload(&want[i]); ok && responds {
			copies[i] = Copy{Found, []byte(text)}
		} else {
			copies[i].Outcome = s.without
		}
	}
	return copies
}

func apply(t *testing.T, m *fsm.Machine, c fsm.Command) fsm.Result {
	t.Helper()
	c.Spool = fsm.DefaultSpool
	r := m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: []fsm.Command{c}})[0]
	if r.Code != fsm.CodeOK {
		t.Fatalf("%+v", r)
	}
	return r
}

const transferred = 150 // the number of messages in the leader's state; their 64 KiB payloads need two files

func textOf(i int) string { return strings.Repeat(fmt.Sprintf("%08d", i), 8<<10) }

func leaderMachine(t *testing.T) *fsm.Machine {
	m := fsm.New()
	apply(t, m, fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	apply(t, m, fsm.AdoptRules(fsm.LastVersion, true))
	apply(t, m, fsm.Command{Op: fsm.OpCreateQueue, Queue: "dead"})
	apply(t, m, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "dead"}}})
	for i := range transferred {
		apply(t, m, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: textOf(i)})
	}
	return m
}

// follower is a node that has installed a snapshot of leaderMachine without its payloads.
type follower struct {
	*Repairer
	t        *testing.T
	m        *fsm.Machine
	snapshot []byte
	source   *source
}

func newFollower(t *testing.T) *follower {
	leader, files := leaderMachine(t), new(Files)
	f := &follower{t: t, source: &source{image: leader.Image()}}
	var own, outline, stored bytes.Buffer
	from, to := newStore(t.TempDir(), 1), open(t)
	err := errors.Join(
		from.Relieve(leader),
		snapshot.WriteReferring(&own, leader.Image(), files),
		snapshot.Outline(&outline, &own, files),
		snapshot.Relocate(&stored, &outline, new(Files), to.NewIntake(fsm.New().Image()).Place),
	)
	if err != nil {
		t.Fatal(err)
	}
	f.snapshot, f.Repairer = stored.Bytes(), &Repairer{Store: to}
	f.restart()
	return f
}

// restart simulates a restart of the node, which loses all state that is not on disk.
func (f *follower) restart() {
	f.Store.Close()
	s, err := Open(f.Store.dir, most)
	if err == nil {
		f.m, err = snapshot.ReadWithin(bytes.NewReader(f.snapshot), s.Kept(), func(*fsm.Machine) {})
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(s.Close)
	s.Replace(f.m, func() {})
	f.Repairer = &Repairer{Store: s, Peers: f.source, HasRoom: func() bool { return true }, Counters: new(Counters), Log: slog.New(slog.DiscardHandler)}
}

// repair runs rounds of repairs until a round makes no progress. The source serves the given number of
// requests normally, and then reports the given Outcome for every payload.
func (f *follower) repair(requests int64, without Outcome) Health {
	f.source.requests.Store(requests)
	f.source.without = without
	image := f.m.Image()
	f.Image = func() *fsm.Image { return image }
	for f.round(f.t.Context()) == progressed {
	}
	return f.Store.Health()
}

func (f *follower) wantComplete() {
	f.t.Helper()
	if h := f.repair(math.MaxInt64, Pending); h.MissingBytes != 0 || h.Partial || h.Unrepaired+h.Unavailable.Count+h.Lost.Count != 0 {
		f.t.Errorf("the health is %+v", h)
	}
	var from fsm.PlaceReader
	for s := range f.m.Image().Stored() {
		if _, err := from.Check(&s.Placed); err != nil {
			f.t.Fatal(err)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(f.Store.dir, "*"+partSuffix)); len(left) > 0 {
		f.t.Errorf("partial files are left: %v", left)
	}
}

// After a crash between any two requests, the transfer of missing payloads resumes, and fetches no payload
// twice.
func TestAFillResumes(t *testing.T) {
	f, total := newFollower(t), int64(transferred*len(textOf(0)))
	var fetched int64
	for fetched < total {
		if h := f.Store.Health(); h.MissingBytes < total-fetched || !h.Partial {
			t.Fatalf("with %d of %d bytes, the health after a start is %+v", fetched, total, h)
		}
		h := f.repair(1, Pending)
		if fetched += f.Counters.FetchedBytes.Load(); h.MissingBytes != total-fetched || f.Counters.FetchedBytes.Load() == 0 {
			t.Fatalf("with %d of %d bytes, the health is %+v", fetched, total, h)
		}
		f.restart()
	}
	f.wantComplete()
	if again := f.Counters.FetchedBytes.Load(); fetched+again != total {
		t.Errorf("it fetched %d and then %d bytes, of %d", fetched, again, total)
	}
}

// A follower stops fetching missing payloads when its disk runs low, even in the middle of a round of
// repairs.
func TestAFillStopsWhenTheDiskRunsLow(t *testing.T) {
	f := newFollower(t)
	var checks atomic.Int64
	f.HasRoom = func() bool { return checks.Add(1) <= 2 } // Only two checks find free space: one at the start of the round, and one before the first file.
	if h, fetched := f.repair(math.MaxInt64, Pending), f.Counters.FetchedBytes.Load(); h.MissingBytes == 0 || fetched == 0 {
		t.Errorf("with room for one of two files, it fetched %d bytes, and the health is %+v", fetched, h)
	}
	f.HasRoom = func() bool { return true }
	f.wantComplete()
}

// A power failure during a transfer can leave any region of an unfinished payload file unwritten.
func TestAPowerFailureDuringAFill(t *testing.T) {
	f := newFollower(t)
	f.repair(3, Pending)
	paths, _ := filepath.Glob(filepath.Join(f.Store.dir, "*"+partSuffix))
	if len(paths) == 0 {
		t.Fatal("no file is partial")
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		clear(data[len(data)/3 : len(data)/2])
		if err := os.WriteFile(path, data[:len(data)-1], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f.restart()
	f.wantComplete()
}

// A message moves to the dead-letter queue while the follower still lacks its payload. Once the follower
// has applied the move, it fetches the payload under the message's new id.
func TestAMessageThatMovesWhileAbsent(t *testing.T) {
	f, leader := newFollower(t), leaderMachine(t)
	deadLetter := func(m *fsm.Machine) {
		r := apply(t, m, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		apply(t, m, fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
		apply(t, m, fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 1})
	}
	deadLetter(leader)
	f.source.image = leader.Image()
	if h := f.repair(math.MaxInt64, Pending); h.MissingBytes != int64(len(textOf(0))) {
		t.Errorf("before the move, the health is %+v", h)
	}
	deadLetter(f.m)
	f.wantComplete()
	if r := apply(t, f.m, fsm.Command{Op: fsm.OpReceive, Queue: "dead"}); r.Load() != nil || r.Payload != textOf(0) {
		t.Errorf("the dead letter has the payload %.20q", r.Payload)
	}
}

// An I/O error does not count as damage, even if no other member has a copy.
func TestAnIOErrorIsNotDamage(t *testing.T) {
	f := newFollower(t)
	f.wantComplete()
	first := slices.Collect(f.m.Image().Stored())[0]
	path := first.In.(*file).path
	if err := errors.Join(os.Rename(path, path+".aside"), os.Mkdir(path, 0o700)); err != nil { // Reading a directory fails.
		t.Fatal(err)
	}
	if _, err := new(fsm.PlaceReader).Read(&first.Placed); err == nil || errors.Is(err, fsm.ErrBadCopy) {
		t.Fatalf("the read returned %v", err)
	}
	if h := f.repair(0, Lost); h.Lost.Count > 0 || h.Unrepaired == 0 || f.Counters.ReadErrors.Load() == 0 {
		t.Errorf("the health is %+v, after %d read errors", h, f.Counters.ReadErrors.Load())
	}
	if err := errors.Join(os.Remove(path), os.Rename(path+".aside", path)); err != nil {
		t.Fatal(err)
	}
	if h := f.repair(0, Lost); h.Unrepaired+h.Lost.Count > 0 || f.Counters.Repaired.Load() > 0 {
		t.Errorf("after the error has passed, the health is %+v, with %d repairs", h, f.Counters.Repaired.Load())
	}
}
