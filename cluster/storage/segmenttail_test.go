package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// endedList is a WAL metadata store that simulates a crash when the first segment is full: it fails to
// save any segment list that includes a second segment.
type endedList struct{ metadb.BoltMetaDB }

func (l *endedList) CommitState(s types.PersistentState) error {
	if len(s.Segments) > 1 {
		return errors.New("the process has ended")
	}
	return l.BoltMetaDB.CommitState(s)
}

const entryBytes = 1000

func walEntry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{byte(index)}, entryBytes)}
}

func walEntries(from, to uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, walEntry(i))
	}
	return logs
}

// logOfEarlierVersion writes log entries as the first release does, and returns the path of the segment.
// If the entries fill the segment, logOfEarlierVersion simulates a crash before the WAL's metadata records
// the segment as sealed.
func logOfEarlierVersion(t *testing.T, dir string, entries uint64) string {
	t.Helper()
	storeAsEarlierVersion(t, dir, walEntries(1, entries)...)
	return onlyFile(t, filepath.Join(dir, "*.wal"))
}

func storeAsEarlierVersion(t *testing.T, dir string, logs ...*raft.Log) {
	t.Helper()
	w, err := wal.Open(dir, wal.WithSegmentSize(16<<10), wal.WithLogger(hclog.NewNullLogger()),
		wal.WithSegmentFiler(segment.NewFiler(dir, fs.New())), wal.WithMetaStore(new(endedList)))
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range logs {
		if err := w.StoreLog(l); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

const fillsSegment = 16 // the number of entries that fill one segment

func overwrite(t *testing.T, path string, data []byte, at int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(data, at); err != nil {
		t.Fatal(err)
	}
}

// position returns the offset of data in a file.
func position(t *testing.T, path string, data []byte) int64 {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(content, data)
	if at < 0 {
		t.Fatalf("%s does not hold %.10q", path, data)
	}
	return int64(at)
}

// The log accepts new entries after a torn write, wherever that write was cut off.
func TestALogAcceptsWritesAfterATornWrite(t *testing.T) {
	t.Parallel()
	// This data looks like raft-wal's entry and commit frames.
	frames := bytes.Repeat([]byte{1, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 1, 0, 0, 0}, 300)
	for _, c := range []struct {
		name          string
		entries, want uint64
		lose          func(t *testing.T, segment string) // simulates the effect of a power failure
	}{
		{"not at all", 5, 5, nil},
		{"before a full segment was listed", fillsSegment, fillsSegment, nil},
		{"in the write that fills a segment", fillsSegment, fillsSegment - 1, func(t *testing.T, segment string) {
			overwrite(t, segment, make([]byte, 512), position(t, segment, walEntry(fillsSegment).Data)+100)
		}},
		{"and left what reads as entries", 5, 5, func(t *testing.T, segment string) {
			storeAsEarlierVersion(t, filepath.Dir(segment), &raft.Log{Index: 6, Term: 1, Data: frames})
			overwrite(t, segment, make([]byte, 64), position(t, segment, frames)+int64(len(frames)))
		}},
		{"in its first write", 1, 0, func(t *testing.T, segment string) {
			overwrite(t, segment, make([]byte, 512), position(t, segment, walEntry(1).Data)+100)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			segment := logOfEarlierVersion(t, dir, c.entries)
			if c.lose != nil {
				c.lose(t, segment)
			}
			last := c.want
			full := openWALOn(t, dir, fullFS{fs.New()})
			if got, err := full.LastIndex(); errors.Join(err, full.Close()) != nil || got != last {
				t.Fatalf("on a full disk, the log ends with %d, want %d; %v", got, last, err)
			}
			for _, writes := range []int{1, fillsSegment, 1} { // the number of writes after each start
				w := openTestWAL(t, dir)
				if got, err := w.LastIndex(); err != nil || got != last {
					t.Fatalf("the log ends with %d, want %d; %v", got, last, err)
				}
				for range writes {
					last++
					if err := w.StoreLogs([]*raft.Log{walEntry(last)}); err != nil {
						t.Fatalf("entry %d: %v", last, err)
					}
				}
				for i := uint64(1); i <= last; i++ {
					var l raft.Log
					if err := w.GetLog(i, &l); err != nil || !bytes.Equal(l.Data, walEntry(i).Data) {
						t.Errorf("entry %d holds %.3q, %v", i, l.Data, err)
					}
				}
				if err := w.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// fullFS has no space for another file.
type fullFS struct{ types.VFS }

func (fullFS) Create(string, string, uint64) (types.WritableFile, error) { return nil, diskFull }

func openTestWAL(t *testing.T, dir string) LogStore {
	t.Helper()
	return openWALOn(t, dir, DefaultTuning().Files)
}

func openWALOn(t *testing.T, dir string, files types.VFS) LogStore {
	t.Helper()
	mark, err := OpenLogMark(filepath.Join(t.TempDir(), MarkFile))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mark.Close() })
	tuned := DefaultTuning()
	tuned.Segment, tuned.Files = 16<<10, files
	w, err := openWAL(dir, tuned, &lateFlush{fault: newDiskFault(nil, nil)}, mark, 0, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func onlyFile(t *testing.T, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) != 1 {
		t.Fatalf("%s: %v, %v", pattern, paths, err)
	}
	return paths[0]
}
