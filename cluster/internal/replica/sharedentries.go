package replica

import (
	"runtime"
	"sync/atomic"
	"unsafe"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	minSharedEntryBytes = 16 << 10
	// Log entries that stored messages point into may use 1/sharedPart of the process's memory.
	sharedPart     = 8
	maxSharedBytes = 4 << 30
)

// sharedEntries lets stored messages point into the log entries that contained them, which saves a copy of
// each payload on each node. A single remaining message then keeps its whole entry in memory, so the total
// size of shared entries is limited. Beyond that limit, payloads are copied.
type sharedEntries struct {
	limit int64
	bytes atomic.Int64 // the size of the shared entries that are not garbage collected yet
}

// decode decodes entry into b. If the entry is large and s has room for it, the payloads in b point into
// the entry instead of being copied. The entry's bytes then count against s.limit until its allocation is
// garbage collected, so that allocation must hold no other data.
func (s *sharedEntries) decode(b *fsm.Batch, entry []byte) error {
	size := int64(cap(entry))
	if size < minSharedEntryBytes || s.bytes.Load()+size > s.limit {
		return b.Decode(entry, "")
	}
	s.bytes.Add(size)
	runtime.AddCleanup(&entry[0], func(size int64) { s.bytes.Add(-size) }, size)
	return b.Decode(entry, asString(entry))
}

// asString returns b without a copy. Nothing may change b while any part of the string is in use.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
