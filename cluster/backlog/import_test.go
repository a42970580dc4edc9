package backlog

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// [Importer.Adopt] copies the payloads if it cannot hard-link their file, as happens across file systems.
func TestAdoptCopiesWhatItCannotLink(t *testing.T) {
	payload := strings.Repeat("x", 100_000)
	m, dir := stocked(t, 1<<20, payload), t.TempDir()
	for run := range m.Image().Oldest() {
		m.Move(run, strings.NewReader(strings.Join(run.Texts, "")), 0)
	}
	i := NewImporter(dir)
	defer i.Close()
	if err := i.Adopt(m, func(int64, int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	var from fsm.PlaceReader
	found := 0
	for s := range m.Image().Stored() {
		if got, err := from.Read(&s.Placed); got != payload || filepath.Dir(PathOf(s.In)) != dir {
			t.Fatalf("message %s is in %q: %v", s.ID, PathOf(s.In), err)
		}
		found++
	}
	if found != 11 {
		t.Errorf("%d payloads are in files", found)
	}
}

// [Forget] drops the payloads from memory. It must keep the state machine's hash, and must not make the
// payloads look damaged.
func TestForget(t *testing.T) {
	m := stocked(t, fileBytes, strings.Repeat("x", 100_000))
	hash := m.Hash()
	Forget(m)
	if m.PayloadSizes().InMemory != 0 || m.Hash() != hash {
		t.Errorf("the sizes are %+v, and the hash went from %x to %x", m.PayloadSizes(), hash, m.Hash())
	}
	for s := range m.Image().Stored() {
		if _, err := new(fsm.PlaceReader).Read(&s.Placed); !errors.Is(err, errForgotten) {
			t.Fatalf("a read ends with %v", err)
		}
	}
}
