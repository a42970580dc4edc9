package storage

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A sealed segment stays readable after its writer is released.
func TestASealedSegmentStaysReadable(t *testing.T) {
	staged := new(stagedEntries)
	filer := segmentFiler{Filer: segment.NewFiler(t.TempDir(), fs.New()), staged: staged}
	info := types.SegmentInfo{ID: 1, BaseIndex: 5, MinIndex: 5, Codec: 1, SizeLimit: 64 << 10}
	w, err := filer.Create(info)
	if err != nil {
		t.Fatal(err)
	}
	entry := func(index uint64) []byte { return bytes.Repeat([]byte{byte(index)}, 1000) }
	next := info.BaseIndex
	for sealed := false; !sealed; next++ {
		staged.entries = []types.LogEntry{{Index: next, Data: entry(next)}}
		if err := w.Append([]types.LogEntry{{Index: next}}); err != nil {
			t.Fatal(err)
		}
		if sealed, _, err = w.Sealed(); err != nil {
			t.Fatal(err)
		}
	}
	if w.(*tailSegment).now.Load().writer != nil {
		t.Error("it keeps its writer")
	}
	if err := w.Append([]types.LogEntry{{Index: next, Data: entry(next)}}); !errors.Is(err, types.ErrSealed) || w.LastIndex() != next-1 {
		t.Errorf("it ends with entry %d, want %d, and answers another with %v", w.LastIndex(), next-1, err)
	}
	for i := info.BaseIndex; i < next; i++ {
		got, err := w.GetLog(i)
		if err != nil || !bytes.Equal(got.Bs, entry(i)) {
			t.Fatalf("entry %d: %v", i, err)
		}
		got.Close()
	}
}
