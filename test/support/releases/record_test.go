package releases

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/goldenfile"
)

const root = "../../../"

// current returns a file of the working tree, or "" if there is none.
func current(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(root + path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return string(data)
}

// paths returns the release's files in the given places.
func (r Release) paths(t *testing.T, places ...string) []string {
	t.Helper()
	return strings.Fields(r.git(t, append([]string{"ls-tree", "-r", "--full-tree", "--name-only", r.Commit}, places...)...))
}

func TestReleasesAreDocumented(t *testing.T) {
	for _, r := range All() {
		row := regexp.MustCompile(fmt.Sprintf(`\n\| ([0-9.]+) \| %s\w* \| %d \| %d \|`, r.Commit[:7], r.LogVersion, r.SnapshotVersion))
		found := row.FindStringSubmatch(current(t, "docs/operations/upgrades.md"))
		if found == nil {
			t.Errorf("docs/operations/upgrades.md needs a row that matches %s", row)
		} else if heading := "## " + found[1] + " (2"; r == Latest() && !strings.Contains(current(t, "CHANGELOG.md"), "\n"+heading) {
			t.Errorf("CHANGELOG.md needs a heading with the version %s and its date", found[1])
		}
	}
}

// Other tests compare the code with the golden files. This one checks that those files still hold what
// each release wrote, in the part that -update leaves alone.
func TestGoldenFilesAreFrozen(t *testing.T) {
	Each(t, func(t *testing.T, r Release) {
		for _, path := range r.paths(t, "fsm/testdata", "snapshot/testdata", "cluster/testdata", "httpapi/internal/batch/testdata") {
			switch now := current(t, path); {
			case strings.HasSuffix(path, ".snapshot") && now != r.File(t, path):
				t.Errorf("%s is released and must not change", path)
			case strings.HasSuffix(path, ".golden"):
				frozen, _, _ := strings.Cut("\n"+now, goldenfile.Marker)
				for line := range strings.Lines(r.File(t, path)) {
					if line != goldenfile.Marker && !strings.Contains(frozen, "\n"+line) {
						t.Errorf("%s must keep the released line %.80q, with no %q before it", path, line, goldenfile.Marker)
						break
					}
				}
			}
		}
	})
}

// A released node claims to support its log version, so a later change must not take that number.
func TestNewRulesHaveNewVersions(t *testing.T) {
	r := Latest()
	released := r.File(t, "fsm/version.go")
	rules := regexp.MustCompile(`(\w+) +Version = (\d+)`).FindAllStringSubmatch(current(t, "fsm/version.go"), -1)
	if len(rules) == 0 {
		t.Fatal("fsm/version.go names no changes")
	}
	for _, rule := range rules {
		version, _ := strconv.Atoi(rule[2]) // The pattern matches only digits.
		if version <= int(r.LogVersion) && !regexp.MustCompile(`\b`+rule[1]+` +Version = `+rule[2]).MatchString(released) {
			t.Errorf("%s is not part of version %d in release %s: give it and LastVersion the number %d", rule[1], version, r.Name, r.LogVersion+1)
		}
	}
}
