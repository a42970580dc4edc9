package storage

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestOnlyASnapshotInProgressIsUnfinished(t *testing.T) {
	const size = 1 << 20
	s, err := newSnapshotStore(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	library, err := s.library()
	if err != nil {
		t.Fatal(err)
	}
	sink, err := library.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if got := s.UnfinishedBytes(); got < size || got > 2*size {
		t.Errorf("%d bytes are written, but %d are counted", size, got)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	if got := s.UnfinishedBytes(); got != 0 {
		t.Errorf("%d bytes of a complete snapshot are counted", got)
	}
}
