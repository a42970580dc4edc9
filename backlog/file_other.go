//go:build !linux

package backlog

// evict does nothing on this system, so the scrubber may read from the page cache instead of the disk.
func (f *file) evict(_, _ int64) {}

// punch does nothing on this system, so disk space is freed only when a whole file is deleted.
func (f *file) punch(_, _ int64) {}
