package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
)

// This file ties a node to the one directory that it has locked.

// occupy locks the directory and pins it.
func (s *Directory) occupy() error {
	lock, err := lockDir(s.dir)
	if err != nil {
		return err
	}
	s.lock.Store(lock)
	if s.home, err = pinned.Hold(s.dir); err != nil {
		return err
	}
	if err := s.checkLock(); err != nil {
		return fmt.Errorf("%s has changed during the start (%w): start the node again", lock.Name(), err)
	}
	return nil
}

// CheckPlace returns an error if the node must stop, because its path no longer leads to the directory that it has
// locked. If that directory was deleted, the node's memory may hold the last copy of the data. It then continues in a new
// one, unless the path leads to a node's files.
func (s *Directory) CheckPlace() error {
	s.placing.Lock()
	defer s.placing.Unlock()
	moved := s.home.Check()
	switch {
	case !errors.Is(moved, pinned.ErrMoved):
	case !s.isDeleted():
		return moved
	case durable.MakeDir(s.dir) == nil:
		s.Log.log.Error("the data directory was deleted; the node writes its data there again. Stop a node before you move or delete its directory", "dir", s.dir)
		_ = s.home.Renew() // Until this works, all files count as damaged.
	}
	return nil
}

func (s *Directory) isDeleted() bool {
	lock, err := s.lock.Load().Stat()
	if err != nil {
		return false
	}
	_, links := linksOf(lock)
	_, err = os.ReadDir(s.dir)
	isVacant := errors.Is(err, os.ErrNotExist) || err == nil && !holdsNodeFiles(s.dir) && !Exists(filepath.Join(s.dir, lockFile))
	return links == 0 && isVacant
}

func (s *Directory) checkLock() error { return checkOpenFile(s.lock.Load()) }

// lockAgain replaces a lock whose file was deleted, and which therefore keeps no process out.
func (s *Directory) lockAgain(home pinned.Dir) error {
	if err := home.Check(); err != nil {
		return err
	}
	lock, err := os.OpenFile(filepath.Join(s.dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if err := durable.Lock(lock, false); err != nil {
		lock.Close()
		return fmt.Errorf("%s was replaced, and cannot be locked again (%v), %w", lock.Name(), err, errTaken)
	}
	s.lock.Swap(lock).Close()
	s.KeepSpareRoom()
	return nil
}

// pinnedFS keeps the WAL from the files of another directory, which may have the same names as its own.
type pinnedFS struct {
	types.VFS
	home       pinned.Dir
	checkPlace func() error
	tail       atomic.Pointer[fs.FileInfo] // the file that was last opened for writing
}

func (p *pinnedFS) noteTail(dir, name string) {
	if info, err := os.Stat(filepath.Join(dir, name)); err == nil {
		p.tail.Store(&info)
	}
}

// check returns an error if a segment is missing, or if the WAL's writes no longer reach the file of that name.
func (p *pinnedFS) check(path string) error {
	if tail := p.tail.Load(); tail != nil && (*tail).Name() == filepath.Base(path) {
		return checkSameFile(path, *tail)
	}
	return mustExist(path, true)
}

// Create implements types.VFS.
func (p *pinnedFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	// The WAL cannot wait for the periodic check to bring back a deleted directory.
	if err := cmp.Or(p.checkPlace(), restoreDir(p.home, dir)); err != nil {
		return nil, err
	}
	defer p.noteTail(dir, name)
	return p.VFS.Create(dir, name, size)
}

// OpenWriter implements types.VFS.
func (p *pinnedFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	if err := p.home.Check(); err != nil {
		return nil, err
	}
	defer p.noteTail(dir, name)
	return p.VFS.OpenWriter(dir, name)
}

// OpenReader implements types.VFS.
func (p *pinnedFS) OpenReader(dir, name string) (types.ReadableFile, error) {
	if err := p.home.Check(); err != nil {
		return nil, err
	}
	return p.VFS.OpenReader(dir, name)
}

// Delete implements types.VFS.
func (p *pinnedFS) Delete(dir, name string) error {
	if err := p.home.Check(); err != nil {
		return err
	}
	return p.VFS.Delete(dir, name)
}
