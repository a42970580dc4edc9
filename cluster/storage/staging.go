package storage

import (
	"bytes"
	"sync"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/cluster/internal/scratch"
)

// stagingWAL is a WAL that encodes its entries in one reused buffer, whereas raft-wal allocates a buffer
// for each entry. A custom codec could avoid those allocations, but would change the file format.
// stagingWAL therefore passes entries without data to raft-wal, and [tailSegment] writes the encoded
// entries in their place.
type stagingWAL struct {
	*wal.WAL
	staged *stagedEntries
	list   *segmentList
	gapEnd uint64 // the index of the last entry in a segment that could not be opened at startup, or 0 if all were opened; see [lostSegments]
}

// stagedEntries holds the encoded entries of the write in progress.
type stagedEntries struct {
	mu      sync.Mutex // held during a write
	buf     scratch.Buffer
	entries []types.LogEntry
}

// StoreLog implements raft.LogStore.
func (w *stagingWAL) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (w *stagingWAL) StoreLogs(logs []*raft.Log) error {
	s := w.staged
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.reset()
	size := 0
	for _, l := range logs {
		size += len(l.Data) + logOverheadBytes
	}
	buf, empty := bytes.NewBuffer(s.buf.Get(size)), make([]*raft.Log, len(logs))
	for i, l := range logs {
		start := buf.Len()
		if err := new(wal.BinaryCodec).Encode(l, buf); err != nil {
			return err
		}
		// The slice stays valid even if the buffer grows later, because it keeps pointing into the old array.
		s.entries = append(s.entries, types.LogEntry{Index: l.Index, Data: buf.Bytes()[start:]})
		empty[i] = &raft.Log{Index: l.Index}
	}
	return w.WAL.StoreLogs(empty)
}

// seal ends the last segment, so that the next entry begins a new file. raft-wal has no method for
// that. seal therefore makes a write without staged entries, which [tailSegment] takes as the
// signal to seal the segment.
func (w *stagingWAL) seal(last uint64) error {
	w.staged.mu.Lock()
	defer w.staged.mu.Unlock()
	return w.WAL.StoreLogs([]*raft.Log{{Index: last + 1}})
}

func (s *stagedEntries) reset() {
	clear(s.entries)
	s.entries = s.entries[:0]
}

// replace returns the encoded entries that must be written in place of the WAL's placeholders, which are
// entries with the same indexes but no data. It is called only during [stagingWAL.StoreLogs].
func (s *stagedEntries) replace(empty []types.LogEntry) []types.LogEntry {
	first := empty[0].Index - s.entries[0].Index
	return s.entries[first:][:len(empty)]
}
