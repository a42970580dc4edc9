//go:build !linux

package backlog

// evict does nothing: on this system, the scrubber may read from the page cache.
func (f *file) evict(_, _ int64) {}

// punch does nothing: on this system, only whole files are freed.
func (f *file) punch(_, _ int64) {}
