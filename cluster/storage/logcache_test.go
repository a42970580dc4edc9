package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// countedLog counts its reads.
type countedLog struct {
	*raft.InmemStore
	reads int
}

func (*countedLog) IsMonotonic() bool { return false }

func (l *countedLog) GetLog(index uint64, log *raft.Log) error {
	l.reads++
	return l.InmemStore.GetLog(index, log)
}

// The cache keeps the latest entries within its size limit, and drops deleted ones.
func TestLogCache(t *testing.T) {
	store := &countedLog{InmemStore: raft.NewInmemStore()}
	c := NewCache(store, budget.New(100*cachedPart, func() int64 { return 0 }))
	read := func(index uint64, size, reads int) {
		t.Helper()
		var l raft.Log
		store.reads = 0
		if err := c.GetLog(index, &l); err != nil || l.Index != index || len(l.Data) != size || store.reads != reads {
			t.Errorf("entry %d: %d, %d bytes, %d reads of the store, %v", index, l.Index, len(l.Data), store.reads, err)
		}
	}
	write := func(index uint64, size int) {
		t.Helper()
		if err := c.StoreLog(&raft.Log{Index: index, Data: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
	for i := range uint64(4) {
		write(i+1, 40)
	}
	read(1, 40, 1)
	read(3, 40, 0)
	read(4, 40, 0)
	write(5, 101) // This entry alone exceeds the limit.
	read(5, 101, 1)
	write(6, 1)
	read(6, 1, 0)
	if err := c.DeleteRange(6, 6); err != nil {
		t.Fatal(err)
	}
	if err := c.GetLog(6, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry that was deleted is still there: %v", err)
	}
	write(6, 2)
	read(6, 2, 0)
}
