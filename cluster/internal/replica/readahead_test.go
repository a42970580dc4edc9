package replica

import (
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/budget"
)

type plainLog struct{ *raft.InmemStore }

func (plainLog) IsMonotonic() bool { return false }

// Only reads of large committed entries wait for the state machine.
func TestReadAhead(t *testing.T) {
	store := storage.NewCache(plainLog{raft.NewInmemStore()}, nil)
	const last = 2 * largeEntriesRead
	for i := uint64(1); i <= last; i++ {
		if err := store.StoreLog(&raft.Log{Index: i, Data: make([]byte, largeEntryBytes)}); err != nil {
			t.Fatal(err)
		}
	}
	var applied atomic.Uint64
	var moved lifecycle.Broadcast
	stop := make(chan struct{})
	r := &readAhead{store, func() uint64 { return last - 1 }, applied.Load, &moved, stop, largeEntriesRead, largeEntryBytes}
	read := func(index uint64) <-chan error {
		done := make(chan error, 1)
		go func() { done <- r.GetLog(index, new(raft.Log)) }()
		return done
	}
	for _, index := range []uint64{largeEntriesRead, last} {
		if err := <-read(index); err != nil {
			t.Fatal(err)
		}
	}
	waits := read(largeEntriesRead + 5)
	for i := uint64(1); i <= 4; i++ {
		applied.Store(i)
		moved.Fire()
		select {
		case <-waits:
			t.Fatalf("with %d entries applied, one is read that is %d ahead", i, largeEntriesRead+5-i)
		default:
		}
	}
	applied.Store(5)
	moved.Fire()
	if err := <-waits; err != nil {
		t.Fatal(err)
	}
	waits = read(last - 1)
	close(stop)
	if err := <-waits; err != nil {
		t.Fatal(err)
	}
}

func TestReadAheadTakesASmallPartOfAnyMemory(t *testing.T) {
	for _, limit := range []int64{64 << 20, 256 << 20, 4 << 30} {
		replica := &Replica{cfg: Config{Memory: budget.New(limit, func() int64 { return 0 })}}
		r := replica.ThrottleLog(nil, nil).(*readAhead)
		if unhindered := int64(r.largeBytes) * raftReadsAhead; unhindered > limit/readAheadPart {
			t.Errorf("with %d bytes of memory, Raft may read %d ahead", limit, unhindered)
		}
	}
}
