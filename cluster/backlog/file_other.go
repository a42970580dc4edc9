//go:build !linux

package backlog

// evict would drop a part of the file from the page cache. It does nothing on this system, so the
// [Scrubber] may read from the page cache instead of the disk.
func (f *file) evict(_, _ int64) {}

// punch would free the disk space of a part of the file. It does nothing on this system, so space is freed
// only when a whole file is deleted.
func (f *file) punch(_, _ int64) {}
