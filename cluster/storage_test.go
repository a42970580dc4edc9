package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// damage is a way to break a data directory. The field want is the file that the resulting error must
// name.
type damage struct {
	name  string
	store string
	do    func(t *testing.T, dir string)
	want  string
}

func flip(t *testing.T, path string, find []byte) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(data, find) {
		t.Fatalf("%s does not hold %q", path, find)
	}
	// Change every occurrence, because Bolt leaves old copies in its file.
	data = bytes.ReplaceAll(data, find, append([]byte{find[0] ^ 1}, find[1:]...))
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func one(t *testing.T, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no file %s: %v", pattern, err)
	}
	return paths[len(paths)-1]
}

// scribble overwrites all pages of a bolt file but the first two.
func scribble(t *testing.T, path string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := 2 * os.Getpagesize(); i < len(data); i++ {
		data[i] ^= byte(i * 7)
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func remove(name string) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

var damages = []damage{
	{"bit in an entry", storage.WAL, func(t *testing.T, dir string) { flip(t, one(t, dir+"/log/*.wal"), []byte("payload number 3")) }, "log"},
	{"bit in an entry, bolt", storage.Bolt, func(t *testing.T, dir string) { flip(t, dir+"/log.db", []byte("payload number 3")) }, "log.db"},
	{"bit in the last entry", storage.WAL, func(t *testing.T, dir string) { flip(t, one(t, dir+"/log/*.wal"), []byte("payload number 9")) }, "log"},
	{"log cut off", storage.WAL, func(t *testing.T, dir string) {
		path := one(t, dir+"/log/*.wal")
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		clear(data[bytes.Index(data, []byte("payload number 3"))-200:])
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}, "log"},
	{"log file missing", storage.WAL, func(t *testing.T, dir string) { os.Remove(one(t, dir+"/log/*.wal")) }, "log"},
	{"log missing", storage.WAL, remove("log"), "log"},
	{"log missing, bolt", storage.Bolt, remove("log.db"), "log.db"},
	{"bolt cut off", storage.Bolt, func(t *testing.T, dir string) { os.Truncate(dir+"/log.db", 8192) }, "log.db"},
	{"votes missing", storage.WAL, remove("votes.db"), "votes.db"},
	{"votes emptied", storage.WAL, func(t *testing.T, dir string) { os.Truncate(dir+"/votes.db", 0) }, "votes.db"},
	{"votes cut off", storage.WAL, func(t *testing.T, dir string) { os.Truncate(dir+"/votes.db", 12288) }, "votes.db"},
	{"page in the votes overwritten", storage.WAL, func(t *testing.T, dir string) { scribble(t, dir+"/votes.db") }, "votes.db"},
	{"page in bolt overwritten", storage.Bolt, func(t *testing.T, dir string) { scribble(t, dir+"/log.db") }, "log.db"},
	{"page in the list of log files overwritten", storage.WAL, func(t *testing.T, dir string) { scribble(t, dir+"/log/wal-meta.db") }, "wal-meta.db"},
	{"bit in the votes", storage.WAL, func(t *testing.T, dir string) { flip(t, dir+"/votes.db", []byte("LastVoteCand")) }, "votes.db"},
	{"identity missing", storage.WAL, remove("node.json"), "node.json"},
	{"identity garbled", storage.WAL, func(t *testing.T, dir string) { os.WriteFile(dir+"/node.json", []byte("{"), 0o600) }, "node.json"},
	{"bit in a snapshot", storage.WAL, func(t *testing.T, dir string) {
		flip(t, one(t, dir+"/snapshots/*/state.bin"), []byte("payload number 2"))
	}, "state.bin"},
	{"snapshot's description garbled", storage.WAL, func(t *testing.T, dir string) { os.Truncate(one(t, dir+"/snapshots/*/meta.json"), 5) }, "meta.json"},
	{"snapshot's description missing", storage.WAL, func(t *testing.T, dir string) { os.Remove(one(t, dir+"/snapshots/*/meta.json")) }, "meta.json"},
	{"digit in the description of an earlier version's snapshot", storage.WAL, func(t *testing.T, dir string) {
		path := one(t, dir+"/snapshots/*/meta.json")
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		data = append(data[:bytes.LastIndex(data, []byte(`,"sum":`))], '}')
		data = bytes.Replace(data, []byte(`"Index":`), []byte(`"Index":1`), 1)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}, "meta.json"},
	{"snapshots missing", storage.WAL, remove("snapshots"), "log"},
}

// TestDamagedFilesAreRefused applies each kind of damage to a fresh copy of a stopped node's directory.
// The node must refuse to start on that copy.
func TestDamagedFilesAreRefused(t *testing.T) {
	t.Parallel()
	whole := dataDirs(t, 1<<20)
	for _, d := range damages {
		runVirtual(t, d.name, func(t *testing.T) {
			dir := copyDir(t, whole[d.store])
			d.do(t, dir)
			n, err := Start(t.Context(), alone(dir, d.store))
			if err == nil {
				n.Shutdown(t.Context())
				t.Fatal("it started")
			}
			if !strings.Contains(err.Error(), dir) || !strings.Contains(err.Error(), d.want) {
				t.Errorf("the error does not name %s: %v", d.want, err)
			}
		})
	}
	runVirtual(t, "whole", func(t *testing.T) {
		for store, dir := range whole {
			n, err := Start(t.Context(), alone(copyDir(t, dir), store))
			if err != nil {
				t.Fatal(err)
			}
			n.Shutdown(t.Context())
		}
	})
}

func alone(dir, store string) Config {
	cfg := Config{NodeID: "a", DataDir: dir, PeerListen: "127.0.0.1:0", Discovery: discovery.NewHub().Service(), LogStore: store, tuning: defaultTuning(), Logger: testLogger("a")}
	cfg.Network = newNetwork().Host("a")
	cfg.tuning.minFreeBytes, cfg.tuning.Segment = 0, 1<<20
	return cfg
}

// If the snapshot covers a damaged log entry, the log store reports the entry as missing. Raft then sends
// a follower the snapshot instead of that entry.
func TestDamageBehindTheSnapshot(t *testing.T) {
	virtual(t, func(t *testing.T) {
		dir := dataDir(t, storage.WAL)
		flip(t, one(t, dir+"/log/*.wal"), []byte("payload number 2"))
		s := openTestStorage(t, alone(dir, storage.WAL))
		defer s.end()
		first, err := s.Log.FirstIndex()
		if err != nil || first > s.Newest.Index {
			t.Fatalf("nothing is behind the snapshot of %d: %d, %v", s.Newest.Index, first, err)
		}
		missing := make(chan int, 1)
		go func() { // Use a goroutine, because GetLog never returns if the store treats the damage as fatal.
			n := 0
			for i := first; i <= s.Newest.Index; i++ {
				if errors.Is(s.Log.GetLog(i, new(raft.Log)), raft.ErrLogNotFound) {
					n++
				}
			}
			missing <- n
		}()
		select {
		case n := <-missing:
			if n != 1 {
				t.Errorf("%d entries are missing, want 1", n)
			}
		case err := <-s.failed:
			t.Errorf("the node fails: %v", err)
		}
	})
}

// Earlier releases left a gap in the indexes of the log when they installed a snapshot. The Bolt store
// drops the entries before the gap at startup, because they may never have been committed.
func TestBoltKeepsNothingBeforeAGap(t *testing.T) {
	virtual(t, func(t *testing.T) {
		cfg := alone(t.TempDir(), storage.Bolt)
		s := openTestStorage(t, cfg)
		sink, err := s.Snapshots.Create(1, 22, 1, raft.Configuration{}, 1, new(raft.InmemTransport))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Log.StoreLogs(someEntries(1, 5)), s.Log.StoreLogs(someEntries(21, 25)), sink.Close()); err != nil {
			t.Fatal(err)
		}
		s.end()
		s = openTestStorage(t, cfg)
		defer s.end()
		if first, err := s.Log.FirstIndex(); first != 21 || s.Held != 25 || err != nil || !s.Cache.IsMonotonic() {
			t.Errorf("the log has entries %d to %d (%v), and Raft empties it at a snapshot: %v", first, s.Held, err, s.Cache.IsMonotonic())
		}
	})
}

// testStorage is a data directory that is open without a node.
type testStorage struct {
	*storage.Directory
	failed chan error
	stop   chan struct{}
}

func openTestStorage(t *testing.T, cfg Config) *testStorage {
	t.Helper()
	s, err := tryStorage(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryStorage(cfg Config) (*testStorage, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s := &testStorage{failed: make(chan error, 1), stop: make(chan struct{})}
	hooks := storage.Hooks{
		Fsync: func(time.Duration) {}, Leads: func() bool { return false }, Silence: func(bool) {}, Stop: s.stop,
		Fatal: func(err error) { s.failed <- err },
	}
	var err error
	s.Directory, err = storage.Open(cfg.storage(), hooks, hclog.NewNullLogger())
	return s, err
}

// failure waits for the fatal error that the storage reports to its node.
func (s *testStorage) failure(t *testing.T) error {
	t.Helper()
	select {
	case err := <-s.failed:
		return err
	case <-within(t).Done():
		t.Fatal("the node goes on")
		return nil
	}
}

// end unblocks the goroutines that wait for the node to stop, and closes the directory.
func (s *testStorage) end() {
	close(s.stop)
	s.Close()
}

// dataDir creates the data directory of a node that has been in use. It has a snapshot, and log
// entries before and after it.
func dataDir(t *testing.T, store string) string { return usedDir(t, store, 1<<20) }

// dataDirs returns a [usedDir] for each log store. Call it outside virtual time.
func dataDirs(t *testing.T, segment int) map[string]string {
	dirs := make(map[string]string)
	for _, store := range []string{storage.WAL, storage.Bolt} {
		inBubble(t, func(inner *testing.T) { dirs[store] = copyDir(t, usedDir(inner, store, segment)) })
	}
	return dirs
}

// usedDir creates the data directory of a stopped node that has a snapshot, and log entries before and
// after it. The segment argument is the size of the log's segments.
func usedDir(t *testing.T, store string, segment int) string {
	t.Helper()
	c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.LogStore, cfg.tuning.Segment = store, segment })
	n := c.nodes["a"]
	makeQueue(t, n, "q")
	send := func(from, to int) {
		for i := from; i < to; i++ {
			mustDo(t, n, keyed("q", key(i), "payload number "+key(i)[4:]))
		}
	}
	send(0, 3)
	saveAndCut(t, n)
	send(3, 10)
	c.stop("a")
	return filepath.Join(c.dir, "a")
}

func TestDataDirectoryIsUsedOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		dir := t.TempDir()
		n, err := Start(t.Context(), alone(dir, ""))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Start(t.Context(), alone(dir, "")); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("a second process: %v", err)
		}
		n.Shutdown(within(t))
		other := alone(dir, "")
		other.NodeID = "b"
		if _, err := Start(t.Context(), other); err == nil || !strings.Contains(err.Error(), `"a"`) {
			t.Errorf("another node: %v", err)
		}
		if _, err := Start(t.Context(), alone(dir, storage.Bolt)); err == nil || !strings.Contains(err.Error(), storage.WAL) {
			t.Errorf("another log store: %v", err)
		}
	})
}

// hangingLog is a log store whose writes can hang.
type hangingLog struct {
	storage.LogStore
	*gate
}

func (h *hangingLog) StoreLogs(logs []*raft.Log) error {
	h.pass()
	return h.LogStore.StoreLogs(logs)
}

// newHangingCluster starts three nodes, each with a gate that stalls the writes to its log.
func newHangingCluster(t *testing.T, change func(string, *Config)) (*testCluster, map[string]*gate) {
	disks := map[string]*gate{"a": {}, "b": {}, "c": {}}
	return newCluster(t, 3, func(name string, cfg *Config) {
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore { return &hangingLog{s, disks[name]} }
		if change != nil {
			change(name, cfg)
		}
	}), disks
}

// tolerateHangs keeps a node from reacting to a disk that hangs.
func tolerateHangs(_ string, cfg *Config) {
	cfg.tuning.StoreSlow, cfg.tuning.StoreDead = testTimeout, 2*testTimeout
}

// The leader's disk hangs, and the other nodes elect a new leader. The old leader either stops
// or, if its disk recovers, continues.
func TestHangingDisk(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newHangingCluster(t, nil)
		makeQueue(t, c.nodes["a"], "q")
		lead(t, c, "b")
		resume := disks["b"].hold(t)
		hung := c.nodes["b"]
		cmd := keyed("q", "k", "")
		ctx := within(t)
		go hung.attempt(ctx, &cmd)
		await.Until(t, "another node leads", func() bool { l := c.leader("b"); return l != hung })
		retryUntilKnown(t, c.leader("b"), keyed("q", "k", ""))
		resume()
		c.leader()
		if r := retryUntilKnown(t, hung, keyed("q", "k", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("retry: %+v", r)
		}
		c.settled()

		lead(t, c, "a")
		disks["a"].hold(t)
		cmd2 := keyed("q", "k2", "")
		go c.nodes["a"].attempt(ctx, &cmd2)
		select {
		case err := <-c.nodes["a"].Failed():
			if !strings.Contains(err.Error(), "disk") {
				t.Errorf("failed with %v", err)
			}
		case <-ctx.Done():
			t.Error("a node whose disk hangs goes on")
		}
		if _, err := c.nodes["a"].Do(ctx, &cmd2); !errors.Is(err, fsm.ErrClosed) {
			t.Errorf("a failed node answered %v", err)
		}
	})
}

// An idle leader notices that its disk hangs, and makes another node take over.
func TestHangingDiskWithoutWrites(t *testing.T) {
	virtual(t, func(t *testing.T) {
		disks := map[string]*gate{"a": {}, "b": {}, "c": {}}
		c := newCluster(t, 3, func(name string, cfg *Config) {
			cfg.tuning.ProbeDisk = func(*os.File) error { disks[name].pass(); return nil }
		})
		leader := c.leader()
		votes := votesAsked(c.others(name(leader)))
		resume := disks[name(leader)].hold(t)
		c.leader(name(leader))
		if vote := (<-votes).Data.(raft.RequestVoteRequest); !vote.LeadershipTransfer {
			t.Error("the others had to miss the leader first")
		}
		resume()
		c.leader()
	})
}

// handOver makes a leader transfer leadership to the named node, however unfit that node is.
func handOver(t *testing.T, leader *Node, to string) error {
	return leader.leader.HandOver(t.Context(), func(id member.ID, _ mesh.View) bool { return id.Node() == to })
}

// lead makes a node the leader.
func lead(t *testing.T, c *testCluster, name string) {
	t.Helper()
	to := c.nodes[name]
	await.Until(t, name+" leads", func() bool {
		l := c.leader()
		if l == to {
			return true
		}
		_ = handOver(t, l, name) // The next round repeats a failed transfer.
		return false
	})
}

// The disks of three nodes fill one after another. A full leader transfers leadership as long as some
// voter has space. Once two disks are full, the cluster rejects sends, because commits would soon stop.
// Once all three are full, it still serves consumers.
func TestFullDiskLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var free sync.Map
		c := newCluster(t, 3, func(name string, cfg *Config) {
			free.Store(name, uint64(1<<30))
			cfg.tuning.minFreeBytes = 1 << 20
			cfg.tuning.diskSpace = func(string) (uint64, uint64, error) {
				v, _ := free.Load(name)
				return v.(uint64), 0, nil
			}
		})
		makeQueue(t, c.nodes["a"], "q")
		filled := make(map[string]bool)
		// withRoom waits until the leader is a node with free space. It must wait because an election may briefly
		// make a full node the leader again.
		withRoom := func() (leader *Node) {
			await.Until(t, "a node with room leads", func() bool {
				leader = c.leader()
				return !filled[name(leader)]
			})
			return leader
		}
		fill := func() *Node {
			full := withRoom()
			filled[name(full)] = true
			free.Store(name(full), uint64(1<<10))
			full.disk.Check()
			return full
		}
		for i := range 2 {
			await.Until(t, "the leader knows who has room", func() bool { return withRoom().leader.Successor(mesh.HasDiskSpace) != "" })
			fill()
			for _, n := range c.others() { // Do not wait for the leadership transfer: these checks must pass even while the full node is still the leader.
				if i == 0 {
					retryUntilKnown(t, n, keyed("q", name(n)+key(i), ""))
				} else if full := refusedFor(t, n); !filled[full.Name] || full.On != fsm.OnDisk {
					t.Errorf("%s refuses a send for %+v", name(n), full)
				}
				retryUntilKnown(t, n, fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldLeaseTimeout}})
			}
		}
		last := fill()
		receive := fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}
		await.Until(t, "a receive succeeds although nobody has room", func() bool {
			r, err := last.Do(within(t), &receive)
			return err == nil && r.Code == fsm.CodeOK
		})
		delete(filled, name(last))
		for name := range filled {
			free.Store(name, uint64(1<<30))
			c.nodes[name].disk.Check()
		}
		await.Until(t, "a node with room leads again", func() bool { return c.leader() != last })
		taken(t, last, keyed("q", "refused", ""))
		c.settled()
	})
}

// A node rejects sends while its disk is nearly full, and accepts them again afterwards.
func TestFullDisk(t *testing.T) {
	virtual(t, func(t *testing.T) {
		free := make(chan uint64, 1)
		free <- 1 << 30
		c := newCluster(t, 1, func(_ string, cfg *Config) {
			cfg.tuning.minFreeBytes = 1 << 20
			cfg.tuning.diskSpace = func(string) (uint64, uint64, error) {
				v := <-free
				free <- v
				return v, 0, nil
			}
		})
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		makeQueue(t, n, "old")
		<-free
		free <- 1 << 10
		n.disk.Check()
		if full := refusedFor(t, n); full.On != fsm.OnDisk {
			t.Errorf("a send is refused for %+v", full)
		}
		for _, op := range []fsm.Op{fsm.OpPurge, fsm.OpDeleteQueue} {
			if r := mustDo(t, n, fsm.Command{Op: op, Queue: "old"}); r.Code != fsm.CodeOK {
				t.Errorf("command %d on a full disk: %+v", op, r)
			}
		}
		if o := n.Overview(t.Context()); o.Healthy || o.Well != 0 {
			t.Errorf("a cluster without disk space says that it is well: %+v", o)
		}
		if s := stats(t, n, "q"); s.Total != 0 {
			t.Errorf("a refused send left %d messages", s.Total)
		}
		<-free
		free <- 1 << 30
		n.disk.Check()
		taken(t, n, keyed("q", "k", ""))
	})
}
