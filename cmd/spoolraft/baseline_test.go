package main

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/parts"
)

// release is a released version that the current build must work with.
type release struct {
	name    string
	version fsm.Version // the latest log version that the release supports
	build   func() (program string, err error)
}

// releases are listed oldest first.
var releases = []release{
	newRelease(parts.FirstRelease, fsm.BaseVersion),
	newRelease(parts.SecondRelease, 26),
	newRelease(parts.ThirdRelease, 27),
}

func newRelease(commit string, version fsm.Version) release {
	return release{commit[:7], version, sync.OnceValues(func() (string, error) {
		return parts.BuildCommit(commit, filepath.Join(filepath.Dir(binary), commit))
	})}
}

// program builds the release from the repository's history.
func (r release) program(t *testing.T) string {
	t.Helper()
	needsProcesses(t)
	parts.NeedRelease(t)
	program, err := r.build()
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// withEachRelease runs a parallel subtest for each release.
func withEachRelease(t *testing.T, test func(*testing.T, release)) {
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}
