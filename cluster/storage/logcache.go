package storage

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/internal/budget"
)

const (
	maxCachedEntries = 64
	maxCachedBytes   = 32 << 20
	cachedPart       = 32 // The cache also takes at most 1/cachedPart of the process's memory.
)

// Cache keeps the latest log entries in memory for replication and the state machine. It limits their
// total size. Raft's own cache limits only the number of entries, although one entry can be 32 MiB.
type Cache struct {
	monotonicLog
	most int64 // the size limit in bytes

	mu      sync.RWMutex
	entries []*raft.Log // consecutive entries, oldest first
	bytes   int64
}

// monotonicLog is a log store that reports whether it allows gaps.
type monotonicLog interface {
	raft.LogStore
	raft.MonotonicLogStore
}

func NewCache(log monotonicLog, memory *budget.Memory) *Cache {
	return &Cache{monotonicLog: log, most: memory.Share(cachedPart, maxCachedBytes)}
}

// GetLog implements raft.LogStore.
func (c *Cache) GetLog(index uint64, l *raft.Log) error {
	if held := c.Held(index); held != nil {
		*l = *held
		return nil
	}
	return c.monotonicLog.GetLog(index, l)
}

func (c *Cache) Held(index uint64) *raft.Log {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if len(c.entries) == 0 || index < c.entries[0].Index || index > c.entries[len(c.entries)-1].Index {
		return nil
	}
	return c.entries[index-c.entries[0].Index]
}

// StoreLog implements raft.LogStore.
func (c *Cache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (c *Cache) StoreLogs(logs []*raft.Log) error {
	if err := c.monotonicLog.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if n := len(c.entries); n > 0 && l.Index != c.entries[n-1].Index+1 {
			c.entries, c.bytes = nil, 0
		}
		c.entries = append(c.entries, l)
		c.bytes += int64(len(l.Data))
	}
	for len(c.entries) > maxCachedEntries || c.bytes > c.most {
		c.bytes -= int64(len(c.entries[0].Data))
		c.entries[0] = nil // Let the garbage collector free the entry.
		c.entries = c.entries[1:]
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (c *Cache) DeleteRange(minIndex, maxIndex uint64) error {
	c.mu.Lock()
	c.entries, c.bytes = nil, 0
	c.mu.Unlock()
	return c.monotonicLog.DeleteRange(minIndex, maxIndex)
}
