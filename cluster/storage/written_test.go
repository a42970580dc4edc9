package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft-wal/types"
)

// unflushed is a file whose fsync always fails. If the code under test runs an fsync immediately instead
// of deferring it, the test sees the error.
type unflushed struct{ types.WritableFile }

func (unflushed) Sync() error { return errors.New("flushed at once") }

// An update of the WAL's list of segments waits for the pending fsync, so that no segment is listed as
// sealed before it is durable. The update must not wait if the current write has no data yet, because that
// write may itself be waiting for the update.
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
