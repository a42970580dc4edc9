package backlog

import (
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// Machine wraps an [fsm.Machine] and provides the locking that its methods need.
type Machine interface {
	PayloadSizes() fsm.PayloadSizes
	Image() *fsm.Image
	Move(run fsm.Run, to fsm.Place, at int64)
}

// Store is a directory for the payloads of one node. It is safe for concurrent use.
type Store struct {
	dir  string
	home pinned.Dir // the parent of dir
	most uint64
	disk *diskFit // nil if the disk sets no limit
	fs   vfs.FS

	// spilling is held while payloads are spilled, that is, moved from memory to disk. It is a channel because
	// virtual time stands still while a goroutine waits for a mutex.
	spilling   chan struct{}
	oldest     *[]fsm.MessageID // the runs to spill next, guarded by spilling; a pointer keeps Store comparable
	overflowed atomic.Bool      // see [Store.Overflowed]

	// moving is held while the state machine is told which payloads are now in a new file, so that
	// [Store.Image] never copies a half-updated state.
	moving sync.Mutex
	failed atomic.Bool
	kept   atomic.Pointer[Files]

	written atomic.Int64 // payload bytes that this process has written to files

	woken     chan struct{} // signals that a file may need repair
	replaced  atomic.Bool   // set when [Store.Replace] installs a state that refers to payloads which are missing from this node's files
	surveying sync.Mutex    // held while [Store.Health] is recomputed, so that a result for an old state cannot overwrite one for a newer state
	health    atomic.Pointer[Health]

	pacer    diskspace.Pacer
	removing sync.Mutex
	closed   bool // once set, no file is removed
}

// Open returns a store for dir, which must not be used for anything else. The directory is not created
// until the first file is written, so that a node can start on a full disk. The second argument is how
// many bytes of payloads a machine may keep in memory, or 0 for no limit. The files that are already in
// dir become the result of [Store.Kept], so that they are not deleted before a snapshot has been loaded.
func Open(dir string, most int64) (*Store, error) {
	if most <= 0 {
		most = math.MaxInt64
	}
	s := newStore(dir, uint64(most))
	found, err := find(dir, s)
	s.kept.Store(found)
	return s, err
}

func newStore(dir string, most uint64) *Store {
	home := pinned.At(filepath.Dir(filepath.Clean(dir)))
	return &Store{dir: dir, home: home, most: most, fs: osFiles{home}, oldest: new([]fsm.MessageID), spilling: make(chan struct{}, 1), woken: make(chan struct{}, 1)}
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }

// Close stops the store from deleting files, so that they remain for the next process.
func (s *Store) Close() {
	s.removing.Lock()
	defer s.removing.Unlock()
	s.closed = true
}

// Written returns how many bytes of payloads this process has moved into files.
func (s *Store) Written() int64 { return s.written.Load() }

// Image returns a point-in-time copy of the machine. If payloads are being moved to a new file, Image
// waits until the move is complete. A copy made during the move could refer to only some of the payloads
// in the new file. A caller that frees whatever the copy does not refer to would then destroy the other
// payloads in that file.
func (s *Store) Image(m Machine) *fsm.Image {
	s.moving.Lock()
	defer s.moving.Unlock()
	return m.Image()
}

// Kept returns the files that the newest snapshot refers to.
func (s *Store) Kept() *Files { return s.kept.Load() }

// Keep records the files that a new snapshot refers to. They replace the files that were kept for the
// previous snapshot.
func (s *Store) Keep(f *Files) { s.kept.Store(f) }
