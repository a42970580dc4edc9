package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// usedNode returns a cluster of one node that has a snapshot and a log of several files, and its payloads.
func usedNode(t *testing.T, store string) (c *testCluster, sent []string) {
	c = newCluster(t, 1, func(_ string, cfg *Config) { cfg.LogStore, cfg.tuning.Segment = store, 16<<10 })
	n := c.leader()
	makeQueue(t, n, "q")
	for i := range 8 {
		sent = append(sent, filler.Pad(key(i), 6<<10))
		if mustDo(t, n, keyed("q", key(i), sent[i])); i == 3 {
			saveAndCut(t, n)
		}
	}
	await.Until(t, "the node has saved its records", func() bool { return storage.Exists(filepath.Join(n.cfg.DataDir, "members.json")) })
	return c, sent
}

// contentsOf returns what is below dir, by path. A directory has the content "/".
func contentsOf(t *testing.T, dir string) map[string]string {
	all := make(map[string]string)
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		data := []byte("/")
		if err == nil && !entry.IsDir() {
			data, err = os.ReadFile(filepath.Join(dir, path))
		}
		all[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func mustHold(t *testing.T, c *testCluster, sent []string) {
	t.Helper()
	for _, want := range sent {
		if got := receiveNext(t, c.leader()); got.Payload != want {
			t.Fatalf("received %.30q, want %.30q", got.Payload, want)
		}
	}
}

// harms are the things that can happen to a file.
var harms = map[string]func(path, content string, random *rand.Rand) error{
	"deleted": func(path, _ string, _ *rand.Rand) error { return os.RemoveAll(path) },
	"cut short": func(path, content string, random *rand.Rand) error {
		return durable.WriteFile(path, []byte(content[:random.IntN(len(content)-1)]))
	},
	"replaced by a copy": func(path, content string, _ *rand.Rand) error { return durable.WriteFile(path, []byte(content)) },
	"flipped": func(path, content string, random *rand.Rand) error {
		at := random.IntN(len(content))
		for content[at] == 0 { // Most zeros are unused space.
			at = random.IntN(len(content))
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte{content[at] ^ 1<<random.IntN(8)}, int64(at))
		return errors.Join(err, f.Close())
	},
}

func TestANodeRestartsWholeOrHasWarned(t *testing.T) {
	t.Parallel()
	for _, store := range []string{storage.WAL, storage.Bolt} {
		for name, harm := range harms {
			t.Run(store+"/"+name, func(t *testing.T) {
				if name != "deleted" || store != storage.WAL {
					testtier.Need(t, testtier.All, "starts a node for each file")
				}
				t.Parallel()
				for seed := range uint64(testtier.Cases(1, 4)) {
					for i, files := 0, 1; i < files; i++ {
						inBubble(t, func(t *testing.T) {
							c, sent := usedNode(t, store)
							dir := c.leader().cfg.DataDir
							contents := contentsOf(t, dir)
							maps.DeleteFunc(contents, func(_, content string) bool { return name != "deleted" && strings.Trim(content, "/\x00") == "" })
							files = len(contents)
							file := slices.Sorted(maps.Keys(contents))[i%files]
							t.Logf("%s is %s, with seed %d", file, name, seed)
							if err := harm(filepath.Join(dir, file), contents[file], rand.New(rand.NewPCG(seed, uint64(i)))); err != nil {
								t.Fatal(err)
							}
							checkRestart(t, c, file, sent, seed%2 == 0)
						})
					}
				}
			})
		}
	}
}

// checkRestart lets a node notice the damage to a file. It must then warn of that file, or restart with all messages.
func checkRestart(t *testing.T, c *testCluster, file string, sent []string, busy bool) {
	n := c.leader()
	time.Sleep(40 * time.Second) // This is virtual time, in which the scrubber makes a pass.
	if o := n.Overview(t.Context()); o.Well == 0 {
		named := strings.Contains(strings.Join(o.Warnings, " "), filepath.Join(n.cfg.DataDir, file))
		if irreplaceable := file == storage.BoltFile || file == "." && n.cfg.LogStore == storage.Bolt; !irreplaceable || !named || !o.Healthy {
			t.Errorf("the status is %+v", o)
		}
		mustHold(t, c, sent)
		return
	}
	if busy {
		sent = append(sent, filler.Text(20<<10)) // This fills a segment.
		mustDo(t, n, keyed("q", "later", sent[len(sent)-1]))
	}
	c.stop("a")
	c.start("a")
	mustHold(t, c, sent)
}

func TestTheRepairOfTheLastSegmentSurvivesALostMark(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, sent := usedNode(t, storage.WAL)
		dir := c.leader().cfg.DataDir
		segments, _ := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
		tail, err := os.OpenFile(segments[len(segments)-1], os.O_WRONLY, 0)
		if err == nil {
			_, err = tail.WriteAt([]byte("garbage"), 8)
		}
		if err := errors.Join(err, tail.Close(), os.Remove(filepath.Join(dir, storage.MarkFile))); err != nil {
			t.Fatal(err)
		}
		checkRestart(t, c, storage.MarkFile, sent, false)
	})
}

func TestABusyNodeOutlivesItsDirectory(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, sent := usedNode(t, storage.WAL)
		n := c.leader()
		synctest.Wait()
		if err := errors.Join(os.RemoveAll(n.cfg.DataDir), os.MkdirAll(filepath.Join(n.cfg.DataDir, "placeholder"), 0o700)); err != nil {
			t.Fatal(err)
		}
		for i := range 3 { // Each fills a segment before the node's next check.
			sent = append(sent, filler.Pad(key(i), 20<<10))
			mustDo(t, n, keyed("q", key(100+i), sent[len(sent)-1]))
		}
		checkRestart(t, c, ".", sent, false)
	})
}

// A copy of the directory has the same file names, so each write or deletion by path would change it.
func TestANodeWritesOnlyToTheDirectoryThatItLocked(t *testing.T) {
	t.Parallel()
	for _, store := range []string{storage.WAL, storage.Bolt} {
		for name, write := range map[string]func(*testing.T, *Node){
			"nothing":  func(*testing.T, *Node) {},
			"identity": func(_ *testing.T, n *Node) { _ = n.identity.Update(func(id *storage.Identity) { id.JoinOnly = true }) },
			"snapshot": func(_ *testing.T, n *Node) { _ = n.snapshots.Take(0, 1) },
			"scrub":    func(_ *testing.T, n *Node) { n.store.Scrub(n.replica.AppliedIndex(), func(int64) bool { return true }) },
			"cut":      func(_ *testing.T, n *Node) { _ = n.store.Log.DeleteRange(1, n.replica.AppliedIndex()-1) },
			"spill":    func(_ *testing.T, n *Node) { _ = n.replica.Payloads().SpillEarly(n.replica.Shared()) },
			"segment":  func(t *testing.T, n *Node) { mustDo(t, n, keyed("q", "large", filler.Text(20<<10))) },
		} {
			runVirtual(t, store+"/"+name, func(t *testing.T) {
				c, sent := usedNode(t, store)
				n := c.leader()
				dir := n.cfg.DataDir
				synctest.Wait()
				if err := errors.Join(os.Rename(dir, dir+".own"), os.CopyFS(dir, os.DirFS(dir+".own"))); err != nil {
					t.Fatal(err)
				}
				before := contentsOf(t, dir)
				write(t, n)
				mustFailWith(t, n, dir, "no longer the directory", "start the node again")
				if c.stop("a"); !maps.Equal(before, contentsOf(t, dir)) {
					t.Error("the node has changed the other directory")
				}
				c.start("a")
				mustHold(t, c, sent)
			})
		}
	}
}

func TestDataWithoutAnIdentityIsRecoveredOrReset(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"deleted", "cut short", "flipped"} {
		harm := harms[name]
		runVirtual(t, name, func(t *testing.T) {
			c, sent := usedNode(t, storage.WAL)
			dir := c.leader().cfg.DataDir
			c.stop("a")
			for _, file := range []string{storage.IdentityFile, "votes.db"} {
				if err := harm(filepath.Join(dir, file), contentsOf(t, dir)[file], rand.New(rand.NewPCG(1, 1))); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.CopyFS(dir+".copy", os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			if aside, err := storage.Reset(dir + ".copy"); err != nil || aside == "" {
				t.Errorf("a reset keeps the data in %q: %v", aside, err)
			}
			remains, err := storage.Examine(dir)
			if err != nil || !remains.IdentityLost {
				t.Fatalf("a recovery finds %+v: %v", remains, err)
			}
			if _, err := remains.Recover(dir); err != nil {
				t.Fatal(err)
			}
			c.start("a")
			mustHold(t, c, sent)
		})
	}
}

// badBlock is a log store of which one entry cannot be read.
type badBlock struct {
	storage.LogStore
	index atomic.Uint64
}

func (b *badBlock) GetLog(index uint64, l *raft.Log) error {
	if index == b.index.Load() {
		return syscall.EIO
	}
	return b.LogStore.GetLog(index, l)
}

func TestAFollowerGetsASnapshotInPlaceOfAnUnreadableEntry(t *testing.T) {
	t.Parallel()
	for _, covered := range []bool{false, true} {
		runVirtual(t, fmt.Sprint("covered=", covered), func(t *testing.T) {
			disk := new(badBlock)
			c := newCluster(t, 3, func(name string, cfg *Config) {
				if name == "a" {
					cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore { disk.LogStore = s; return disk }
				}
			})
			n := c.leader()
			makeQueue(t, n, "q")
			c.stop("c")
			disk.index.Store(n.replica.AppliedIndex() + 20)
			for i := range 100 { // These push the entry out of the cache.
				mustDo(t, n, keyed("q", key(i), ""))
			}
			if covered {
				if err := n.snapshots.Take(1<<20, 1000); err != nil {
					t.Fatal(err)
				}
			}
			c.start("c")
			c.settled()
			await.Until(t, "the repair is counted", func() bool { return n.store.Repairs() > 0 && len(n.store.Damaged()) == 0 })
			mustDo(t, n, keyed("q", "later", ""))
		})
	}
}
