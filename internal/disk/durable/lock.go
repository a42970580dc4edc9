package durable

import (
	"errors"
	"os"
)

// ErrLocked reports that another process has locked a file.
var ErrLocked = errors.New("another process has locked it")

// Lock locks a file until it is closed. If another process holds a conflicting lock, it returns
// [ErrLocked] without waiting. Shared locks do not conflict with each other.
func Lock(f *os.File, shared bool) error { return lock(f, shared) }
