// Package vfs is the interface through which a node writes its payload files, so that tests can observe
// each fsync and undo what it has not covered.
//
// Invariants:
//
//   - The files are the operating system's, so reading and deleting them needs no interface.
//   - A write survives a power loss only after [File.Sync], and a new name only after [FS.SyncDir].
package vfs

import "io"

// FS creates, opens and renames files.
type FS interface {
	// OpenWriter opens a file for writing. The flags may be os.O_CREATE and os.O_EXCL.
	OpenWriter(path string, flags int) (File, error)
	Rename(from, to string) error
	SyncDir(dir string) error
}

// File is a file that is open for writing.
type File interface {
	io.WriterAt
	io.Closer
	Name() string
	Truncate(size int64) error
	Sync() error
}
