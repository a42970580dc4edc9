package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/durable"
	"github.com/spoolraft/spoolraft/internal/pinned"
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
// one, unless the path leads to other files.
func (s *Directory) CheckPlace() error {
	s.checking.Lock()
	defer s.checking.Unlock()
	moved := s.home.Check()
	switch {
	case !errors.Is(moved, pinned.ErrMoved):
	case !s.isDeleted():
		return moved
	case durable.MakeDir(s.dir) == nil:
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
	others, err := os.ReadDir(s.dir)
	isVacant := errors.Is(err, os.ErrNotExist) || err == nil && len(others) == 0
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
	home pinned.Dir
	tail atomic.Pointer[fs.FileInfo] // the file that was last opened for writing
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
	if err := p.home.Check(); err != nil {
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
