package main

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/releases"
)

var buildRelease = sync.OnceValues(func() (string, error) {
	return parts.BuildRelease(filepath.Join(filepath.Dir(binary), "release"))
})

// releasedProgram builds the latest release from the repository's history, without the race detector. The
// program's directory holds the release's source.
func releasedProgram(t *testing.T) string {
	t.Helper()
	needsProcesses(t)
	parts.NeedRelease(t)
	program, err := buildRelease()
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// adoptsLogVersion reports whether an upgrade from the latest release ends with a new log version.
func adoptsLogVersion() bool { return fsm.Version(releases.Latest().LogVersion) < fsm.LastVersion }
