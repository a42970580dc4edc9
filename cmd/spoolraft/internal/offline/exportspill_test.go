package offline

import (
	"path/filepath"
	"testing"
)

func TestASourceMayHoldTheTemporaryDirectory(t *testing.T) {
	source, other := t.TempDir(), t.TempDir()
	for temp, want := range map[string]bool{source: true, filepath.Join(source, "tmp"): true, other: false, filepath.Dir(source): false} {
		if t.Setenv("TMPDIR", temp); holdsTempDir(source) != want {
			t.Errorf("%s holds %s: %v", source, temp, !want)
		}
	}
}
