package main

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/parts"
)

// baselineVersion is the last one that the latest release knows.
const baselineVersion = fsm.BaseVersion

// baselineBinary builds the program of that release from the history.
func baselineBinary(t *testing.T) string {
	t.Helper()
	needsProcesses(t)
	parts.NeedRelease(t)
	program, err := buildBaseline()
	if err != nil {
		t.Fatal(err)
	}
	return program
}

var buildBaseline = sync.OnceValues(func() (program string, err error) {
	return parts.BuildRelease(filepath.Join(filepath.Dir(binary), "baseline"), buildFlags...)
})
