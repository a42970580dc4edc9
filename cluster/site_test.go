package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// The test creates clusters in directories that resemble mount points: they already exist,
// contain only the file system's own entries, and cannot be replaced.
func TestRestoreAndRecoverIntoMountPoints(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		makeQueue(t, c.nodes["a"], "q")
		_, toRestore := backedUp(t, c.nodes["a"], nil)
		_, toReplace := backedUp(t, c.nodes["a"], nil)
		c.stop("a")
		restore := func(m *fsm.Machine, force bool) func(string) error {
			return func(dir string) error {
				_, _, err := storage.Restoration{NodeID: "a", DataDir: dir, Replace: force}.Restore(m)
				return err
			}
		}
		for name, found := range map[string]func(string) error{
			"restore":       restore(toRestore, false),
			"restore force": restore(toReplace, true),
			"recover": func(dir string) error {
				r := examined(t, filepath.Join(c.dir, "a"))
				defer r.Close()
				_, err := r.Recover(dir)
				return err
			},
		} {
			dir := filepath.Join(t.TempDir(), "volume")
			if err := os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700); err != nil {
				t.Fatal(err)
			}
			before, err := os.Stat(dir)
			if err != nil {
				t.Fatal(err)
			}
			if err := found(dir); err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			if after, err := os.Stat(dir); err != nil || !os.SameFile(before, after) {
				t.Errorf("%s: the directory was replaced: %v", name, err)
			}
			if storage.Exists(filepath.Join(dir, "new.tmp")) {
				t.Errorf("%s left its scaffold", name)
			}
			n := c.startOn("a", dir)
			c.leader()
			if r := mustDo(t, n, keyed("q", name, "")); r.Code != fsm.CodeOK {
				t.Errorf("%s: a send is %+v", name, r)
			}
			c.stop("a")
		}
	})
}

// A recovery that fails at its last step leaves the old directory unchanged.
func TestAFailedRecoveryLeavesTheOldDirectory(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.stop("a")
		r := examined(t, filepath.Join(c.dir, "a"))
		into := filepath.Join(c.dir, "link") // A dangling symlink looks unused, but a directory cannot be renamed over it.
		if err := os.Symlink("nowhere", into); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Recover(into); err == nil {
			t.Fatal("recovered in place of a link")
		}
		r.Close()
		if storage.Exists(into + ".tmp") {
			t.Error("a copy was left")
		}
		c.start("a")
		c.leader()
	})
}
