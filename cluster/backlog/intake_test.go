package backlog

import (
	"bytes"
	"errors"
	"hash/crc32"
	"math"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// outlineOf returns an outline of m: a snapshot that has the length and checksum of each payload in place
// of the payload itself.
func outlineOf(t *testing.T, m *fsm.Machine) *bytes.Buffer {
	t.Helper()
	var own, outline bytes.Buffer
	files := new(Files)
	err := errors.Join(
		newStore(t.TempDir(), 1).Relieve(m),
		snapshot.WriteReferring(&own, m.Image(), files),
		snapshot.Outline(&outline, &own, files),
	)
	if err != nil {
		t.Fatal(err)
	}
	return &outline
}

// colliding returns two texts with the same length and checksum.
func colliding() (a, b string) {
	seen := make(map[uint32]string)
	for i := uint64(1); ; i++ {
		b = strconv.FormatUint(i*0x9e3779b97f4a7c15|1<<63, 16)
		sum := crc32.Checksum([]byte(b), castagnoli)
		if a = seen[sum]; a != "" {
			return a, b
		}
		seen[sum] = b
	}
}

// An outline is a snapshot without payloads. A follower that installs one copies the payloads from its own
// log, for every kind of send. If two messages have different payloads with equal checksums, the follower
// must not confuse them.
func TestPayloadsAreCopiedFromTheLog(t *testing.T) {
	leader := leaderMachine(t)
	have, start := leader.Image(), leader.NowMs()
	send := func(payload string) fsm.Command {
		return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "dead", Payload: payload}
	}
	grouped := send("grouped")
	grouped.Envelope, _ = fsm.NewEnvelope("group", nil)
	rejected := send("rejected")
	rejected.Queue = "absent"
	a, b := colliding()
	log := []fsm.Batch{
		{NowMs: start - 5, Commands: []fsm.Command{send("early"), rejected, send("twice"), send("twice")}},
		{NowMs: start + 1, Commands: []fsm.Command{fsm.SendInOrder([]fsm.Command{grouped, send("ordered")})}},
		{NowMs: start + 2, Commands: []fsm.Command{send(a), send(b)}},
		{NowMs: start + 3, Commands: []fsm.Command{send(a)}},
		{NowMs: start + 4, Commands: []fsm.Command{send(b)}}, // The follower lacks this entry.
	}
	for _, batch := range log {
		leader.Apply(leader.AppliedIndex()+1, batch)
	}
	in, files, stored := open(t).NewIntake(have), new(Files), new(bytes.Buffer)
	err := errors.Join(
		in.ReadLog(logOf(have.Header().Index+1, log[:len(log)-1])),
		snapshot.Relocate(stored, outlineOf(t, leader), files, in.Place),
		in.Finish(),
	)
	if err != nil {
		t.Fatal(err)
	}
	m, err := snapshot.ReadWithin(stored, files, func(*fsm.Machine) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"early", "twice", "twice", "grouped", "ordered", "", "", a, ""} {
		r := apply(t, m, fsm.Command{Op: fsm.OpReceive, Queue: "dead"})
		if err := r.Load(); r.Payload != want || (err != nil) != (want == "") {
			t.Errorf("message %s has the payload %q, want %q: %v", r.ID, r.Payload, want, err)
		}
	}
}

// A follower that has no space for the leader's snapshot calls [Intake.Reclaim]. Reclaim must keep the
// payloads that this snapshot needs. If a compaction has copied them to new files, Reclaim must also keep
// them in the original files, which the follower would read after a restart.
func TestReclaimKeepsWhatIsNeeded(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		const consumed = 100
		consume := func(m *fsm.Machine) {
			for range consumed {
				r := apply(t, m, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
				apply(t, m, fsm.Command{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
			}
		}
		f, leader := newFollower(t), leaderMachine(t)
		f.wantComplete()
		saved := f.m.Image()
		consume(leader)
		if compacted {
			consume(f.m)
			if err := NewCompactor(f.Store).Compact(f.m, Step{LivePercent: 50, Bytes: math.MaxInt64}); err != nil {
				t.Fatal(err)
			}
		}
		in := f.Store.NewIntake(f.m.Image())
		if err := snapshot.Relocate(new(bytes.Buffer), outlineOf(t, leader), new(Files), in.Place); err != nil {
			t.Fatal(err)
		}
		in.Reclaim(leader.AppliedIndex())
		var from fsm.PlaceReader
		for s := range saved.Stored() {
			_, err := from.Check(&s.Placed)
			if needed := s.ID.Message > consumed; needed && err != nil || !needed && !compacted && err == nil && punches(t) {
				t.Fatalf("compacted %v: reading message %s returns %v", compacted, s.ID, err)
			}
		}
		runtime.KeepAlive(f)
	}
}

func TestTheFilesOfASnapshotKeepWhatALaterStateNeeds(t *testing.T) {
	const consumed = 100
	f, kept := newFollower(t), new(Files)
	f.wantComplete()
	saved := f.m.Image()
	for s := range saved.Stored() {
		kept.Name(s.In)
	}
	for range consumed {
		r := apply(t, f.m, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		apply(t, f.m, fsm.Command{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
	}
	kept.Reclaim(f.m.Image())
	var from fsm.PlaceReader
	for s := range saved.Stored() {
		_, err := from.Check(&s.Placed)
		if needed := s.ID.Message > consumed; needed && err != nil || !needed && err == nil && punches(t) {
			t.Fatalf("reading message %s returns %v", s.ID, err)
		}
	}
}

// interruptedMachine calls a function before each call of [fsm.Machine.Move], which records that payloads
// are now stored in a file.
type interruptedMachine struct {
	*fsm.Machine
	beforeMove func()
}

func (m interruptedMachine) Move(run fsm.Run, to fsm.Place, at int64) {
	m.beforeMove()
	m.Machine.Move(run, to, at)
}

// After a payload file is written, the machine learns where the payloads now are in several calls of Move,
// one for each batch of payloads ([fsm.Run]). An image (a point-in-time copy of the machine) must never be
// taken between those calls. Such an image would refer to only some of the file's live payloads, so
// reclaiming space with it would free the rest.
func TestNoImageSeesHalfOfAFile(t *testing.T) {
	s, machine, moves := open(t), leaderMachine(t), 0
	var images sync.WaitGroup
	var placed [2]uint64 // how many payload bytes each of the two images has in files
	m := interruptedMachine{machine, func() {
		if moves++; moves == 2 || moves == 3 {
			seen := &placed[moves-2]
			images.Go(func() { *seen = s.Image(machine).PayloadSizes().Placed })
			for range 1000 { // Yield, so that a faulty Image that does not wait for the remaining moves would run now.
				runtime.Gosched()
			}
		}
	}}
	to := s.newPile(m)
	for run := range s.Image(m).Oldest() {
		if err := to.add(run); err != nil {
			t.Fatal(err)
		}
	}
	err := to.finish()
	images.Wait()
	if err != nil || min(placed[0], placed[1]) < fileBytes { // Both copies of the state must include the whole first file, whose size is at least fileBytes.
		t.Errorf("the images know of only %d bytes of the first file: %v", placed, err)
	}
}

// punches reports whether the file system that the tests use can free a part of a file.
func punches(t *testing.T) bool {
	f := &file{path: t.TempDir() + "/file"}
	if err := os.WriteFile(f.path, bytes.Repeat([]byte{1}, blockBytes), 0o600); err != nil {
		t.Fatal(err)
	}
	f.punch(0, blockBytes)
	data, err := os.ReadFile(f.path)
	return err == nil && data[0] == 0
}
