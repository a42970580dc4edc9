package storage

import "github.com/spoolraft/spoolraft/internal/diskspace"

// DiskSpace returns the bytes available to an unprivileged process, and the total size of the
// file system at path.
func DiskSpace(path string) (free, size uint64, err error) { return diskspace.Measure(path) }
