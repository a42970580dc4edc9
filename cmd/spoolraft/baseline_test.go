package main

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/releases"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/test/parts"
)

// releaseBuilds holds a function for each release that builds it once.
var releaseBuilds sync.Map

// programOf builds a release from the repository's history, without the race detector. The program's
// directory holds the release's source.
func programOf(t *testing.T, r releases.Release) string {
	t.Helper()
	needsProcesses(t)
	if fsm.Version(r.LogVersion)+1 < fsm.LastVersion { // make test-all keeps an upgrade that changes the log version.
		testtier.Need(t, testtier.Nightly, "builds an older release")
	}
	if r != releases.Latest() {
		testtier.Need(t, testtier.All, "builds an earlier release")
	}
	r.Need(t)
	build, _ := releaseBuilds.LoadOrStore(r, sync.OnceValues(func() (string, error) {
		return parts.BuildCommit(r.Commit, filepath.Join(filepath.Dir(binary), r.Commit))
	}))
	program, err := build.(func() (string, error))()
	if err != nil {
		t.Fatal(err)
	}
	return program
}
