package raftcontract

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// find returns the first group of each match in the files, in sorted order. There must be one.
func find(t *testing.T, expression, glob string) (found []string) {
	t.Helper()
	files, _ := filepath.Glob(glob) // A bad pattern finds nothing.
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(expression).FindAllSubmatch(text, -1) {
			found = append(found, string(match[1]))
		}
	}
	if len(found) == 0 {
		t.Fatalf("%s has no match for %s", glob, expression)
	}
	slices.Sort(found)
	return found
}

func TestRepeatedLogLinesKeepTheirText(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/raft").Output()
	if err != nil {
		t.Fatal(err)
	}
	logged := find(t, `logger\.\w+\(("[^"]+")`, filepath.Join(strings.TrimSpace(string(dir)), "*.go"))
	for _, line := range find(t, `("[^"]+"): +true,`, "../../cluster/internal/raftview/logger.go") {
		if !slices.Contains(logged, line) {
			t.Errorf("the library does not log %s", line)
		}
	}
}

func TestEachAssumptionIsListed(t *testing.T) {
	tests := slices.DeleteFunc(find(t, `\nfunc (Test\w+)`, "*_test.go"), func(name string) bool { return name == t.Name() })
	if listed := find(t, "\\| `(Test\\w+)` \\|", "../../DEPENDENCIES.md"); !slices.Equal(listed, tests) {
		t.Errorf("DEPENDENCIES.md lists %v, but the tests are %v", listed, tests)
	}
}
