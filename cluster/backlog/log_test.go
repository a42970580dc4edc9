package backlog

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

func logOf(first uint64, batches []fsm.Batch) Log {
	return Log{first, first + uint64(len(batches)) - 1, func(index uint64) (*fsm.Batch, error) { return &batches[index-first], nil }}
}

func sends(nowMs int64, payloads ...string) fsm.Batch {
	b := fsm.Batch{NowMs: nowMs}
	for _, p := range payloads {
		b.Commands = append(b.Commands, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: p})
	}
	return b
}

func TestFindReadsLittleOfTheLogAndNeverMistakesAText(t *testing.T) {
	a, b := colliding()
	var batches []fsm.Batch
	for i := range int64(10000) {
		batches = append(batches, sends(100*(i+1), strconv.FormatInt(i, 10)), fsm.Batch{})
	}
	const at = 500100 // the time of entry 10000
	batches[10001], batches[10002], batches[10004] = sends(at-1, "overtaken"), sends(at+100, a, b, a), sends(at+200, b)
	log, reads := logOf(7, batches), 0
	read := log.Read
	log.Read = func(index uint64) (*fsm.Batch, error) { reads++; return read(index) }
	for _, test := range []struct {
		bornMs     int64
		text, want string
	}{
		{100, "0", "0"}, {at, "5000", "5000"}, {1000000, "9999", "9999"}, {at, "overtaken", "overtaken"},
		{at + 100, a, ""}, {at + 200, b, b}, {at + 300, b, ""}, {99, "0", ""}, {2000000, "9999", ""},
	} {
		reads = 0
		id := identify(test.bornMs, []byte(test.text))
		found, err := log.Find([]Identity{id, id})
		if err != nil || string(found[0]) != test.want || string(found[1]) != test.want || reads > 50 {
			t.Errorf("%+v: found %q in %d reads: %v", test, found, reads, err)
		}
	}
}

// spilled returns a machine whose payloads are in a file, and the log that the machine has applied. Each
// entry of the log holds one send.
func spilled(t *testing.T, s *Store, rules fsm.Version, payloads ...string) (*fsm.Machine, Log) {
	m := fsm.New()
	apply(t, m, fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	apply(t, m, fsm.AdoptRules(rules, true))
	apply(t, m, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	apply(t, m, fsm.Command{Op: fsm.OpCreateQueue, Queue: "parked"})
	var batches []fsm.Batch
	first := m.AppliedIndex() + 1
	for _, p := range payloads {
		batches = append(batches, sends(m.NowMs()+1000, p))
		m.Apply(m.AppliedIndex()+1, batches[len(batches)-1])
	}
	to := s.newPile(m)
	for run := range m.Image().Oldest() {
		if err := to.add(run); err != nil {
			t.Fatal(err)
		}
	}
	if err := to.finish(); err != nil {
		t.Fatal(err)
	}
	return m, logOf(first, batches)
}

// damage changes the payload of a machine's nth message.
func damage(t *testing.T, m *fsm.Machine, n int) *file {
	s := slices.Collect(m.Image().Stored())[n]
	f, err := os.OpenFile(s.In.(*file).path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte{0}, s.At)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return s.In.(*file)
}

func park(t *testing.T, m *fsm.Machine) {
	apply(t, m, fsm.Command{Op: fsm.OpOpenJob, Queue: "q", Name: "move", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, To: "parked"}})
	apply(t, m, fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 100})
}

func TestEntriesAreNeededOnlyForADamagedPayloadThatTheyHave(t *testing.T) {
	m, log := spilled(t, open(t), fsm.LastVersion, "first", "second", "third")
	if park(t, m); log.Needed(m.Image(), func() {}) {
		t.Error("the log is needed although the file is good")
	}
	f := damage(t, m, 1)
	for i, want := range []bool{false, true, false} {
		entry := Log{log.First + uint64(i), log.First + uint64(i), log.Read}
		if got := entry.Needed(m.Image(), func() {}); got != want {
			t.Errorf("entry %d is needed: %v", i, got)
		}
	}
	if !f.unsound() {
		t.Error("the repairer was not told")
	}
}

// install simulates a follower that installs a snapshot from the leader. The snapshot holds no payloads,
// only their lengths and checksums. The "have" and "log" arguments are the follower's state and log.
// install returns the payload locations in the follower's new state.
func install(t *testing.T, s *Store, have *fsm.Machine, log Log, leader *fsm.Machine) []fsm.Stored {
	in, files, stored := s.NewIntake(have.Image()), new(Files), new(bytes.Buffer)
	if err := errors.Join(in.ReadLog(log), snapshot.Relocate(stored, outlineOf(t, leader), files, in.Place), in.Finish()); err != nil {
		t.Fatal(err)
	}
	m, err := snapshot.ReadWithin(stored, files, func(*fsm.Machine) {})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Collect(m.Image().Stored())
}

func TestAnIntakeReplacesADamagedPayloadFromAnAppliedEntry(t *testing.T) {
	s := open(t)
	have, log := spilled(t, s, fsm.LastVersion, "first", "second")
	leader, _ := spilled(t, open(t), fsm.LastVersion, "first", "second")
	damage(t, have, 1)
	if text, err := new(fsm.PlaceReader).Read(&install(t, s, have, log, leader)[1].Placed); text != "second" {
		t.Errorf("the payload is %q: %v", text, err)
	}
}

// A follower that installs a snapshot looks for each payload in its own files and log. If a move between
// queues did not record the message's original id and time (its [fsm.Birth]), the follower can match the
// payload only by length and checksum. Such a match is a guess, because it may be the payload of another
// message. [fsm.PlaceReader] must therefore refuse to read it. Only [Reread] returns a guess.
func TestAMoveWithoutABirthLeavesAGuess(t *testing.T) {
	a, b := colliding()
	for _, inLog := range []bool{false, true} {
		s := open(t)
		have, log := spilled(t, s, fsm.PayloadRepair, "first", a)
		if inLog {
			have, _ = spilled(t, s, fsm.PayloadRepair)
		} else {
			log = Log{}
		}
		leader, _ := spilled(t, open(t), fsm.PayloadRepair, "first", b, "third")
		park(t, leader)
		var guesses []string
		for _, p := range install(t, s, have, log, leader) {
			if text, err := new(fsm.PlaceReader).Read(&p.Placed); err == nil {
				t.Errorf("in the log %v: message %s can be read as %q", inLog, p.ID, text)
			}
			guess, _ := Reread(&p.Placed)
			guesses = append(guesses, string(guess))
		}
		if !slices.Equal(guesses, []string{"first", a, ""}) {
			t.Errorf("in the log %v: the guesses are %q", inLog, guesses)
		}
	}
}
