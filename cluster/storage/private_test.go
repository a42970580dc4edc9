package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// Only the owner can read snapshots, including those that earlier versions wrote.
func TestSnapshotsArePrivate(t *testing.T) {
	dir := t.TempDir()
	snapshots := filepath.Join(dir, SnapshotsDir)
	if err := errors.Join(os.Mkdir(snapshots, 0o755), os.Chmod(snapshots, 0o755)); err != nil {
		t.Fatal(err)
	}
	if _, err := newSnapshotStore(dir, hclog.NewNullLogger()); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(snapshots); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}
