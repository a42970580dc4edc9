//go:build !windows

package storage

import "syscall"

// diskFull is the error of a write to a full disk.
const diskFull = syscall.ENOSPC
