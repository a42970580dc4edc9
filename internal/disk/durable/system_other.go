//go:build !windows

package durable

import (
	"errors"
	"os"
	"syscall"
)

// SyncDir fsyncs the entries of a directory.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Rename renames an open file, which may be locked.
func Rename(f *os.File, to string) error { return os.Rename(f.Name(), to) }

// Remove removes an open file, given its current name.
func Remove(_ *os.File, name string) error { return os.Remove(name) }

func lock(f *os.File, shared bool) error {
	how := syscall.LOCK_EX
	if shared {
		how = syscall.LOCK_SH
	}
	err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}
