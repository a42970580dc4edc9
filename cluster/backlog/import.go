package backlog

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// This file serves the offline tools, which build a state outside a node. Such a tool keeps no more than
// about one file's worth of payloads in memory.

var errForgotten = errors.New("it was not kept, because the state was only being checked")

type forgotten struct{}

func (forgotten) ReadAt([]byte, int64) (int, error) { return 0, errForgotten }

// Forget discards the payloads that m holds in memory, if they total at least fileBytes. It does not write
// them to disk. The machine keeps their lengths and checksums, so its results and its hash do not change.
func Forget(m *fsm.Machine) {
	if m.PayloadSizes().InMemory < fileBytes {
		return
	}
	for run := range m.Image().Oldest() {
		m.Move(run, forgotten{}, 0)
	}
}

// PathOf returns the path of the payload file that place represents. An [fsm.Place] is any storage for
// payloads outside memory, and PathOf returns "" if place is not a payload file.
func PathOf(place fsm.Place) string {
	if f, ok := place.(*file); ok {
		return f.path
	}
	return ""
}

// Importer writes the payload files of a new data directory.
type Importer struct{ store *Store }

// NewImporter returns an importer that writes to dir. The directory is created when the first file is
// written.
func NewImporter(dir string) *Importer { return &Importer{newStore(dir, 0)} }

// Relieve moves a machine's payloads from memory to disk, once there are enough of them to fill a file.
func (i *Importer) Relieve(m *fsm.Machine) error {
	if m.PayloadSizes().InMemory < fileBytes {
		return nil
	}
	to := i.store.newPile(m)
	for run := range m.Image().Oldest() {
		if err := to.add(run); err != nil {
			return err
		}
	}
	return to.finish()
}

// Adopt brings the payload files that m uses from other directories into the importer's directory, so that
// a snapshot there can refer to them. It creates hard links if the file system allows, because links take
// no space. Otherwise it copies only the payloads that m still refers to. If the progress function returns
// an error, Adopt stops.
func (i *Importer) Adopt(m *fsm.Machine, progress func(done, total int64) error) error {
	for m.Releasing() {
		m.Release()
	}
	if m.PayloadSizes().Placed > 0 {
		if err := durable.MakeDir(i.store.dir); err != nil {
			return err
		}
	}
	image, present := m.Image(), make(map[fsm.Place]bool)
	done, total := int64(0), int64(m.PayloadSizes().Placed)
	to, from := i.store.newPile(m), new(fsm.PlaceReader)
	for run := range image.Placed() {
		if _, tried := present[run.Place]; !tried {
			present[run.Place] = i.link(run.Place)
		}
		var err error
		if !present[run.Place] {
			if err = image.Load(&run, from); err == nil {
				if err := to.add(run); err != nil {
					return err
				}
			}
		}
		if done += int64(run.Bytes); err == nil {
			err = progress(done, total)
		}
		if err != nil {
			return errors.Join(err, to.finish())
		}
	}
	if err := to.finish(); err != nil || total == 0 {
		return err
	}
	return i.store.fs.SyncDir(i.store.dir)
}

// link hard-links a payload file into the importer's directory under the same name, and reports whether
// that worked. It returns false if place is not a file.
func (i *Importer) link(place fsm.Place) bool {
	f, ok := place.(*file)
	if !ok {
		return false
	}
	path := filepath.Join(i.store.dir, filepath.Base(f.path))
	return path == f.path || os.Link(f.path, path) == nil
}

// Close releases the files without deleting them, so that a node can start on the directory.
func (i *Importer) Close() { i.store.Close() }
