package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// crashPoint is a moment at which the process crashed or the power failed.
type crashPoint struct {
	ops  int   // the number of disk operations completed before the crash
	lost []int // the operations that the power failure undid, in order
	torn bool  // whether the single write in the lost field is torn: only its first half reached the disk
}

func (c crashPoint) String() string {
	switch {
	case c.torn:
		return fmt.Sprintf("after %d operations, %d torn", c.ops, c.lost[0])
	case len(c.lost) > 0:
		return fmt.Sprintf("after %d operations without %v", c.ops, c.lost)
	}
	return fmt.Sprintf("after %d operations", c.ops)
}

// crashes returns the possible disk states after the given number of operations. They differ in what
// happens to the operations that were not fsynced: all survive, all are lost, a single one is lost, or the
// last one is torn.
func (d *recordedDisk) crashes(ops int) []crashPoint {
	flushed := make(map[int]int) // for each file, how many operations its latest fsync covers
	var open []int
	newer := make(map[string]bool)
	for i := ops - 1; i >= 0; i-- {
		o := &d.ops[i]
		what := fmt.Sprint(o.kind, o.file, o.at, len(o.data), o.names)
		of := o.file
		if o.kind >= opLink {
			of = o.names[0].dir
		}
		switch {
		case o.kind == opFlush:
			flushed[o.file] = max(flushed[o.file], o.at)
		case i >= flushed[of] && !newer[what]: // The operation is neither fsynced nor superseded by a later one, so losing it matters.
			newer[what] = true
			open = append(open, i)
		}
	}
	slices.Reverse(open)
	all := []crashPoint{{ops: ops}}
	if len(open) == 0 {
		return all
	}
	if last := open[len(open)-1]; d.ops[last].kind == opWrite && len(d.ops[last].data) > sectorBytes {
		all = append(all, crashPoint{ops, []int{last}, true})
	}
	if len(open) > 1 {
		all = append(all, crashPoint{ops: ops, lost: open})
	}
	for i, lost := range open {
		c := crashPoint{ops: ops, lost: []int{lost}}
		if d.ops[lost].kind >= opLink { // Directory operations reach the disk in order, so losing one also loses the later ones.
			for _, later := range open[i+1:] {
				if d.ops[later].kind >= opLink {
					c.lost = append(c.lost, later)
				}
			}
		}
		all = append(all, c)
	}
	return all
}

const sectorBytes = 512

// leave fills a directory with the files as they would be after the crash c.
func (d *recordedDisk) leave(c crashPoint, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	files := make([]*diskFile, len(d.files))
	for i, f := range d.files {
		files[i] = new(diskFile)
		if f.names != nil {
			files[i].names = make(map[string]int)
		}
	}
	for i, o := range d.ops[:c.ops] {
		if _, lost := slices.BinarySearch(c.lost, i); lost {
			if !c.torn {
				continue
			}
			o.data = o.data[:len(o.data)/2/sectorBytes*sectorBytes]
		}
		o.apply(files)
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return write(files, 0, to)
}

func write(files []*diskFile, file int, path string) error {
	f := files[file]
	if f.names == nil {
		return os.WriteFile(path, f.data, 0o600)
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	for name, file := range f.names {
		if err := write(files, file, filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return nil
}

// crashSegment is the size of the log's files. It is small so that many of them fill up.
const crashSegment = 4 << 10

// survives checks that the directory of a crashed node still has the entries and the vote that the node
// may have acknowledged. It then writes more entries and reopens the directory.
//
// The argument held is the lowest acceptable last index, and vote is the expected vote. The caller reads
// both from the node's mark files as they were just before the crash. A node records its last index and
// its vote in those files after each fsync and before it responds, so the files cover everything that the
// node has acknowledged.
func survives(dir string, held uint64, vote []byte) error {
	cfg := alone(dir, "")
	cfg.tuning.Segment = crashSegment
	s, err := tryStorage(cfg)
	if err != nil {
		return err
	}
	defer func() { s.end() }()
	if s.Stable.Forgot(vote) {
		return fmt.Errorf("it has forgotten a vote")
	}
	last := s.Held
	if s.Newest != nil {
		last = max(last, s.Newest.Index)
	}
	if last < held {
		return fmt.Errorf("it ends with entry %d, and entry %d was stored", last, held)
	}
	term, _ := s.Stable.GetUint64([]byte(storage.CurrentTerm))
	for range 5 { // Five entries are more than one segment holds.
		last++
		l := &raft.Log{Index: last, Term: term + 1, Data: make([]byte, crashSegment/4)}
		stored := make(chan error, 1)
		go func() { stored <- s.Cache.StoreLog(l) }()
		select {
		case err := <-stored:
			if err != nil {
				return err
			}
		case err := <-s.failed:
			return err
		}
	}
	s.Stable.SetUint64([]byte(storage.CurrentTerm), term+1)
	s.end()
	if s, err = tryStorage(cfg); err != nil {
		return fmt.Errorf("after it went on: %w", err)
	}
	if got, _ := s.Stable.GetUint64([]byte(storage.CurrentTerm)); s.Held != last || got != term+1 {
		return fmt.Errorf("it went on to entry %d in term %d, and has %d in %d", last, term+1, s.Held, got)
	}
	return nil
}

// crashedLife records the disk operations of one node in a three-node cluster. The node
// bootstraps, leads, fills segments, takes snapshots, truncates its log, installs another
// leader's snapshot, sees a member removed and restarts several times.
func crashedLife(t *testing.T, d *recordedDisk, dir string) (said []applied) {
	c := newCluster(t, 3, func(name string, cfg *Config) {
		cfg.tuning.Segment = crashSegment
		if name == "a" {
			cfg.DataDir = filepath.Join(dir, "a")
		}
	})
	sent := 0
	send := func(at *Node) {
		for range 10 {
			retryUntilKnown(t, at, keyed("q", key(sent), filler.Text(700)))
			sent++
		}
	}
	say := func() {
		c.settled()
		index := c.nodes["a"].Status().AppliedIndex
		said = append(said, applied{d.done(), index})
	}
	makeQueue(t, c.nodes["a"], "q")
	lead(t, c, "a")
	a := c.nodes["a"]
	send(a)
	say()
	saveAndCut(t, a)
	send(a)
	say()

	c.net.Isolate("a", "b", "c")
	for range 3 { // No other node receives these entries.
		a.raft.Instance().Apply(fsm.AppendBatch(nil, fsm.Batch{NowMs: 1}), time.Second)
	}
	other := c.leader("a")
	send(other)
	c.net.Heal()
	c.leader()
	say()

	c.stop("a")
	other = c.leader()
	send(other)
	saveAndCut(t, other)
	send(other)
	a = c.start("a")
	c.leader()
	say()
	if err := c.nodes["b"].Remove(within(t), "c", ""); err != nil {
		t.Fatal(err)
	}
	c.endsRemoved("c")
	lead(t, c, "a")
	send(a)
	saveAndCut(t, a)
	say()
	c.stopAll()
	return said
}

// applied records which entry a node had applied after a number of disk operations.
type applied struct {
	ops   int
	index uint64
}

// moments returns the crash points to test: all of them with CRASHPOINTS=all, and otherwise a
// sample.
func (d *recordedDisk) moments(t *testing.T, sample int) []crashPoint {
	d.mu.Lock()
	defer d.mu.Unlock()
	var all []crashPoint
	for ops := range d.ops {
		all = append(all, d.crashes(ops+1)...)
	}
	found := len(all)
	if os.Getenv("CRASHPOINTS") != "all" {
		seed := rand.Uint64()
		t.Logf("seed %d", seed)
		rand.New(rand.NewPCG(seed, 0)).Shuffle(found, func(i, j int) { all[i], all[j] = all[j], all[i] })
		all = all[:min(found, sample)]
	}
	t.Logf("%d operations, %d crashes, %d of them tried", len(d.ops), found, len(all))
	return all
}

// The test simulates a power failure after each disk operation of a node. The storage must
// open, contain everything that the node acknowledged, and accept more writes.
func TestCrashPoints(t *testing.T) {
	long(t)
	dir := t.TempDir()
	d := mountRecorded(t, dir)
	var said []applied
	inBubble(t, func(t *testing.T) { said = crashedLife(t, d, dir) })
	t.Parallel() // The recording is complete.
	root := filepath.Join(ramDir(t), "disk")
	for _, c := range d.moments(t, 700) {
		if err := d.leave(crashPoint{ops: c.ops}, root); err != nil {
			t.Fatal(err)
		}
		held, vote := marks(filepath.Join(root, "a"))
		for _, s := range said {
			if s.ops <= c.ops {
				held = max(held, s.index)
			}
		}
		if err := d.leave(c, root); err != nil {
			t.Fatal(err)
		}
		if err := survives(filepath.Join(root, "a"), held, vote); err != nil {
			t.Errorf("%v: %v", c, err)
		}
	}
}

// The test crashes a single-node cluster at each disk operation, starting with the bootstrap, and restarts
// the whole node each time. The node must have every acknowledged send, even if the payload has moved to a
// file, and must accept new sends.
func TestCrashPointsOfALoneNode(t *testing.T) {
	long(t)
	dir := t.TempDir()
	d := mountRecorded(t, dir)
	inBubble(t, func(t *testing.T) {
		start := func(dir string, left any) *Node {
			cfg := alone(dir, "")
			cfg.tuning.Segment = crashSegment
			cfg.Expect = 1
			inMemory(256<<10)("a", &cfg)
			n, err := Start(t.Context(), cfg)
			if err != nil {
				t.Fatalf("%v: %v", left, err)
			}
			await.Until(t, fmt.Sprint(left, ": it leads"), func() bool { return n.raft.Serving() })
			return n
		}
		end := func(n *Node) {
			if err := n.Shutdown(within(t)); err != nil {
				t.Error(err)
			}
		}
		payload := func(i int) string { return filler.Pad(key(i), 60<<10) }
		var answered []int // for each key, the number of disk operations when its send was acknowledged
		for range 2 {
			n := start(filepath.Join(dir, "a"), "at first")
			if len(answered) == 0 {
				makeQueue(t, n, "q")
			}
			for range 6 {
				mustDo(t, n, keyed("q", key(len(answered)), payload(len(answered))))
				answered = append(answered, d.done())
			}
			saveAndCut(t, n)
			end(n)
		}

		root := filepath.Join(ramDir(t), "disk")
		for _, c := range d.moments(t, 150) {
			if err := d.leave(c, root); err != nil {
				t.Fatal(err)
			}
			n := start(filepath.Join(root, "a"), c)
			for i, ops := range answered {
				if ops > c.ops {
					break
				}
				if r := mustDo(t, n, keyed("q", key(i), "")); r.Code != fsm.CodeDuplicate {
					t.Errorf("%v: send %d was answered, and is %+v", c, i, r)
				}
				if r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); r.Payload != payload(i) {
					t.Errorf("%v: message %d was answered, and is %.30q", c, i, r.Payload)
				}
			}
			if r := mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "another"}); r.Code != fsm.CodeOK {
				t.Errorf("%v: a new queue: %+v", c, r)
			}
			end(n)
		}
	})
}

// A restore that crashes leaves either a complete data directory or none.
func TestCrashPointsOfARestore(t *testing.T) {
	long(t)
	var m *fsm.Machine
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		makeQueue(t, n, "q")
		_, m = backedUp(t, n, nil)
	})
	dir := t.TempDir()
	d := mountRecorded(t, dir)
	cluster, _, err := storage.Restoration{NodeID: "a", DataDir: filepath.Join(dir, "a")}.Restore(m)
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Join(ramDir(t), "disk")
	for _, c := range d.moments(t, 50) {
		if err := d.leave(c, root); err != nil {
			t.Fatal(err)
		}
		if !storage.Exists(filepath.Join(root, "a")) {
			if c.ops == d.done() {
				t.Errorf("%v: what was restored is gone", c)
			}
			continue
		}
		s, err := tryStorage(alone(filepath.Join(root, "a"), ""))
		if err != nil {
			t.Errorf("%v: %v", c, err)
			continue
		}
		if s.ID.ClusterID != cluster || s.Newest == nil {
			t.Errorf("%v: a directory of cluster %q with the snapshot %v", c, s.ID.ClusterID, s.Newest)
		}
		s.end()
	}
}

// saveAndCut takes a snapshot and truncates the log, keeping only the last two of the entries that the
// snapshot covers.
func saveAndCut(t *testing.T, n *Node) {
	t.Helper()
	r := n.raft.Instance()
	c := r.ReloadableConfig()
	c.TrailingLogs = 2
	if err := r.ReloadConfig(c); err != nil {
		t.Fatal(err)
	}
	if err := r.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
}

// marks reads the last log index and the vote that a data directory has recorded.
func marks(dir string) (last uint64, vote []byte) {
	if m, err := storage.OpenLogMark(filepath.Join(dir, storage.MarkFile)); err == nil {
		last, _ = m.Get()
		m.Close()
	}
	if m, err := storage.OpenMark(filepath.Join(dir, storage.VotesMarkFile)); err == nil {
		vote = m.Read(storage.VoteBytes)
		m.Close()
	}
	return last, vote
}
