package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/releases"
)

// unpack returns a temporary directory with the files of a release.
func unpack(t *testing.T, r releases.Release) string {
	t.Helper()
	r.Need(t)
	dir := t.TempDir()
	succeed(t, exec.Command("bash", "-o", "pipefail", "-c", `git -C "$0" archive "$1" | tar -xC "$2"`, root, r.Commit, dir))
	return dir
}

// exclusions returns the cases of one kind that testdata/excluded.txt lists for a release. It skips the test
// if all are excluded.
func exclusions(t *testing.T, r releases.Release, kind string) (cases []string) {
	t.Helper()
	for line := range strings.Lines(read(t, "test/operations/testdata/excluded.txt")) {
		if line == "\n" || line[0] == '#' {
			continue
		}
		subject, reason, _ := strings.Cut(line, ": ")
		switch fields := strings.Fields(subject); {
		case len(fields) < 3 || reason == "":
			t.Fatalf("an exclusion needs releases, a kind, cases and a reason: %s", line)
		case fields[1] != kind || !slices.Contains(strings.Split(fields[0], ","), r.Name):
		case fields[2] == "*":
			t.Skip("is excluded: " + reason)
		default:
			cases = append(cases, fields[2:]...)
		}
	}
	return cases
}

// succeed runs a command that must succeed, and logs its output.
func succeed(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	} else if len(out) > 0 {
		t.Logf("%s", out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checkout returns the absolute path of today's source.
func checkout(t *testing.T) string {
	dir, err := filepath.Abs(root)
	must(t, err)
	return dir
}

// matching returns the contents of the files that match a pattern, by path.
func matching(t *testing.T, pattern ...string) map[string]string {
	paths, err := filepath.Glob(filepath.Join(pattern...))
	must(t, err)
	files := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		must(t, err)
		files[path] = string(text)
	}
	return files
}
