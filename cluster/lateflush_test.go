package cluster

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// gatedFS is a file system whose fsyncs can be blocked or made to fail.
type gatedFS struct {
	types.VFS
	gate chan error // holds the result of the next fsync; fsyncs block while it is empty
}

func newGatedFS(below types.VFS) *gatedFS {
	g := &gatedFS{below, make(chan error, 1)}
	g.gate <- nil
	return g
}

func (g *gatedFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := g.VFS.Create(dir, name, size)
	return &gatedFile{f, g}, err
}

func (g *gatedFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := g.VFS.OpenWriter(dir, name)
	return &gatedFile{f, g}, err
}

type gatedFile struct {
	types.WritableFile
	fs *gatedFS
}

func (f *gatedFile) Sync() error {
	answer := <-f.fs.gate
	f.fs.gate <- answer
	if answer != nil {
		return answer
	}
	return f.WritableFile.Sync()
}

// newGatedCluster starts three nodes whose fsyncs the test can block, and makes node "a" the leader.
func newGatedCluster(t *testing.T) (*testCluster, map[string]*gatedFS) {
	disks := make(map[string]*gatedFS)
	c := newCluster(t, 3, func(name string, cfg *Config) {
		disks[name] = newGatedFS(cfg.tuning.Files)
		cfg.tuning.Files = disks[name]
		cfg.tuning.StoreSlow, cfg.tuning.StoreDead = testTimeout, 2*testTimeout
	})
	lead(t, c, "a")
	makeQueue(t, c.nodes["a"], "q")
	return c, disks
}

// hold blocks the fsyncs on the disk of node "a", the leader, and sends a message. It returns once Raft
// has advanced the leader's commit index to the entry, while the leader's fsync is still blocked.
func hold(t *testing.T, c *testCluster, a *gatedFS) (index uint64, answer chan error) {
	<-a.gate
	n := c.nodes["a"]
	before := n.raft.Instance().LastIndex()
	answer = make(chan error, 1)
	cmd := keyed("q", "k", "")
	go func() {
		_, err := n.attempt(within(t), &cmd)
		answer <- err
	}()
	await.Until(t, "a majority has the entry", func() bool { return n.raft.Instance().CommitIndex() > before })
	return before + 1, answer
}

// While the leader's fsync of an entry hangs, both followers store the entry. Until that fsync completes,
// no node may apply the entry, no follower may learn that it is committed, and the client must get no
// response.
func TestNothingDependsOnAnEntryBeforeItsFsync(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newGatedCluster(t)
		index, answer := hold(t, c, disks["a"])
		await.Until(t, "both followers have the entry", func() bool {
			return c.nodes["b"].raft.Instance().LastIndex() == index && c.nodes["c"].raft.Instance().LastIndex() == index
		})
		a := c.nodes["a"]
		if got := a.store.Log.Late.Limit(index); got != index-1 {
			t.Errorf("the leader tells followers of commits up to %d, but has flushed only what is before %d", got, index)
		}
		for name, n := range c.nodes {
			if got := n.replica.AppliedIndex(); got >= index {
				t.Errorf("%s has applied %d, before the leader has flushed %d", name, got, index)
			}
			if got := n.raft.Instance().CommitIndex(); name != "a" && got >= index {
				t.Errorf("%s was told that %d is committed", name, got)
			}
		}
		select {
		case err := <-answer:
			t.Fatalf("answered before the flush: %v", err)
		default:
		}
		disks["a"].gate <- nil
		if err := <-answer; err != nil {
			t.Error(err)
		}
		c.settled()
	})
}

// While the fsyncs of both followers are blocked, a send must not be acknowledged. Once one follower
// completes its fsync, the send must be committed.
func TestAQuorumFsyncsBeforeTheResponse(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newGatedCluster(t)
		<-disks["b"].gate
		<-disks["c"].gate
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		cmd := keyed("q", "k", "")
		if r, err := c.nodes["a"].attempt(ctx, &cmd); !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("answered %+v, %v, with the message on one disk of three", r, err)
		}
		disks["b"].gate <- nil
		if r := retryUntilKnown(t, c.nodes["a"], cmd); r.Code != fsm.CodeDuplicate {
			t.Errorf("retry: %+v", r)
		}
		disks["c"].gate <- nil
		c.settled()
	})
}

// The leader fsyncs an entry while it replicates it. If that fsync fails, the leader stops, and the
// next leader has the entry.
func TestAFailedLateFsyncStopsTheLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newGatedCluster(t)
		_, answer := hold(t, c, disks["a"])
		disks["a"].gate <- syscall.EIO
		select {
		case <-c.nodes["a"].Failed():
		case <-within(t).Done():
			t.Fatal("a leader goes on that could not flush its log")
		}
		c.stop("a")
		if err := <-answer; !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("answered %v", err)
		}
		if r := retryUntilKnown(t, c.leader(), keyed("q", "k", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("the entry that a majority had is lost: %+v", r)
		}
	})
}

// heldRemovals is a file system that blocks deletions until the test releases them.
type heldRemovals struct {
	types.VFS
	begun, letGo chan struct{}
}

func (h *heldRemovals) Delete(dir, name string) error {
	select {
	case h.begun <- struct{}{}:
	default: // An earlier deletion has already sent the signal.
	}
	<-h.letGo
	return h.VFS.Delete(dir, name)
}

// Sends continue while the files of removed log entries are being deleted.
func TestDeletingOldLogFilesBlocksNoSend(t *testing.T) {
	virtual(t, func(t *testing.T) {
		held := &heldRemovals{begun: make(chan struct{}, 1), letGo: make(chan struct{})}
		c := newCluster(t, 1, func(_ string, cfg *Config) {
			held.VFS = cfg.tuning.Files
			cfg.tuning.Files, cfg.tuning.Segment = held, 64<<10
		})
		t.Cleanup(func() { close(held.letGo) })
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		send := func() { mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: filler.Text(4000)}) }
		for range 25 { // Fill only one file, because a second deletion would wait for a mutex.
			send()
		}
		saveAndCut(t, n)
		await.Until(t, "a file is to be removed", func() bool { return len(held.begun) > 0 })
		send()
	})
}

// If the fsync of a full segment fails, the node reports a fatal error. Shutting the node down must not
// hang then, although the WAL holds its lock while it waits for that fsync.
func TestAFailedFsyncOfAFullSegmentStopsTheNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var disk *gatedFS
		const segment = 64 << 10
		c := newCluster(t, 1, func(_ string, cfg *Config) {
			disk = newGatedFS(cfg.tuning.Files)
			cfg.tuning.Files, cfg.tuning.Segment = disk, segment
			cfg.tuning.StoreSlow, cfg.tuning.StoreDead = testTimeout, 2*testTimeout
		})
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		before := n.raft.Instance().LastIndex()
		<-disk.gate
		cmd := keyed("q", "k", filler.Text(segment))
		go n.attempt(within(t), &cmd)
		await.Until(t, "the segment is full", func() bool { return n.raft.Instance().LastIndex() > before })
		disk.gate <- syscall.EIO
		mustFailWith(t, n, "log", "rejects writes")
		c.stop("a")
	})
}
