package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

var (
	errOutdated = errors.New("it is not what this node wrote last")
	errTaken    = errors.New("so this node stops, and leaves the directory as it is. Check what uses the directory, then start the node again")
)

// neededFile is a file that a start needs, and that no snapshot can replace.
type neededFile struct {
	path    string
	check   func() error
	rewrite func(pinned.Dir) error
}

func (s *Directory) neededFiles() []neededFile {
	files := []neededFile{
		{filepath.Join(s.dir, lockFile), s.checkLock, s.lockAgain},
		{filepath.Join(s.dir, IdentityFile), s.checkIdentity, s.rewriteIdentity},
		{s.votes.path, s.votes.check, s.votes.rewrite},
		{filepath.Join(s.dir, MarkFile), s.Log.mark.check, s.Log.mark.rewrite},
	}
	if wal := s.Log.wal; wal != nil {
		return append(files, neededFile{wal.list.path, wal.list.check, wal.list.rewrite})
	}
	return append(files, neededFile{s.Log.Path, s.Log.bolt.check, func(pinned.Dir) error { return errors.New("the log is not in memory") }})
}

// CheckFiles is the cheap part of [Directory.Scrub]. It verifies the small files that a start needs, and writes them
// again if necessary. Of the snapshot and the log, it checks only that their files exist. The node must stop after an error,
// because the directory is no longer its own.
func (s *Directory) CheckFiles(applied uint64) error {
	if err := s.CheckPlace(); err != nil {
		return err
	}
	s.checking.Lock()
	defer s.checking.Unlock()
	for _, f := range s.neededFiles() {
		if err := s.maintain(f); err != nil {
			return err
		}
	}
	s.Snapshots.checkFiles(s.Log.Snapshot())
	if s.Log.wal != nil {
		s.checkSegments(applied, func(path string, _ uint64) error { return s.segments.check(path) })
	}
	s.Log.noteRepair()
	return nil
}

// maintain checks a file, and rewrites it or records it as damaged. It returns an error only if the node must stop.
func (s *Directory) maintain(f neededFile) error {
	damage := f.check()
	switch {
	case damage == nil:
		s.unrepaired.Delete(f.path)
		return nil
	case inconclusive(damage):
		return nil
	case errors.Is(damage, errTaken):
		return damage
	}
	switch err := f.rewrite(s.home); {
	case err == nil:
		s.unrepaired.Delete(f.path)
		s.repairs.Add(1)
		s.Log.log.Error("a file was missing or damaged; the node has written it again. Check the disk, and what else changes the data directory", "file", f.path, "error", causeOf(damage))
	case errors.Is(err, errTaken):
		return err
	default:
		if _, known := s.unrepaired.Swap(f.path, true); !known {
			s.Log.log.Error("a file is missing or damaged and cannot be written again, so this node cannot start again. Take a backup now, and then fix the disk or replace the node",
				"file", f.path, "error", errors.Join(causeOf(damage), err))
		}
	}
	return nil
}

// causeOf strips an error of its advice, which is meant for a node that does not start.
func causeOf(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		return cause
	}
	if damage, ok := err.(DamagedError); ok {
		return errors.New(damage.What)
	}
	return err
}

// Damaged returns the paths of the missing or damaged files that would keep the node from starting again.
func (s *Directory) Damaged() []string {
	paths := s.Snapshots.Damaged()
	if path := s.Log.damaged.Load(); path != nil {
		paths = append(paths, *path)
	}
	for path := range s.unrepaired.Range {
		paths = append(paths, path.(string))
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Repairs returns how often a missing or damaged file has been replaced since the directory was opened.
func (s *Directory) Repairs() int64 {
	return s.repairs.Load() + s.Log.repairs.Load() + s.Snapshots.repairs.Load()
}

// SaveIdentity writes the identity of a running node. The caller must not change it afterwards.
func (s *Directory) SaveIdentity(id *Identity) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	err := id.Save(s.dir)
	if err == nil {
		s.saved = id
	}
	return err
}

func (s *Directory) rewriteIdentity(pinned.Dir) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	return s.saved.Save(s.dir)
}

func (s *Directory) checkIdentity() error {
	s.saving.Lock()
	defer s.saving.Unlock()
	rawdisk.Evict(filepath.Join(s.dir, IdentityFile))
	stored, err := readIdentity(s.dir)
	switch {
	case err != nil:
		return err
	case stored.MemberID() != s.saved.MemberID():
		return fmt.Errorf("%s now holds the data of another node, %w", s.dir, errTaken)
	case slices.ContainsFunc(s.saved.Starts, func(start int64) bool { return start > stored.Started }):
		return errOutdated
	}
	return nil
}

// checkOpenFile returns an error unless a file still has its name.
func checkOpenFile(f *os.File) error {
	opened, err := f.Stat()
	if err != nil {
		return err
	}
	return checkSameFile(f.Name(), opened)
}

// checkSameFile returns an error unless path still leads to a file that was opened.
func checkSameFile(path string, opened fs.FileInfo) error {
	now, err := os.Stat(path)
	if err == nil && !os.SameFile(now, opened) {
		return errors.New("another file has taken its place")
	}
	return err
}
