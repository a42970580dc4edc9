package diskspace

import "syscall"

// blockBytes returns the unit of the block counts. Bsize is only the preferred size of a transfer.
func blockBytes(s *syscall.Statfs_t) uint64 { return uint64(s.Frsize) }
