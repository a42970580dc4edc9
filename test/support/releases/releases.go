// Package releases gives compatibility checks their baselines: the list of releases, each release's files from
// the Git history, and the list of deliberate breaks. Checks of stored data use every release, and all other
// checks only the latest. Those in other languages read releases.txt and breaks.txt themselves.
//
// The package's own tests are the checks that need only the files of the repository.
package releases

import (
	_ "embed"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

//go:embed releases.txt
var list string

// Release is a released version, whose stored data the current code must open.
type Release struct {
	Name, Commit    string
	LogVersion      uint8
	SnapshotVersion uint32
	DataSum         string // the SHA-256 of the archive with its data directories and its backup
}

// All returns the releases, oldest first.
func All() (all []Release) {
	for line := range strings.Lines(list) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var r Release
		if _, err := fmt.Sscanln(line, &r.Name, &r.Commit, &r.LogVersion, &r.SnapshotVersion, &r.DataSum); err != nil {
			panic(fmt.Sprintf("releases.txt: %q: %v", line, err))
		}
		all = append(all, r)
	}
	return all
}

// Latest returns the most recent release.
func Latest() Release {
	all := All()
	return all[len(all)-1]
}

// Each runs a parallel subtest for each release.
func Each(t *testing.T, test func(*testing.T, Release)) {
	for _, r := range All() {
		t.Run(r.Name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// Need skips the test if the Git history does not include the release.
func (r Release) Need(t testing.TB) {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", r.Commit+"^{commit}").Run(); err != nil {
		testtier.NeverCache() // The history may be fetched later.
		t.Skipf("release %s is not in the Git history (%v): clone the whole repository, or run git fetch --unshallow", r.Name, err)
	}
}

// File returns a file of the release. The path starts at the repository's root.
func (r Release) File(t testing.TB, path string) string {
	t.Helper()
	return r.git(t, "show", r.Commit+":"+path)
}

// git runs a Git command that needs the release, and returns its output. A search without a match is not
// an error.
func (r Release) git(t testing.TB, args ...string) string {
	t.Helper()
	r.Need(t)
	var complaint strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil && (args[0] != "grep" || cmd.ProcessState.ExitCode() != 1) {
		t.Fatalf("%s: %v\n%s", cmd, err, &complaint)
	}
	return string(out)
}
