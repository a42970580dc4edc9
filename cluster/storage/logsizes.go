package storage

import (
	"io/fs"
	"path/filepath"
	"slices"
	"sort"
	"sync"
)

// sizeMarkBytes is the maximum number of log bytes between two consecutive positions that [logSizes]
// remembers, unless a single write is larger.
const sizeMarkBytes = 128 << 10

// logSizes converts a number of bytes to a number of log entries. Raft's setting for how much log to
// retain is a number of entries, but entry sizes range from bytes to megabytes.
type logSizes struct {
	mu    sync.Mutex
	marks []sizeMark // byte positions of sampled entries, ascending; the last is the end of the log
}

// sizeMark is the position of an entry's end, counted in bytes from an arbitrary origin.
type sizeMark struct {
	index uint64
	at    int64
}

// add records entries that were appended, possibly in place of earlier ones.
func (s *logSizes) add(first, last uint64, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.marks)
	for n > 0 && s.marks[n-1].index >= first {
		n--
	}
	var at int64
	if n > 0 {
		at = s.marks[n-1].at
	}
	switch {
	case n == 0 || s.marks[n-1].index != first-1:
		s.marks = append(s.marks[:n], sizeMark{first - 1, at})
	case n > 1 && at+bytes-s.marks[n-2].at <= sizeMarkBytes:
		s.marks = s.marks[:n-1]
	default:
		s.marks = s.marks[:n]
	}
	s.marks = append(s.marks, sizeMark{last, at + bytes})
}

// within returns how many of the newest entries fit into the given number of bytes. The argument first is
// the index of the log's first entry.
func (s *logSizes) within(first uint64, bytes int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.marks) == 0 {
		return 0
	}
	held := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].index >= first })
	s.marks = slices.Delete(s.marks, 0, max(held-1, 0))
	end := s.marks[len(s.marks)-1]
	from := end.at - bytes
	i := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].at >= from })
	if start := s.marks[0]; i == 0 {
		return uint64(float64(end.index-start.index) * float64(bytes) / float64(max(end.at-start.at, 1)))
	}
	before, after := s.marks[i-1], s.marks[i]
	share := float64(after.at-from) / float64(after.at-before.at)
	return end.index - after.index + uint64(share*float64(after.index-before.index))
}

// EntriesWithin returns how many of the newest entries fit into the given number of bytes. If the whole
// log fits, it assumes that the remaining space holds entries of the average size.
func (s *checkedLog) EntriesWithin(bytes int64) uint64 {
	// After an error, first is 0. That is harmless: within uses it only to forget the sizes of deleted
	// entries, which a later call can do.
	first, _ := s.FirstIndex()
	return s.sizes.within(first, bytes)
}

// count records the size of entries that were just appended, or that were read from the log at startup.
func (s *checkedLog) count(first, last uint64, bytes int64) {
	s.Bytes.Add(bytes)
	s.Entries.Add(int64(last - first + 1))
	s.sizes.add(first, last, bytes)
}

// countUnread records the size of the entries that are not read at startup because the snapshot covers
// them. Their size is unknown, so countUnread uses the size of all log files. That overestimate can only
// make the node truncate the log sooner.
func (s *checkedLog) countUnread(first, last uint64) {
	if first > 0 && first <= last {
		s.sizes.add(first, last, DiskTaken(s.Path))
	}
}

// DiskTaken returns the size of the files under path. It ignores files that are removed
// meanwhile.
func DiskTaken(path string) (bytes int64) {
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
