package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/snapshot"
)

const snapshotMetaFile = "meta.json" // named by raft's store

// StatePath returns the path at which Raft's store keeps the state of a snapshot.
func StatePath(snapshots, id string) string { return filepath.Join(snapshots, id, "state.bin") }

// snapshotStore wraps Raft's file snapshot store and corrects these weaknesses of that store:
//
//   - It fsyncs a snapshot's files and the parent of the snapshot's directory, but not the directory
//     itself. A power failure could leave the directory empty.
//   - A snapshot's metadata has no checksum. If the metadata is unreadable, the store silently falls back
//     to the previous snapshot, which may no longer be usable.
//   - It does not open on a full disk, because it first creates a test file.
//   - Every user account on the host can read the snapshots.
//   - A leader that cannot read its newest snapshot retries forever (hashicorp/raft#522). The wrapper
//     requests a new snapshot instead.
type snapshotStore struct {
	*raft.FileSnapshotStore // nil until [snapshotStore.library] has succeeded
	opening                 sync.Mutex

	home pinned.Dir
	Dir  string // the directory of the snapshots
	log  hclog.Logger
	made func(*raft.SnapshotMeta) // called for each completed snapshot; may be nil

	Backlog *backlog.Store // owns the payload files that snapshots refer to; nil if there are none

	keeping sync.Mutex // serializes the keep method, so that Backlog ends up with the newest snapshot's list of payload files

	verified atomic.Pointer[string] // the id of the snapshot that was verified at startup; cleared when a snapshot is first opened

	Needed  chan struct{} // signals that a new snapshot is needed immediately
	mu      sync.Mutex
	bad     []string // the ids of unreadable snapshots, until a new one replaces them
	repairs atomic.Int64
}

func newSnapshotStore(dataDir string, log hclog.Logger) (*snapshotStore, error) {
	s := &snapshotStore{home: pinned.At(dataDir), Dir: filepath.Join(dataDir, SnapshotsDir), log: log, Needed: make(chan struct{}, 1)}
	if _, err := s.library(); err != nil && !(IsNoSpace(err) && Exists(s.Dir)) {
		return nil, err
	}
	if err := os.Chmod(s.Dir, 0o700); err != nil {
		log.Warn("other users of this machine may be able to read snapshots", "error", err)
	}
	return s, durable.SyncDir(dataDir)
}

// library returns Raft's store, which it opens if that has failed so far.
func (s *snapshotStore) library() (_ *raft.FileSnapshotStore, err error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.FileSnapshotStore == nil {
		s.FileSnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(filepath.Dir(s.Dir), snapshotsKept, s.log)
	}
	for _, full := range []error{diskFull, syscall.EDQUOT} {
		if err != nil && strings.HasSuffix(err.Error(), full.Error()) { // The library keeps only the text of the cause.
			return nil, &os.PathError{Op: "write", Path: s.Dir, Err: full}
		}
	}
	return s.FileSnapshotStore, err
}

// Create implements raft.SnapshotStore. It also fsyncs the new snapshot's directory, so that the entries
// for the metadata file and the state file survive a power failure.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if err := restoreDir(s.home, s.Dir); err != nil {
		return nil, err
	}
	library, err := s.library()
	if err != nil {
		return nil, err
	}
	sink, err := library.Create(version, index, term, c, configurationIndex, t)
	if err != nil {
		// On a full disk, Raft's store leaves an unfinished directory behind.
		begun, _ := filepath.Glob(filepath.Join(s.Dir, fmt.Sprintf("%d-%d-*.tmp", term, index)))
		for _, path := range begun {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return nil, err
	}
	if err := durable.SyncDir(filepath.Join(s.Dir, sink.ID()+".tmp")); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &SnapshotSink{sink, s, &raft.SnapshotMeta{ID: sink.ID(), Index: index, Term: term}, new(backlog.Files)}, nil
}

// UnfinishedBytes returns how much has been written of the snapshots that are in progress.
func (s *snapshotStore) UnfinishedBytes() (bytes int64) {
	begun, _ := filepath.Glob(filepath.Join(s.Dir, "*.tmp"))
	for _, path := range begun {
		bytes += DiskTaken(path)
	}
	return bytes
}

type SnapshotSink struct {
	raft.SnapshotSink
	store *snapshotStore
	meta  *raft.SnapshotMeta
	Files *backlog.Files // the payload files that the snapshot refers to
}

// Cancel implements raft.SnapshotSink.
func (s *SnapshotSink) Cancel() error {
	if err := s.store.home.Check(); err != nil {
		return err
	}
	return errors.Join(s.SnapshotSink.Cancel(), s.removeUnfinished())
}

// removeUnfinished removes the temporary directory that Raft's snapshot sink leaves behind if it fails on
// a full disk.
func (s *SnapshotSink) removeUnfinished() error {
	return os.RemoveAll(filepath.Join(s.store.Dir, s.ID()+".tmp"))
}

// Close implements raft.SnapshotSink.
func (s *SnapshotSink) Close() error {
	if err := s.store.home.Check(); err != nil {
		return err
	}
	if err := s.SnapshotSink.Close(); err != nil {
		return errors.Join(err, s.removeUnfinished())
	}
	if err := sealJSONFile(filepath.Join(s.store.Dir, s.ID(), snapshotMetaFile)); err != nil {
		s.store.log.Warn("a snapshot's metadata has no checksum; the next start tries again", "error", err)
	}
	s.store.dropBad(s.ID())
	s.store.keep(s.ID(), s.Files)
	if s.store.made != nil {
		s.store.made(s.meta)
	}
	return nil
}

// keep tells the backlog store which payload files the snapshot with the given id refers to, so that the
// store does not delete them. It does nothing unless that snapshot is the newest.
func (s *snapshotStore) keep(id string, files *backlog.Files) {
	s.keeping.Lock()
	defer s.keeping.Unlock()
	if metas, err := s.List(); s.Backlog != nil && err == nil && len(metas) > 0 && metas[0].ID == id {
		s.Backlog.Keep(files)
	}
}

// List implements raft.SnapshotStore.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	var unread error
	metas, err := readSnapshots(s.Dir, func(id string, err error) {
		if s.unreadable(id, err); inconclusive(err) {
			unread = err
		}
	})
	return metas[:min(len(metas), snapshotsKept)], cmp.Or(err, unread)
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.open(id)
	if err != nil {
		s.unreadable(id, err)
		return nil, nil, err
	}
	if path := StatePath(s.Dir, id); s.Backlog != nil && refers(path) {
		return meta, &StoredSnapshot{r, path, s.Backlog.Kept(), s}, nil
	}
	return meta, r, nil
}

// open verifies a snapshot and opens it. It checks the snapshot's own block checksums, because that is
// several times faster than checking Raft's CRC-64 of the whole file. The first call skips the check if
// the snapshot was already verified at startup. If the check fails, open falls back to Raft's store.
func (s *snapshotStore) open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, errMeta := readSnapshotMeta(filepath.Join(s.Dir, id, snapshotMetaFile))
	f, err := os.Open(StatePath(s.Dir, id))
	if err != nil {
		return nil, nil, err
	}
	verified := s.verified.Swap(nil)
	if errMeta == nil && (verified != nil && *verified == id || snapshot.Intact(io.NewSectionReader(f, 0, math.MaxInt64))) {
		return meta, f, nil
	}
	f.Close()
	library, err := s.library()
	if err != nil {
		return nil, nil, err
	}
	return library.Open(id)
}

// unreadable records that a snapshot cannot be read, and requests a new one.
func (s *snapshotStore) unreadable(id string, err error) {
	if inconclusive(err) || errors.Is(err, os.ErrNotExist) && s.hasSuccessor(id) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.bad, id) {
		s.bad = append(s.bad, id)
		s.log.Error("a snapshot on this node's disk cannot be read; the node will take a new one. Check the disk", "snapshot", filepath.Join(s.Dir, id), "error", causeOf(err))
		s.renew()
	}
}

// hasSuccessor reports whether another snapshot covers as much as the given one, which Raft then deletes.
func (s *snapshotStore) hasSuccessor(id string) bool {
	var term, index uint64
	_, err := fmt.Sscanf(id, "%d-%d-", &term, &index)
	metas, _ := readSnapshots(s.Dir, func(string, error) {})
	return err == nil && len(metas) > 0 && metas[0].ID != id && metas[0].Index >= index
}

// Damaged returns the paths of the unreadable snapshots that a new one has yet to replace.
func (s *snapshotStore) Damaged() (paths []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range s.bad {
		paths = append(paths, filepath.Join(s.Dir, id))
	}
	return paths
}

// renew requests a new snapshot immediately.
func (s *snapshotStore) renew() {
	select {
	case s.Needed <- struct{}{}:
	default:
	}
}

// dropBad removes the unreadable snapshots after a new one has replaced them.
func (s *snapshotStore) dropBad(newID string) {
	for _, path := range s.Damaged() {
		id := filepath.Base(path)
		if id == newID || s.home.Check() != nil {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			s.log.Warn("a damaged snapshot was not removed", "error", err)
		}
		s.mu.Lock()
		s.bad = slices.DeleteFunc(s.bad, func(bad string) bool { return bad == id })
		s.mu.Unlock()
		s.repairs.Add(1)
	}
}

// readSnapshots returns the metadata of the finished snapshots in a directory, newest first. It
// calls damaged for each one that it cannot read.
func readSnapshots(dir string, damaged func(name string, err error)) (metas []*raft.SnapshotMeta, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		meta, err := readSnapshotMeta(filepath.Join(dir, e.Name(), snapshotMetaFile))
		if err != nil {
			damaged(e.Name(), err)
			continue
		}
		metas = append(metas, meta)
	}
	slices.SortFunc(metas, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return metas, nil
}

// readSnapshotMeta reads a snapshot's metadata. It compares the id, term and index with the
// directory's name, which detects some damage even in a file without a checksum.
func readSnapshotMeta(path string) (*raft.SnapshotMeta, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, asDamage(path, "it cannot be read", err)
	}
	meta := new(raft.SnapshotMeta)
	if err := UnsealJSON(path, data, meta); err != nil {
		return nil, err
	}
	name := filepath.Base(filepath.Dir(path))
	if meta.ID != name || !strings.HasPrefix(name, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return nil, DamagedError{path, fmt.Sprintf("it does not describe the snapshot %s", name), nil}
	}
	return meta, nil
}
