package storage

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/spoolraft/spoolraft/fsm"
)

func restoreInto(t *testing.T, dir string, replace bool) {
	t.Helper()
	m := fsm.New()
	m.Apply(1, fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpInit, ClusterID: "c"}}})
	if _, _, err := (Restoration{NodeID: "a", DataDir: dir, Replace: replace}).Restore(m); err != nil {
		t.Fatal(err)
	}
}

func TestANodeWithoutDataDoesNotStartBesideRestoredData(t *testing.T) {
	for name, startedBefore := range map[string]bool{"new": false, "waiting for other nodes": true} {
		dir := t.TempDir()
		if startedBefore {
			if _, err := LoadIdentity(dir, "a"); err != nil {
				t.Fatal(err)
			}
		}
		inside := filepath.Join(dir, "data")
		restoreInto(t, inside, false)
		if _, err := LoadIdentity(dir, "a"); err == nil || !strings.Contains(err.Error(), "--data "+inside) {
			t.Errorf("%s: %v", name, err)
		}

		// The start above failed because the operator probably meant to use the restored data in the subdirectory.
		// Once a node has run on that data, a start in the parent directory must succeed, because the operator may
		// have moved the data aside deliberately.
		id, err := LoadIdentity(inside, "a")
		if err != nil {
			t.Fatal(err)
		}
		id.Unstarted = false
		if err := id.start(inside, time.Now()); err != nil {
			t.Fatal(err)
		}
		if _, err := LoadIdentity(dir, "a"); err != nil {
			t.Errorf("%s, beside used data: %v", name, err)
		}
	}
}

func TestRootWritesFilesForTheDirectorysOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to another user")
	}
	want, volume := owner{65534, 65533}, t.TempDir()
	old := filepath.Join(volume, "old")
	if err := os.Mkdir(old, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(old, want.user, want.group); err != nil {
		t.Fatal(err)
	}
	check := func(after string) {
		t.Helper()
		err := filepath.WalkDir(volume, func(path string, _ fs.DirEntry, err error) error {
			if got := ownerOf(path); path != volume && got != want {
				t.Errorf("after %s, %s belongs to %v", after, path, got)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	restoreInto(t, old, false)
	check("a restore")
	restoreInto(t, old, true)
	check("a forced restore")
	restoreInto(t, filepath.Join(old, "inside"), false)
	check("a restore into a new directory")
	remains, err := Examine(old)
	if err != nil {
		t.Fatal(err)
	}
	defer remains.Close()
	if _, err := remains.Recover(filepath.Join(volume, "new")); err != nil {
		t.Fatal(err)
	}
	check("a recovery")
}

func TestANodeWithDataWarnsOfRestoredDataInside(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	restoreInto(t, filepath.Join(dir, "restored"), false)
	var log strings.Builder
	cfg := &Config{Dir: dir, NodeID: "a", Logger: slog.New(slog.NewTextHandler(&log, nil)), Tuning: DefaultTuning()}
	s, err := Open(cfg, Hooks{Fsync: func(time.Duration) {}, Silence: func(bool) {}, Fatal: func(error) {}}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	if !strings.Contains(log.String(), "subdirectory=") || !strings.Contains(log.String(), "restored cluster=") {
		t.Errorf("the node logged %q", &log)
	}
}

func TestADrillLeavesTheNodesDataAlone(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	_, err := startOn(t, dir)
	noError(t, err)
	drill := func(into string) error {
		m := fsm.New()
		m.Apply(1, fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpInit, ClusterID: "c"}}})
		_, _, err := Restoration{NodeID: "a", DataDir: into, Replace: true, Isolated: true}.Restore(m)
		return err
	}
	if drill(dir) == nil {
		t.Fatal("a drill has replaced the node's data")
	}
	inside := filepath.Join(dir, "drill")
	for range 2 {
		noError(t, drill(inside))
		if id, err := startOn(t, inside); err != nil || id.Replaces != "" || !id.Isolated {
			t.Errorf("the drill has %+v: %v", id, err)
		}
	}
	_, err = startOn(t, dir)
	noError(t, err)
}

// A restore that is repeated after a crash must see the data that the first one wrote, with its revocations.
func TestARestoreInspectsTheDataOfAnInterruptedOne(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	building := filepath.Join(dir, buildingDir)
	restoreInto(t, building, false)
	want := clusterIn(t, building)
	_, err := beginSwap(dir)
	noError(t, err)
	r := Restoration{NodeID: "a", DataDir: dir, Replace: true}
	_, _, err = r.RestoreFrom(t.Context(), func(relieve func(*fsm.Machine) error) (*fsm.Machine, error) {
		data, err := r.InspectReplaced()
		noError(t, err)
		defer data.Close()
		m, _, err := data.Salvage(relieve)
		noError(t, err)
		if m.ClusterID() != want || len(data.Damages()) > 0 {
			t.Errorf("found the cluster %s with the damage %v, want %s", m.ClusterID(), data.Damages(), want)
		}
		return m, nil
	})
	noError(t, err)
}
