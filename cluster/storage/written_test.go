package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft-wal/types"
)

// unflushed is a file that reveals an fsync that was not deferred. Its Sync always fails, so a wrapper's
// Sync succeeds only if it puts off the call.
type unflushed struct{ types.WritableFile }

func (unflushed) Sync() error { return errors.New("flushed at once") }

// An update of the WAL's list of segments waits for the pending fsync, so that no segment is listed as
// sealed before it is durable. The update must not wait for a write that has begun but has not yet written
// to a file. That write may itself be waiting for the update, so the two would deadlock.
func TestTheSegmentListWaitsForTheFsync(t *testing.T) {
	late := &lateFlush{fault: newDiskFault(nil, nil)}
	file := &lateFile{unflushed{}, late}
	f := late.begin(7)
	if err := late.written(); err != nil {
		t.Error(err)
	}
	if err := file.Sync(); err != nil {
		t.Fatal(err)
	}
	listed := make(chan struct{})
	go func() {
		if err := late.written(); err != nil {
			t.Error(err)
		}
		if late.current.Load() != nil {
			t.Error("a segment is listed before it is flushed")
		}
		close(listed)
	}()
	late.end(f)
	<-listed
	if late.deferSync(file) {
		t.Error("a flush was put off after the write")
	}
}
