package backlog

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Payload files survive a restart if the newest snapshot refers to them.
func TestFilesOutliveTheirProcess(t *testing.T) {
	m, s := stocked(t, 4*most, strings.Repeat("x", 10_000)), open(t)
	if err := s.Relieve(m); err != nil {
		t.Fatal(err)
	}
	count := func() int {
		left, err := os.ReadDir(s.dir)
		if err != nil {
			t.Fatal(err)
		}
		return len(left)
	}
	all, kept, name := count(), new(Files), ""
	for run := range m.Image().Placed() {
		name = kept.Name(run.Place)
		break
	}
	s.Keep(kept)
	s.Close()
	m = nil
	for range 5 {
		runtime.GC()
	}

	next, err := Open(s.dir, most)
	if err != nil || all < 3 || count() != all {
		t.Fatalf("%d files are left of %d, %v", count(), all, err)
	}
	if _, err := next.Kept().Place("../another"); err == nil {
		t.Error("a file outside the directory is accepted")
	}
	place, err := next.Kept().Place(name)
	if err != nil {
		t.Fatal(err)
	}
	next.Kept().DropUnused()
	for deadline := time.Now().Add(30 * time.Second); count() > 1; runtime.GC() { // A payload file is deleted when its handle is garbage collected.
		if time.Now().After(deadline) {
			t.Fatalf("%d files are there yet", count())
		}
	}
	if _, err := next.Kept().Place(name); err != nil {
		t.Errorf("the one that the snapshot needs is gone: %v", err)
	}
	runtime.KeepAlive([]fsm.Place{place})
}
