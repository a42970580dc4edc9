package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// SyncDir does nothing. Windows cannot fsync a directory, but its file system journals directory changes.
func SyncDir(string) error { return nil }

// Rename closes a file and renames it, because Windows cannot rename an open file.
func Rename(f *os.File, to string) error {
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(f.Name(), to)
}

// Remove closes a file and removes it, given its current name.
func Remove(f *os.File, name string) error {
	f.Close()
	return os.Remove(name)
}

// lock locks a single byte far beyond the end of the file. It does not lock the file's contents, because
// Windows would then keep other processes from reading them.
func lock(f *os.File, shared bool) error {
	flags := uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if !shared {
		flags |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{OffsetHigh: 1 << 30})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}
