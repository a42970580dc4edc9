package snapshot_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// shelf holds payload files in memory. It implements [snapshot.Places].
type shelf map[string]fsm.Place

func (s shelf) Name(of fsm.Place) string {
	for name, p := range s {
		if p == of {
			return name
		}
	}
	panic("a place that is not on the shelf")
}

func (s shelf) Place(name string) (fsm.Place, error) {
	if s[name] == nil {
		return nil, errors.New("no such file")
	}
	return s[name], nil
}

// shelved moves about half of a state machine's payloads into files in memory, and returns those files. It
// takes every other [fsm.Run] of consecutive payloads, and puts two runs into each file.
func shelved(m *fsm.Machine) shelf {
	s := make(shelf)
	i, text := 0, ""
	var runs []fsm.Run
	put := func() {
		file, at := strings.NewReader(text), int64(0)
		s[fmt.Sprint("file ", len(s))] = file
		for _, run := range runs {
			m.Move(run, file, at)
			at += int64(run.Bytes)
		}
		text, runs = "", nil
	}
	for run := range m.Image().Oldest() {
		if i++; i%2 == 0 {
			continue
		}
		text, runs = text+strings.Join(run.Texts, ""), append(runs, run)
		if len(runs) == 2 {
			put()
		}
	}
	put()
	return s
}

// waitingMachine extends deliveryMachine with enough waiting messages to fill several [fsm.Run] values. A
// few of the messages are large.
func waitingMachine(t testing.TB) *fsm.Machine {
	f := &feeder{t: t, m: deliveryMachine(t), nowMs: startMs + 9_000}
	f.index = f.m.AppliedIndex()
	f.apply(fsm.Command{Op: fsm.OpSetQuotas, Spool: fsm.DefaultSpool})
	for i := range 1500 {
		f.send("wide", "", strings.Repeat("w", i%7), uint32(i%3))
	}
	for i := range 4 {
		f.send("orders", "", strings.Repeat(fmt.Sprint(i), 600<<10), 0)
	}
	return f.m
}

func writeReferring(t testing.TB, m *fsm.Machine, s shelf) []byte {
	t.Helper()
	var buf bytes.Buffer
	if err := snapshot.WriteReferring(&buf, m.Image(), s); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

func readReferring(data []byte, s shelf) (*fsm.Machine, error) {
	return snapshot.ReadWithin(bytes.NewReader(data), s, func(*fsm.Machine) {})
}

// TestReferring writes a snapshot that refers to payload files. Reading it, or inlining its
// payloads, must give the original state.
func TestReferring(t *testing.T) {
	m := waitingMachine(t)
	whole := write(t, m)
	files := shelved(m)
	data := writeReferring(t, m, files)
	if len(data) > len(whole)*2/3 {
		t.Errorf("it has %d bytes, and whole %d", len(data), len(whole))
	}
	got, err := readReferring(data, files)
	if err != nil {
		t.Fatal(err)
	}
	if got.Hash() != m.Hash() || got.PayloadSizes() != m.PayloadSizes() || !bytes.Equal(write(t, got), whole) {
		t.Errorf("read, it has hash %x and sizes %+v; want %x and %+v", got.Hash(), got.PayloadSizes(), m.Hash(), m.PayloadSizes())
	}
	var inlined bytes.Buffer
	if err := snapshot.Inline(&inlined, bytes.NewReader(data), files); err != nil || !bytes.Equal(inlined.Bytes(), whole) {
		t.Errorf("with its payloads it differs from one that was written whole, error %v", err)
	}
	if n, err := snapshot.InlineBytes(bytes.NewReader(data), files); n != int64(len(whole)) || err != nil {
		t.Errorf("it would have %d bytes with its payloads, %v; want %d", n, err, len(whole))
	}
}

// A snapshot that refers to payload files, instead of containing the payloads, cannot be read if any of
// those files is missing.
func TestReferringNeedsItsFiles(t *testing.T) {
	m := waitingMachine(t)
	files := shelved(m)
	data := writeReferring(t, m, files)
	if _, err := snapshot.Read(bytes.NewReader(data)); err == nil || !strings.Contains(err.Error(), "take a backup") {
		t.Errorf("elsewhere: %v", err)
	}
	delete(files, "file 0")
	if _, err := readReferring(data, files); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("without a file: %v", err)
	}
	files["file 0"] = strings.NewReader("something else")
	var unread *fsm.UnreadError
	if err := snapshot.Inline(new(bytes.Buffer), bytes.NewReader(data), files); !errors.As(err, &unread) {
		t.Errorf("with another file in its place: %v", err)
	}
}

func TestGoldenReferring(t *testing.T) {
	checkGoldenReferring(t, filepath.Join("testdata", "v3-referring.snapshot"), adoptingMachine(t))
	checkGoldenReferring(t, filepath.Join("testdata", "v4-referring.snapshot"), deliveryMachine(t))
}

func checkGoldenReferring(t *testing.T, path string, m *fsm.Machine) {
	files := shelved(m)
	golden := golden(t, path, writeReferring(t, m, files))
	if got, err := readReferring(golden, files); err != nil || got.Hash() != m.Hash() {
		t.Errorf("the golden snapshot: %v", err)
	}
	for i := range golden {
		golden[i] ^= 1
		if _, err := readReferring(golden, files); err == nil {
			t.Fatalf("byte %d altered, and it is read", i)
		}
		golden[i] ^= 1
	}
}
