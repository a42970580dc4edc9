package cluster

import (
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// leaveBehind stops a follower, and sends messages until the other nodes have removed the log entries that
// the follower needs.
func leaveBehind(t *testing.T, c *testCluster) (leader *Node, behind string, sent int) {
	t.Helper()
	makeQueue(t, c.nodes["a"], "q")
	leader = c.leader()
	behind = c.otherNames(name(leader))[0]
	c.settled()
	last := c.nodes[behind].Status().LastIndex
	c.stop(behind)
	payload := filler.Text(2000)
	await.Until(t, "the log has been cut behind the follower", func() bool {
		for range 20 {
			mustDo(t, leader, keyed("q", key(sent), payload))
			sent++
		}
		time.Sleep(time.Second / 2) // A node checks only once a second whether a snapshot is due.
		first, err := leader.store.Log.FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		return first > last+1
	})
	return leader, behind, sent
}

// TestLaggingFollowerInstallsASnapshot keeps a node stopped until the other nodes have removed the log
// entries that it needs.
func TestLaggingFollowerInstallsASnapshot(t *testing.T) {
	t.Parallel()
	for _, store := range []string{storage.WAL, storage.Bolt} {
		runVirtual(t, store, func(t *testing.T) {
			c := newCluster(t, 3, func(_ string, cfg *Config) {
				cfg.LogStore, cfg.tuning.snapshotBytes, cfg.tuning.Segment = store, 64<<10, 64<<10
			})
			_, behind, sent := leaveBehind(t, c)
			back := c.start(behind)
			c.leader()
			c.settled()
			if s := stats(t, back, "q"); s.Total != uint64(sent) {
				t.Errorf("%d messages, want %d", s.Total, sent)
			}
			for i := range sent {
				if r := mustDo(t, back, keyed("q", key(i), "")); r.Code != fsm.CodeDuplicate {
					t.Fatalf("retry %d: %+v", i, r)
				}
			}
			// The node's data directory, which now holds the installed snapshot, must pass an inspection and allow a
			// restart.
			c.stop(behind)
			i := inspect(t, filepath.Join(c.dir, behind))
			for range i.Replay(0, math.MaxUint64) {
			}
			if d := i.Damages(); len(d) > 0 {
				t.Errorf("damaged: %v", d)
			}
			i.Close()
			c.start(behind)
			c.leader()
			c.settled()
		})
	}
}

// A leader whose snapshot is damaged takes a new one for a follower that needs it.
func TestALeaderWithADamagedSnapshot(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes, cfg.tuning.Segment = 64<<10, 64<<10 })
		leader, behind, _ := leaveBehind(t, c)
		metas, err := leader.store.Snapshots.List()
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range metas {
			flip(t, filepath.Join(leader.store.Snapshots.Dir, m.ID, "state.bin"), []byte(filler.Text(16)))
		}
		c.start(behind)
		c.leader()
		c.settled()
	})
}

// The leader's snapshot arrives while the node is writing its own. The node's own snapshot must then fail
// with ErrOutdated, or Raft would treat it as the newest.
func TestASnapshotIsOvertaken(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		makeQueue(t, n, "q")
		var sent bytes.Buffer
		image, err := n.replica.Image()
		if err != nil {
			t.Fatal(err)
		}
		if err := snapshot.Write(&sent, image); err != nil {
			t.Fatal(err)
		}
		persist := func(meanwhile func()) error {
			own, err := n.replica.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			meanwhile()
			sink, err := raft.NewDiscardSnapshotStore().Create(1, 1, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			return own.Persist(sink)
		}
		if err := persist(func() {}); err != nil {
			t.Error(err)
		}
		err = persist(func() {
			if err := n.replica.Restore(io.NopCloser(&sent)); err != nil {
				t.Fatal(err)
			}
		})
		if !errors.Is(err, replica.ErrOutdated) {
			t.Errorf("it becomes the newest: %v", err)
		}
	})
}

// noState is a Raft state machine that stores nothing.
type noState struct{}

func (noState) Apply(*raft.Log) any                 { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (noState) Restore(r io.ReadCloser) error       { return r.Close() }

// A follower receives a snapshot while its log has later entries that were never committed. The follower
// must stop with ErrStaleLog. After a restart, it must accept the leader's entries that follow the
// snapshot.
func TestASnapshotInPlaceOfAStaleLog(t *testing.T) {
	t.Parallel()
	for _, store := range []string{storage.WAL, storage.Bolt} {
		runVirtual(t, store, func(t *testing.T) {
			cfg := alone(t.TempDir(), store)
			_, leader := raft.NewInmemTransportWithTimeout("L", testTimeout)
			_, own := raft.NewInmemTransportWithTimeout("F", testTimeout)
			leader.Connect("F", own)
			c := raft.DefaultConfig()
			c.LocalID, c.Logger = "F", hclog.NewNullLogger()
			c.HeartbeatTimeout, c.ElectionTimeout = 2*testTimeout, 2*testTimeout
			servers := raft.Configuration{Servers: []raft.Server{{ID: "F", Address: "F"}, {ID: "L", Address: "L"}}}
			header := raft.RPCHeader{ProtocolVersion: 3, ID: []byte("L"), Addr: []byte("L")}
			start := func(s *testStorage) *raft.Raft {
				r, err := raft.NewRaft(c, noState{}, s.Cache, s.Stable, s.Snapshots, own)
				if err != nil {
					t.Fatal(err)
				}
				return r
			}

			s := openTestStorage(t, cfg)
			if err := raft.BootstrapCluster(c, s.Cache, s.Stable, s.Snapshots, own, servers); err != nil {
				t.Fatal(err)
			}
			if err := s.Log.StoreLogs(someEntries(2, 12)); err != nil {
				t.Fatal(err)
			}
			r := start(s)
			go leader.InstallSnapshot("F", "F", &raft.InstallSnapshotRequest{
				RPCHeader: header, SnapshotVersion: 1, Term: 2, LastLogIndex: 10, LastLogTerm: 2,
				Configuration: raft.EncodeConfiguration(servers), ConfigurationIndex: 1, Size: 4,
			}, new(raft.InstallSnapshotResponse), strings.NewReader("abcd"))
			if err := s.failure(t); !errors.Is(err, storage.ErrStaleLog) {
				t.Errorf("it fails with %v", err)
			}
			close(s.stop)
			r.Shutdown().Error()
			s.Close()

			s = openTestStorage(t, cfg)
			defer s.end()
			r = start(s)
			defer func() { r.Shutdown().Error() }()
			var answer raft.AppendEntriesResponse
			err := leader.AppendEntries("F", "F", &raft.AppendEntriesRequest{
				RPCHeader: header, Term: 2, PrevLogEntry: 10, PrevLogTerm: 2, LeaderCommitIndex: 10, Entries: []*raft.Log{{Index: 11, Term: 2, Type: raft.LogNoop}},
			}, &answer)
			if err != nil || !answer.Success {
				t.Errorf("the entry after the snapshot: %+v, %v", answer, err)
			}
		})
	}
}

// A leader may send a snapshot to a follower that has already acknowledged later entries. The
// follower must keep them.
func TestASnapshotKeepsLaterMatchingEntries(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := openTestStorage(t, alone(t.TempDir(), ""))
		defer s.end()
		if err := s.Log.StoreLogs(someEntries(1, 12)); err != nil {
			t.Fatal(err)
		}
		s.Log.Replaced(&raft.SnapshotMeta{Index: 10, Term: 1})
		if err := s.Log.DeleteRange(1, 12); err != nil {
			t.Fatal(err)
		}
		if last, err := s.Log.LastIndex(); last != 12 {
			t.Errorf("the log ends with %d, %v", last, err)
		}
	})
}

// The test writes far more log entries than a node retains, so snapshots must keep the log's size bounded.
func TestSnapshotsBoundTheLog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.SnapshotBytes = 128 << 10 })
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		handle := func(r fsm.Result) fsm.Token {
			return fsm.Token{Sort: fsm.Handle, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}
		}
		payload := filler.Text(4000)
		await.Until(t, "the log is cut twice", func() bool {
			r := mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: payload})
			mustDo(t, n, fsm.Command{Op: fsm.OpDiscard, Token: handle(r)})
			first, err := n.store.Log.FirstIndex()
			if err != nil {
				t.Fatal(err)
			}
			metas, err := n.store.Snapshots.List()
			return err == nil && len(metas) == 1 && first > 1
		})
	})
}

// The log must keep the entries that arrive while a follower installs a snapshot. Otherwise the
// follower would need one snapshot after another.
func TestASnapshotLeavesEnoughOfTheLog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		const sends = 4 * snapshotter.MinTrailing
		for range sends {
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "x"})
		}
		bytes := n.store.Log.Bytes.Load()
		if err := n.snapshots.Take(bytes/2, snapshotter.MinTrailing); err != nil {
			t.Fatal(err)
		}
		first, err := n.store.Log.FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		if kept := n.Status().LastIndex - first + 1; kept < sends/2 || kept > sends*3/4 {
			t.Errorf("%d entries are left of more than %d, want half", kept, sends)
		}
	})
}

// The test changes one node's state without going through Raft. That node must stop itself, because its
// state differs from that of the quorum.
func TestDivergenceIsNoticed(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		odd := c.nodes["b"]
		odd.replica.Corrupt(fsm.Batch{NowMs: odd.replica.LogTimeMs() + 1})
		await.Until(t, "somebody notices", func() bool {
			for _, n := range c.others() {
				if counterValue(t, n.metrics.divergences) > 0 {
					return true
				}
			}
			return false
		})
		ends(t, odd, storage.RetiredOdd)
	})
}

// A leader transfers leadership if its clock is ahead or behind. Log time must not jump, so
// that no lease, deduplication window or message expires early.
func TestLeaderWithABadClock(t *testing.T) {
	t.Parallel()
	for _, off := range []time.Duration{time.Hour, -time.Hour} {
		runVirtual(t, off.String(), func(t *testing.T) {
			c := newCluster(t, 3, nil)
			makeQueue(t, c.nodes["a"], "q")
			old := c.leader()
			follows := steadily(t, old)
			c.skew[name(old)].Store(int64(off))
			mustDo(t, old, keyed("q", "at once", ""))
			follows(old)
			await.Until(t, "another node leads", func() bool { return c.leader() != old })
			retryUntilKnown(t, old, keyed("q", "k", ""))
			follows(c.leader())

			lead(t, c, name(old)) // Make the first leader lead again, although its clock is still wrong.
			retryUntilKnown(t, old, keyed("q", "again", ""))
			follows(old)
		})
	}
}

// A single node's log time follows a jump of its clock immediately, such as after the host was suspended
// for hours. If log time lagged, a new deduplication key would get an old timestamp, and would expire
// early once log time caught up.
func TestLoneNodeFollowsItsClock(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		c.skew["a"].Store(int64(8 * time.Hour))
		want := n.cfg.Clock().UnixMilli()
		mustDo(t, n, keyed("q", "k", ""))
		if now := n.Status().NowMs; now < want {
			t.Errorf("log time is %d ms behind", want-now)
		}
	})
}

// steadily notes the current log time of n, and returns a function that checks a node's log time against
// that value. Log time must not have gone back, or advanced much more than real time.
func steadily(t *testing.T, n *Node) func(*Node) {
	began, before := time.Now(), n.Status().NowMs
	return func(n *Node) {
		t.Helper()
		const tolerance = 10_000 // in ms; needed because log time does follow clock steps of less than five seconds
		if log, real := n.Status().NowMs-before, time.Since(began).Milliseconds(); log < 0 || log > real+tolerance {
			t.Errorf("log time went on by %d ms in %d ms", log, real)
		}
	}
}

// The power fails while an old snapshot is being deleted.
func TestSnapshotHalfRemoved(t *testing.T) {
	virtual(t, func(t *testing.T) {
		dir := dataDir(t, storage.WAL)
		old := filepath.Join(dir, storage.SnapshotsDir, "1-1-1")
		if err := os.Mkdir(old, 0o755); err != nil {
			t.Fatal(err)
		}
		n, err := Start(t.Context(), alone(dir, ""))
		if err != nil {
			t.Fatal(err)
		}
		n.Shutdown(within(t))
		if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("what is left of it stays: %v", err)
		}
	})
}
