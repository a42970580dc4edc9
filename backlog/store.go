package backlog

import (
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
)

// Machine is an [fsm.Machine], which sees to the exclusion that its methods need.
type Machine interface {
	PayloadSizes() fsm.PayloadSizes
	Image() *fsm.Image
	Move(run fsm.Run, to fsm.Place, at int64)
}

// Store is a directory for the payloads of one node. It is safe for concurrent use.
type Store struct {
	dir  string
	most uint64

	mu     sync.Mutex // held by who writes
	moving sync.Mutex // held while a machine is told of a new file's payloads
	failed atomic.Bool
	kept   atomic.Pointer[Files]

	written atomic.Int64 // bytes of payloads

	woken     chan struct{} // holds a token when a file may need repair
	replaced  atomic.Bool   // the state was replaced by one with missing payloads
	surveying sync.Mutex    // keeps the survey of an old state from overwriting that of a new one
	health    atomic.Pointer[Health]

	removing sync.Mutex
	closed   bool // nothing is removed any more
}

// Open returns a store in a directory of its own, which is made with the first file: a node
// has to start on a full disk too. It lets a machine keep so many bytes of payloads in
// memory, or any number for 0. What is there is kept as if a snapshot referred to all of it.
func Open(dir string, most int64) (*Store, error) {
	if most <= 0 {
		most = math.MaxInt64
	}
	s := &Store{dir: dir, most: uint64(most), woken: make(chan struct{}, 1)}
	found, err := find(dir, s)
	s.kept.Store(found)
	return s, err
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }

// Close leaves the files to the next process.
func (s *Store) Close() {
	s.removing.Lock()
	defer s.removing.Unlock()
	s.closed = true
}

// Written is how many bytes of payloads this process has moved into files.
func (s *Store) Written() int64 { return s.written.Load() }

// Image returns an image of the machine that knows of all payloads in each file that it refers to.
// Only such an image can tell which parts of a file are free.
func (s *Store) Image(m Machine) *fsm.Image {
	s.moving.Lock()
	defer s.moving.Unlock()
	return m.Image()
}

// Kept are the files that the newest snapshot refers to.
func (s *Store) Kept() *Files { return s.kept.Load() }

// Keep replaces the files that are kept, when there is a new snapshot.
func (s *Store) Keep(f *Files) { s.kept.Store(f) }

// Full reports whether a machine should be relieved.
func (s *Store) Full(m Machine) bool { return m.PayloadSizes().InMemory > s.most }

// Swamped reports whether a machine has to be relieved before it goes on: more comes than
// goes to the disk meanwhile, as when a node that was down catches up.
func (s *Store) Swamped(m Machine) bool {
	return m.PayloadSizes().InMemory/2 > s.most && !s.failed.Load()
}

// Relieve moves the oldest payloads out of the memory of a machine that has too many there.
// It takes as long as the disk does. After an error the machine has what was not moved.
func (s *Store) Relieve(m Machine) error {
	if !s.Full(m) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.relieve(m)
	s.failed.Store(err != nil)
	return err
}

func (s *Store) relieve(m Machine) error {
	size := m.PayloadSizes().InMemory
	if size <= s.most {
		return nil // somebody has just done it
	}
	left := int(size - s.most/4*3) // to move, so that it is not due again at once
	to := s.newPile(m)
	for run := range m.Image().Oldest() {
		if err := to.add(run); err != nil {
			return err
		}
		if left -= run.Bytes; left <= 0 {
			break
		}
	}
	return to.finish()
}
