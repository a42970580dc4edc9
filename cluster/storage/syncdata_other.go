//go:build !linux

package storage

// syncData leaves the choice to Go. On macOS, only its F_FULLFSYNC flushes the disk's cache.
func syncData(f osFile) error { return f.Sync() }
