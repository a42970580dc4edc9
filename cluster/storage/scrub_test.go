package storage

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// testDirectory is a data directory with small segments.
type testDirectory struct {
	*Directory
	t      *testing.T
	cfg    Config
	logged strings.Builder
}

// newTestDirectory creates a directory and stores the entries up to last, one write each.
func newTestDirectory(t *testing.T, store string, last uint64) *testDirectory {
	d := &testDirectory{t: t, cfg: Config{NodeID: "a", Dir: t.TempDir(), LogStore: store, Tuning: DefaultTuning()}}
	d.cfg.Segment, d.cfg.Logger = 16<<10, slog.New(slog.NewTextHandler(&d.logged, nil))
	d.must(d.open())
	t.Cleanup(func() { d.Close() })
	for _, l := range walEntries(1, last) {
		d.must(d.Log.StoreLog(l))
	}
	return d
}

func (d *testDirectory) open() error {
	opened, err := Open(&d.cfg, Hooks{Fsync: func(time.Duration) {}, Leads: func() bool { return false }}, hclog.NewNullLogger())
	if err == nil {
		d.Directory = opened
	}
	return err
}

func (d *testDirectory) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *testDirectory) takeSnapshot(index uint64) {
	_, transport := raft.NewInmemTransport("")
	sink, err := d.Snapshots.Create(1, index, 1, raft.Configuration{}, 1, transport)
	d.must(err)
	d.must(snapshot.Write(sink, fsm.New().Image()))
	d.must(sink.Close())
}

// scrub checks all files of the directory for damage once, and returns the errors that the check logs.
func (d *testDirectory) scrub() string {
	d.logged.Reset()
	d.Scrub(1<<20, func(int64) bool { return true })
	return d.logged.String()
}

// A node starts despite damage to an entry that the snapshot covers, and rejects the same
// damage to any other entry.
func TestAStartNeedsNoEntryThatTheSnapshotCovers(t *testing.T) {
	t.Parallel()
	const last = 2*fillsSegment + 5
	flip := func(t *testing.T, path string, entry uint64) {
		data, _ := os.ReadFile(path) // Change every occurrence of the entry, because Bolt keeps old copies of its pages.
		whole := walEntry(entry).Data
		if err := os.WriteFile(path, bytes.ReplaceAll(data, whole, append(whole[1:], 0)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	remove := func(_ *testing.T, path string, _ uint64) { os.Remove(path) }
	for name, c := range map[string]struct {
		store         string
		entry, intact uint64
		damage        func(t *testing.T, path string, entry uint64)
	}{
		"the last entry":         {WAL, last, last - 1, flip},
		"the last entry in Bolt": {Bolt, last, last - 1, flip},
		"the last segment":       {WAL, last, 1, remove},
		"a sealed segment":       {WAL, 2 * fillsSegment, 1, remove},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, covered := range []uint64{c.entry - 1, c.entry} {
				d := newTestDirectory(t, c.store, last)
				d.takeSnapshot(covered)
				d.Close()
				c.damage(t, d.Log.fileOf(c.entry), c.entry)
				if err := d.open(); (err == nil) != (covered == c.entry) {
					t.Fatalf("with a snapshot of %d entries, the start returns %v", covered, err)
				} else if err != nil {
					continue
				}
				if end, _ := d.Log.LastIndex(); end > 0 { // When Raft starts, it first reads the last entry.
					d.must(d.Log.GetLog(end, new(raft.Log)))
				}
				if err := d.Log.GetLog(c.entry, new(raft.Log)); err != raft.ErrLogNotFound {
					t.Errorf("a follower would be sent the damaged entry: %v", err)
				}
				d.must(d.Log.StoreLog(walEntry(last + 1)))
				d.Close()
				if d.must(d.open()); d.Held != last+1 {
					t.Errorf("the log ends with entry %d", d.Held)
				}
				// Reopening must keep undamaged entries readable, even if the snapshot covers them, because one may hold
				// the last copy of a payload.
				d.must(d.Log.Read(c.intact, new(raft.Log)))
			}
		})
	}
}

func TestTheScrubAcceptsAnIntactLog(t *testing.T) {
	t.Parallel()
	d := newTestDirectory(t, WAL, 2*fillsSegment)
	for step, change := range []func() error{
		func() error { return nil },
		func() error { return d.Log.StoreLogs(walEntries(2*fillsSegment+1, 2*fillsSegment+5)) },
		func() error { return d.Log.DeleteRange(2*fillsSegment+3, 2*fillsSegment+5) },
		func() error { return d.Log.StoreLog(walEntry(2*fillsSegment + 3)) },
		func() error { d.Close(); return d.open() },
		func() error { return d.Log.StoreLog(walEntry(2*fillsSegment + 4)) },
		func() error { d.takeSnapshot(100); return d.Log.DeleteRange(1, 100) },
		func() error { return d.Log.StoreLog(walEntry(101)) },
	} {
		d.must(change())
		if logged := d.scrub(); logged != "" {
			t.Errorf("after step %d: %s", step, logged)
		}
	}
}

func TestTheScrubReportsOtherDeletedFiles(t *testing.T) {
	t.Parallel()
	d := newTestDirectory(t, WAL, 3)
	d.must(os.Remove(d.Log.wal.list.path))
	if logged := d.scrub(); !strings.Contains(logged, "has written it again") {
		t.Errorf("without the list of segments: %s", logged)
	}
	d.must(d.Log.StoreLogs(walEntries(4, 2*fillsSegment)))
	d.must(d.Log.StoreLog(walEntry(2*fillsSegment + 1)))
	d.Close()
	if d.must(d.open()); d.Held != 2*fillsSegment+1 {
		t.Errorf("the log ends with entry %d", d.Held)
	}
	d.must(os.Remove(filepath.Join(d.cfg.Dir, votesFile)))
	d.must(os.Mkdir(filepath.Join(d.cfg.Dir, votesFile), 0o700)) // This keeps the node from writing them again.
	if logged := d.scrub(); !strings.Contains(logged, "Take a backup now") {
		t.Errorf("without the votes: %s", logged)
	}
}
