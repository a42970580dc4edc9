package parts

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const server = "github.com/spoolraft/spoolraft/cmd/spoolraft"

// Build compiles the server with the given go build flags, and returns the path of the binary.
// The binary is removed when the test ends.
func Build(t testing.TB, flags ...string) string {
	t.Helper()
	testtier.NeverCache()
	binary := filepath.Join(t.TempDir(), "spoolraft")
	if out, err := goBuild(binary, flags).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

// goBuild returns a command that builds the server and copies it from Go's build cache to the path binary.
// The command uses go run because, unlike go build, go run caches the linked program. That saves every
// later test several seconds.
func goBuild(binary string, flags []string) *exec.Cmd {
	return exec.Command("go", slices.Concat([]string{"run", "-exec", "cp"}, flags, []string{server, binary})...)
}

// NeedRelease skips the test if the Git history does not include the latest release.
func NeedRelease(t testing.TB) {
	t.Helper()
	releases.Latest().Need(t)
}

// BuildRelease unpacks the latest release into dir, and puts its binary there.
func BuildRelease(dir string, flags ...string) (binary string, err error) {
	return BuildCommit(releases.Latest().Commit, dir, flags...)
}

// BuildCommit is like [BuildRelease] for any commit.
func BuildCommit(commit, dir string, flags ...string) (binary string, err error) {
	if err := releases.Unpack(commit, dir); err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "spoolraft")
	build := goBuild(binary, flags)
	if build.Dir, err = releases.Source(commit); err != nil {
		return "", err
	}
	if text, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("the version %s does not build in %s: %w\n%s", commit, build.Dir, err, text)
	}
	return binary, nil
}
