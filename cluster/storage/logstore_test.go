package storage

import (
	"errors"
	"log/slog"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// racingStore simulates a deletion that races with a read. It runs a function during the next read, and
// that read then fails because its file is closed.
type racingStore struct {
	LogStore
	during func()
}

func (s *racingStore) GetLog(index uint64, l *raft.Log) error {
	during := s.during
	if during == nil {
		return s.LogStore.GetLog(index, l)
	}
	s.during = nil
	during()
	return os.ErrClosed
}

func TestReadThatRacesWithCompaction(t *testing.T) {
	store := new(racingStore)
	cfg := Config{NodeID: "a", Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), Tuning: DefaultTuning()}
	cfg.WrapLog = func(inner LogStore) LogStore {
		store.LogStore = inner
		return store
	}
	hooks := Hooks{Fsync: func(time.Duration) {}, Leads: func() bool { return false }, Silence: func(bool) {}, Fatal: func(error) {}}
	dir, err := Open(&cfg, hooks, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for index := range uint64(5) {
		if err := dir.Log.StoreLog(&raft.Log{Index: index + 1, Term: 1}); err != nil {
			t.Fatal(err)
		}
	}
	compact := func(index uint64) func() {
		return func() {
			if err := dir.Log.DeleteRange(index, index); err != nil {
				t.Error(err)
			}
		}
	}

	var l raft.Log
	store.during = compact(1)
	if err := dir.Log.Read(1, &l); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry that was compacted: %v", err)
	}
	store.during = compact(2)
	if err := dir.Log.Read(4, &l); err != nil || l.Index != 4 {
		t.Errorf("an entry that was kept: index %d, %v", l.Index, err)
	}
	store.during = func() {}
	if err := dir.Log.Read(4, &l); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a failure without compaction: %v", err)
	}
}

type fullStore struct{ LogStore }

func (fullStore) StoreLogs([]*raft.Log) error { return syscall.ENOSPC }

func TestALeaderWithoutSpaceForAConfigurationStops(t *testing.T) {
	cfg := Config{NodeID: "a", Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), Tuning: DefaultTuning()}
	cfg.WrapLog = func(inner LogStore) LogStore { return fullStore{inner} }
	fatal, returned := make(chan error, 1), make(chan error, 1)
	hooks := Hooks{Fsync: func(time.Duration) {}, Leads: func() bool { return true }, Fatal: func(err error) { fatal <- err }, Stop: t.Context().Done()}
	dir, err := Open(&cfg, hooks, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := dir.Log.StoreLog(&raft.Log{Index: 1, Term: 1}); !IsNoSpace(err) || !IsNoSpace(dir.Log.WriteFailure()) {
		t.Fatalf("a command gets %v, and the log reports %v", err, dir.Log.WriteFailure())
	}
	go func() { returned <- dir.Log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration}) }()
	select {
	case err := <-fatal:
		if !IsNoSpace(err) {
			t.Errorf("the node stops with %v", err)
		}
	case err := <-returned:
		t.Errorf("Raft gets %v, and adopts the configuration", err)
	}
}

// A node with a nearly full disk may remove all entries that its snapshot covers. Here those are entries 1
// to 4, so only entry 5 remains. If that entry conflicts with the leader's log, Raft deletes everything
// that is left. Unlike Raft's request to clear the log after a snapshot, this deletion must not be
// ignored.
func TestAConflictRemovesALogThatBeginsAfterTheSnapshot(t *testing.T) {
	cfg := Config{NodeID: "a", Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), Tuning: DefaultTuning()}
	dir, err := Open(&cfg, Hooks{Fsync: func(time.Duration) {}, Leads: func() bool { return false }}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := dir.Log.StoreLogs(walEntries(1, 5)); err != nil {
		t.Fatal(err)
	}
	dir.Log.Replaced(&raft.SnapshotMeta{Index: 4, Term: 1})
	if err := errors.Join(dir.Log.DeleteRange(1, 4), dir.Log.DeleteRange(5, 5)); err != nil {
		t.Fatal(err)
	}
	if last, err := dir.Log.LastIndex(); last != 0 || err != nil {
		t.Errorf("the log still ends with entry %d: %v", last, err)
	}
}

// undeletableStore is a log store whose disk fails when entries are removed.
type undeletableStore struct{ LogStore }

func (undeletableStore) DeleteRange(_, _ uint64) error { return syscall.EIO }

// Open removes the log entries that are left over from before a snapshot. If the disk fails at that point,
// Open must return the error. It must not call Hooks.Fatal, because there is no running node to stop yet.
func TestOpenReturnsTheErrorOfRemovingOldEntries(t *testing.T) {
	for name, c := range map[string]struct {
		store    string
		afterGap uint64
	}{
		"the log ends before the snapshot": {store: WAL},
		"the log has a gap":                {store: Bolt, afterGap: 10},
	} {
		t.Run(name, func(t *testing.T) {
			d := newTestDirectory(t, c.store, 5)
			if c.afterGap > 0 {
				d.must(d.Log.StoreLog(walEntry(c.afterGap)))
			}
			d.takeSnapshot(10)
			d.Close()

			d.cfg.WrapLog = func(inner LogStore) LogStore { return undeletableStore{inner} }
			hooks := Hooks{Fatal: func(err error) { t.Fatalf("Open would block forever after reporting: %v", err) }}
			if _, err := Open(&d.cfg, hooks, hclog.NewNullLogger()); !errors.As(err, new(DiskError)) || !errors.Is(err, syscall.EIO) {
				t.Errorf("Open returns %v", err)
			}

			d.cfg.WrapLog = nil
			d.must(d.open())
			if first, err := d.Log.FirstIndex(); first != c.afterGap || err != nil {
				t.Errorf("on a working disk, the log begins with entry %d: %v", first, err)
			}
		})
	}
}
