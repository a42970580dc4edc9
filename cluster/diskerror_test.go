package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// brokenStable is a stable store that can fail to write votes.
type brokenStable struct {
	raft.StableStore
	broken atomic.Bool
}

func (b *brokenStable) Set(key, val []byte) error {
	if b.broken.Load() {
		return &os.PathError{Op: "write", Path: "votes.db", Err: syscall.EIO}
	}
	return b.StableStore.Set(key, val)
}

// brokenLog is a log store that returns the errors that the test sets.
type brokenLog struct {
	storage.LogStore
	write, read atomic.Pointer[error]
}

func (b *brokenLog) StoreLogs(logs []*raft.Log) error {
	if err := b.write.Load(); err != nil {
		return *err
	}
	return b.LogStore.StoreLogs(logs)
}

func (b *brokenLog) GetLog(index uint64, l *raft.Log) error {
	if err := b.read.Load(); err != nil {
		return *err
	}
	return b.LogStore.GetLog(index, l)
}

// A node that cannot store its vote stops with a one-line error, instead of the panic that Raft would
// raise. The other nodes keep running.
func TestVotesCannotBeWritten(t *testing.T) {
	virtual(t, func(t *testing.T) {
		disks := make(map[string]*brokenStable)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			cfg.tuning.WrapVotes = func(s raft.StableStore) raft.StableStore {
				disks[name] = &brokenStable{StableStore: s}
				return disks[name]
			}
		})
		makeQueue(t, c.nodes["a"], "q")
		victim := c.otherNames(name(c.leader()))[0]
		n := c.nodes[victim]
		disks[victim].broken.Store(true)
		_ = c.leader().leader.HandOver(within(t), mesh.AnyVoter) // Any transfer starts a new term, which the node must store.
		mustFailWith(t, n, "votes.db", "rejects writes", "start the node again")
		rest := c.leader(victim)
		retryUntilKnown(t, rest, keyed("q", "k", ""))
		c.stop(victim) // The failed node must shut down without hanging.
	})
}

func mustFailWith(t *testing.T, n *Node, parts ...string) {
	t.Helper()
	select {
	case err := <-n.Failed():
		for _, p := range parts {
			if !strings.Contains(err.Error(), p) {
				t.Errorf("%q does not say %q", err, p)
			}
		}
		if strings.Contains(err.Error(), "damaged: ") || strings.Contains(err.Error(), "\n") {
			t.Errorf("failed with %q", err)
		}
	case <-within(t).Done():
		t.Fatal("the node goes on")
	}
}

// A leader stops if it cannot write its log, but keeps running if the disk is only full. The
// key of a send that was not stored can be used again.
func TestLogCannotBeWritten(t *testing.T) {
	virtual(t, func(t *testing.T) {
		logs := make(map[string]*brokenLog)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
				logs[name] = &brokenLog{LogStore: s}
				return logs[name]
			}
		})
		makeQueue(t, c.nodes["a"], "q")
		full, broken := error(syscall.ENOSPC), fmt.Errorf("append: %w", syscall.EIO)

		follower := c.otherNames(name(c.leader()))[0]
		logs[follower].write.Store(&full)
		retryUntilKnown(t, c.leader(follower), keyed("q", "k1", ""))
		logs[follower].write.Store(nil)
		c.leader()
		c.settled()

		leader := c.leader()
		logs[name(leader)].write.Store(&full)
		cmd := keyed("q", "k2", "")
		if r, err := leader.attempt(within(t), &cmd); err == nil {
			t.Errorf("answered %+v without a log", r)
		}
		logs[name(leader)].write.Store(nil)
		if r := retryUntilKnown(t, leader, cmd); r.Code != fsm.CodeOK {
			t.Errorf("retry of what was not stored: %+v", r)
		}

		leader = c.leader()
		logs[name(leader)].write.Store(&broken)
		cmd = keyed("q", "k3", "")
		go leader.attempt(within(t), &cmd)
		mustFailWith(t, leader, "log", "rejects writes")
		next := c.leader(name(leader))
		retryUntilKnown(t, next, keyed("q", "k3", ""))
		if s := stats(t, next, "q"); s.Total != 3 {
			t.Errorf("%d messages, want 3", s.Total)
		}
		c.stop(name(leader))
	})
}

// The disk stores an entry, but has no space for the mark file, which records the index of the log's last
// entry. The node must stop, because returning an error would make Raft assume that the entry was not
// stored. After a restart, the node has the entry.
func TestNoSpaceForTheLogMark(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const full = "/dev/full"
		if _, err := os.Stat(full); err != nil {
			t.Skip("this test needs Linux:", err)
		}
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		victim := c.otherNames(name(c.leader()))[0]
		c.stop(victim)
		mark := filepath.Join(c.dir, victim, storage.MarkFile)
		if err := errors.Join(os.Rename(mark, mark+".kept"), os.Symlink(full, mark)); err != nil {
			t.Fatal(err)
		}
		n := c.start(victim)
		retryUntilKnown(t, c.leader(victim), keyed("q", "k", ""))
		mustFailWith(t, n, mark, "the disk is full", "start the node again")
		c.stop(victim)
		if err := os.Rename(mark+".kept", mark); err != nil {
			t.Fatal(err)
		}
		c.start(victim)
		c.settled()
	})
}

// fullFS is a file system that can refuse to create files for lack of space.
type fullFS struct {
	types.VFS
	full    atomic.Bool
	left    uint64 // the size of the largest file that fits while the disk is full
	refused atomic.Int64
}

func (f *fullFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if f.full.Load() && size > f.left {
		f.refused.Add(1)
		return nil, syscall.ENOSPC
	}
	return f.VFS.Create(dir, name, size)
}

func TestADeleteNeedsNoSpaceForAWholeSegment(t *testing.T) {
	virtual(t, func(t *testing.T) {
		disk := &fullFS{VFS: storage.DefaultTuning().Files, left: 512 << 10}
		c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.Files = disk })
		makeQueue(t, c.leader(), "q")
		makeQueue(t, c.leader(), "old")
		disk.full.Store(true)
		mustDo(t, c.leader(), keyed("old", "fills the segment", filler.Text(1<<20)))
		mustDo(t, c.leader(), fsm.Command{Op: fsm.OpDeleteQueue, Queue: "old"})
		mustDo(t, c.leader(), keyed("q", "extends the short segment", filler.Text(400<<10)))
		c.stop("a")
		c.start("a")
		if s := stats(t, c.leader(), "q"); s.Total != 1 || disk.refused.Load() == 0 {
			t.Errorf("%d messages are left after %d refused segments", s.Total, disk.refused.Load())
		}
	})
}

// A follower that cannot create a log segment continues once there is space again.
func TestNoSpaceForAnotherSegment(t *testing.T) {
	virtual(t, func(t *testing.T) {
		disks := make(map[string]*fullFS)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			disks[name] = &fullFS{VFS: cfg.tuning.Files}
			cfg.tuning.Files, cfg.tuning.Segment = disks[name], 16<<10
		})
		leader := c.leader()
		makeQueue(t, leader, "q")
		disk := disks[c.otherNames(name(leader))[0]]
		disk.full.Store(true)
		await.Until(t, "a write finds no segment", func() bool {
			mustDo(t, leader, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: filler.Text(4000)})
			return disk.refused.Load() > 1
		})
		disk.full.Store(false)
		c.settled()
	})
}

// If a write fails for lack of space right after a truncation, the node stops. Raft updates its last index
// only after a successful write, so it would assume that the truncated entries still exist. If there was
// no truncation, Raft may retry the write.
func TestNoSpaceAfterALogTruncation(t *testing.T) {
	virtual(t, func(t *testing.T) {
		full := error(syscall.ENOSPC)
		var disk *brokenLog
		cfg := alone(t.TempDir(), "")
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
			disk = &brokenLog{LogStore: s}
			return disk
		}
		s := openTestStorage(t, cfg)
		defer s.end()
		if err := s.Log.StoreLogs(someEntries(1, 5)); err != nil {
			t.Fatal(err)
		}
		disk.write.Store(&full)
		if err := s.Log.StoreLogs(someEntries(6, 6)); !storage.IsNoSpace(err) {
			t.Errorf("without room: %v", err)
		}
		if err := s.Log.DeleteRange(4, 5); err != nil {
			t.Fatal(err)
		}
		go s.Log.StoreLogs(someEntries(4, 4))
		if err := s.failure(t); !storage.IsNoSpace(err) || !strings.Contains(err.Error(), "start the node again") {
			t.Errorf("it fails with %v", err)
		}
	})
}

// At startup, an I/O error must be reported differently from a damaged file.
func TestDiskFailsAtStart(t *testing.T) {
	virtual(t, func(t *testing.T) {
		dir := dataDir(t, storage.Bolt)
		cfg := alone(dir, storage.Bolt)
		broken := fmt.Errorf("read: %w", syscall.EIO)
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
			b := &brokenLog{LogStore: s}
			b.read.Store(&broken)
			return b
		}
		n, err := Start(t.Context(), cfg)
		if err == nil {
			n.Shutdown(t.Context())
			t.Fatal("it started")
		}
		if d := (storage.DiskError{}); !errors.As(err, &d) || strings.Contains(err.Error(), "empty") || !strings.Contains(err.Error(), "log.db") {
			t.Errorf("it says %v", err)
		}
		// The I/O error must also be reported as such if Raft is the first to encounter it, when it replays the log.
		cfg = alone(dir, storage.Bolt)
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore { return &failingLater{LogStore: s} }
		n, err = Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Shutdown(within(t))
		select {
		case err = <-n.Failed():
		case <-within(t).Done():
			t.Fatal("it keeps running")
		}
		if d := (storage.DiskError{}); !errors.As(err, &d) {
			t.Errorf("it says %v", err)
		}
	})
}

// failingLater is a log store that can read each entry only once.
type failingLater struct {
	storage.LogStore
	read sync.Map
}

func (f *failingLater) GetLog(index uint64, l *raft.Log) error {
	if _, again := f.read.LoadOrStore(index, true); again {
		return syscall.EIO
	}
	return f.LogStore.GetLog(index, l)
}
