package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestResetOfAMissingDirectory(t *testing.T) {
	root := t.TempDir()
	lost, mistyped := filepath.Join(root, "data"), filepath.Join(root, "dtaa")
	t.Setenv("DESTDIR", root)
	t.Setenv("SPOOLRAFT_DATA", lost)
	if got := runAlone("", []string{"cluster", "reset", "--data", mistyped}); got.code != exit.Failed || storage.Exists(mistyped) {
		t.Errorf("a directory that the machine's node does not use: %+v", got)
	}
	t.Setenv("SPOOLRAFT_DATA", "")
	if got := runAlone("", []string{"cluster", "reset", "--data", lost}); got.code != exit.Done || !strings.Contains(got.stderr, "check --data") {
		t.Errorf("a directory that may have been lost: %+v", got)
	}
}
