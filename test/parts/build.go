package parts

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/internal/releases"
)

const server = "github.com/spoolraft/spoolraft/cmd/spoolraft"

// Build compiles the server with the given go build flags, and returns the path of the binary.
// The binary is removed when the test ends.
func Build(t testing.TB, flags ...string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "spoolraft")
	if out, err := goBuild(binary, flags).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := dependOnSources(); err != nil {
		t.Fatal(err)
	}
	return binary
}

// dependOnSources looks at the server's files. Go's test cache knows only the files that a test itself has
// looked at, and would otherwise report an old result after a change to the server.
var dependOnSources = sync.OnceValue(func() error {
	const paths = `{{if and .Module .Module.Main}}{{println .Module.GoMod}}{{println .Dir}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}` +
		`{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-deps", "-f", paths, server).Output()
	for line := range strings.Lines(string(out)) {
		if _, err := os.Stat(strings.TrimSpace(line)); err != nil {
			return err
		}
	}
	return err
})

// goBuild returns a command that builds the server and copies it from Go's build cache to the path binary.
// The command uses go run because, unlike go build, go run caches the linked program. That saves every
// later test several seconds.
func goBuild(binary string, flags []string) *exec.Cmd {
	return exec.Command("go", slices.Concat([]string{"run", "-exec", "cp"}, flags, []string{server, binary})...)
}

// These are the commits of early releases, for tests that need a server without a later feature. The list
// of all releases is [releases.All].
const (
	FirstRelease  = "72eb2f24125355ec6c245366af96919baf112615"
	SecondRelease = "175251da3a1384b896086f722278b09b53506080"
	ThirdRelease  = "7edd4acc4a4434f7ad44715388b84c5ce1fc4a39"
)

// NeedRelease skips the test if the Git history does not include every release.
func NeedRelease(t testing.TB) {
	t.Helper()
	for _, r := range releases.All() {
		r.Need(t)
	}
}

// BuildRelease unpacks the latest release into dir, and builds its binary there.
func BuildRelease(dir string, flags ...string) (binary string, err error) {
	return BuildCommit(releases.Latest().Commit, dir, flags...)
}

// BuildCommit unpacks a commit into dir, and puts its binary there.
func BuildCommit(commit, dir string, flags ...string) (binary string, err error) {
	if err := unpack(commit, dir); err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "spoolraft")
	build := goBuild(binary, flags)
	if build.Dir, err = keptSource(commit); err != nil {
		return "", err
	}
	if text, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("the version %s does not build in %s: %w\n%s", commit, build.Dir, err, text)
	}
	return binary, nil
}

// keptSource returns a directory in the user's cache that holds a commit's files. Go's build cache depends
// on the path of the source, so a commit that is always built there is compiled only once.
func keptSource(commit string) (string, error) {
	hash, err := exec.Command("git", "rev-parse", commit).Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse %s: %w", commit, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "spoolraft-test", "source-"+strings.TrimSpace(string(hash)))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	// The tests of several packages may unpack the commit at the same time. The first rename wins.
	work := dir + "." + rand.Text()
	defer os.RemoveAll(work)
	if err := unpack(commit, work); err != nil {
		return "", err
	}
	if err := os.Rename(work, dir); err != nil && !os.IsExist(err) {
		return "", err
	}
	return dir, nil
}

func unpack(commit, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	cmd := exec.Command("sh", "-c", `cd "$(git rev-parse --show-toplevel)" && git archive "$0" | tar -x -C "$1"`, commit, dir)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the version %s cannot be unpacked: %w\n%s", commit, err, text)
	}
	return nil
}
