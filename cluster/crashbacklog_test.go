package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// worker is the name of the node under test. In [backlogLife], this node compacts payload files, repairs
// payloads and receives a backlog of messages from the other nodes. The disk operations of each activity
// are recorded as one [episode].
const worker = "c"

// episode is a range of recorded disk operations during which the node under test did one thing, such as
// compacting its payload files.
type episode struct {
	name     string
	from, to int
	messages int  // the number of messages in the queue "q"
	damaged  int  // how many payloads the test damaged on purpose; a crash may leave them unrepaired
	filling  bool // whether payload files may be absent or partial
}

// onRoot configures the nodes to keep their data below the directory root, and to keep few payloads in
// memory.
func onRoot(root string, scrubRate int64) func(string, *Config) {
	return func(name string, cfg *Config) {
		smallMemory(name, cfg)
		cfg.DataDir, cfg.ScrubRate = filepath.Join(root, name), scrubRate
	}
}

// backlogLife runs three nodes and records their disk operations. The nodes share one disk, so that a
// crash point is a power cut for all of them.
func backlogLife(t *testing.T, d *recordedDisk, dir string) (episodes []episode) {
	c := newCluster(t, 3, onRoot(dir, -1))
	dataDir, sent := filepath.Join(dir, worker), 0
	record := func(e episode, do func()) {
		e.from, e.messages = d.done(), sent
		do()
		e.to = d.done()
		episodes = append(episodes, e)
	}
	send := func(count, ballast int) {
		for range count / 20 {
			var cmds []fsm.Command
			for range 20 {
				cmds = append(cmds, keyed("q", key(sent), payloadOf(sent)))
				for i := range ballast {
					cmds = append(cmds, keyed("ballast", fmt.Sprint(sent, ".", i), payloadOf(-1)))
				}
				sent++
			}
			await.Until(t, "the messages are stored", func() bool {
				return !slices.ContainsFunc(c.leader().DoAll(within(t), slices.Clone(cmds)), func(o fsm.Outcome) bool {
					return o.Err != nil || o.Result.Code != fsm.CodeOK && o.Result.Code != fsm.CodeDuplicate
				})
			})
		}
		c.settled()
		onDisk(t, c, sent/2)
	}
	makeQueue(t, c.leader(), "q")
	makeQueue(t, c.leader(), "ballast")
	send(200, 2)
	n := c.nodes[worker]
	await.Until(t, "the worker has no more to move to its disk", func() bool { return !n.replica.Payloads().Full(n.replica.Shared()) })
	saveAndCut(t, n)
	mustDo(t, c.leader(), fsm.Command{Op: fsm.OpDeleteQueue, Queue: "ballast"})
	c.settled()

	originals := payloadFiles(t, dataDir)
	record(episode{name: "compaction"}, func() {
		if err := n.snapshots.Compact(); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "the compacted files are gone", func() bool {
			runtime.GC()
			return diskTaken(filepath.Join(dataDir, storage.BacklogDir)) < int64(2*sent*len(payloadOf(0)))
		})
	})
	if !slices.ContainsFunc(payloadFiles(t, dataDir), func(f string) bool { return !slices.Contains(originals, f) }) {
		t.Fatal("compaction wrote no file")
	}

	const flips = 10
	for i := range flips {
		flipPayload(t, n, 9*i)
	}
	record(episode{name: "repair", damaged: flips}, func() {
		var from fsm.PlaceReader
		for s := range n.replica.Shared().Image().Stored() {
			_, _ = from.Read(&s.Placed) // Reading a damaged payload fails, which starts its repair.
		}
		await.Until(t, "the payloads are repaired", func() bool { return n.repair.Counters().Repaired.Load() == flips })
	})

	c.stop(worker)
	send(400, 0)
	for _, other := range c.nodes {
		saveAndCut(t, other)
	}
	record(episode{name: "transfer", filling: true}, func() {
		n = c.start(worker)
		c.settled()
		awaitComplete(t, n)
	})
	if n.repair.Counters().FetchedBytes.Load() == 0 {
		t.Fatal("the worker caught up without fetching payloads")
	}
	c.stopAll()
	return episodes
}

// crashesDuring returns, in random order, the points at which the node could crash during e, which is a
// range of recorded disk operations. If all is false, it samples those operations and returns one crash
// point for each sampled operation.
func (d *recordedDisk) crashesDuring(e episode, random *rand.Rand, all bool) (points []crashPoint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	const sample = 40
	for _, i := range random.Perm(e.to - e.from) {
		crashes := slices.DeleteFunc(d.crashes(e.from+i+1), func(c crashPoint) bool {
			return len(c.lost) > 0 && c.lost[len(c.lost)-1] < e.from // Drop a crash point that loses only disk operations from before e, the activity under test.
		})
		if all {
			points = append(points, crashes...)
		} else if len(points) < sample {
			points = append(points, crashes[random.IntN(len(crashes))])
		} else {
			break
		}
	}
	random.Shuffle(len(points), func(i, j int) { points[i], points[j] = points[j], points[i] })
	return points
}

// checkPayloads opens a data directory and reads every payload of its newest snapshot. A payload file that
// has its final name must be complete, because a starting node assumes that it is.
func (e episode) checkPayloads(dataDir string) error {
	cfg := alone(dataDir, "")
	cfg.NodeID = worker
	s, err := tryStorage(cfg)
	if err != nil {
		return err
	}
	defer s.end()
	if s.Newest == nil {
		return errors.New("the snapshot is gone")
	}
	files, err := backlog.Left(filepath.Join(dataDir, storage.BacklogDir))
	if err != nil {
		return err
	}
	state, err := os.Open(storage.StatePath(filepath.Join(dataDir, storage.SnapshotsDir), s.Newest.ID))
	if err != nil {
		return err
	}
	defer state.Close()
	m, err := snapshot.ReadWithin(state, files, func(*fsm.Machine) {})
	if err != nil {
		return err
	}
	var from fsm.PlaceReader
	var bad []error
	for stored := range m.Image().Stored() {
		if _, err := from.Check(&stored.Placed); err != nil {
			if _, absent := os.Stat(fmt.Sprint(stored.In)); absent == nil || !e.filling {
				bad = append(bad, err)
			}
		}
	}
	if len(bad) > e.damaged {
		return fmt.Errorf("%d payloads cannot be read, the first: %w", len(bad), bad[0])
	}
	return nil
}

// checkRecovery starts the cluster after a crash. The node under test (see [worker]) must finish the
// interrupted work and leave no partial files behind, and every node must have every message intact.
func (e episode) checkRecovery(t *testing.T, root string) {
	c := newCluster(t, 3, onRoot(root, 1<<30))
	c.settled()
	for _, n := range c.nodes {
		awaitComplete(t, n)
	}
	await.Until(t, "no partial file or snapshot is left", func() bool {
		runtime.GC()
		files, _ := filepath.Glob(filepath.Join(root, worker, storage.BacklogDir, "*.part"))
		snapshots, _ := filepath.Glob(filepath.Join(root, worker, storage.SnapshotsDir, "*.tmp"))
		return len(files)+len(snapshots) == 0
	})
	for _, n := range c.nodes {
		a := n.replica.Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{"q"}, Limit: 1})
		if len(a.Queues) != 1 || int(a.Queues[0].Stats.Total) != e.messages {
			t.Errorf("%s has %+v, want %d messages", name(n), a.Queues, e.messages)
		}
	}
}

// TestCrashPointsOfTheBacklog cuts the power of all nodes while one compacts its payload files,
// repairs damaged payloads, or receives a backlog from the others.
func TestCrashPointsOfTheBacklog(t *testing.T) {
	long(t)
	dir := t.TempDir()
	d := mountRecorded(t, dir)
	var episodes []episode
	inBubble(t, func(t *testing.T) { episodes = backlogLife(t, d, dir) })
	t.Parallel() // The recording is complete.
	all, restarts := os.Getenv("CRASHPOINTS") == "all", 2
	if all {
		restarts = 30
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random, root := rand.New(rand.NewPCG(seed, 0)), filepath.Join(ramDir(t), "disk")
	for _, e := range episodes {
		points := d.crashesDuring(e, random, all)
		t.Logf("%s: %d operations, %d crashes tried", e.name, e.to-e.from, len(points))
		for i, c := range points {
			if err := d.leave(c, root); err != nil {
				t.Fatal(err)
			}
			if err := e.checkPayloads(filepath.Join(root, worker)); err != nil {
				t.Errorf("%s, %v: %v", e.name, c, err)
			}
			if i >= restarts {
				continue
			}
			if err := d.leave(c, root); err != nil { // Recreate the crashed directory, because opening it may have changed it.
				t.Fatal(err)
			}
			t.Run(fmt.Sprint(e.name, " ", c), func(t *testing.T) { inBubble(t, func(t *testing.T) { e.checkRecovery(t, root) }) })
		}
	}
}
