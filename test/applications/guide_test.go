//go:build unix

package applications

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const guides = "../../docs/guides/"

func TestTheInboxGuide(t *testing.T) { runGuide(t, "outbox.md#inbox") }

func TestTheOutboxGuide(t *testing.T) { runGuide(t, "outbox.md#outbox") }

// runGuide runs a guide's examples in a shell that has PostgreSQL and the tools of all three languages.
func runGuide(t *testing.T, guide string) {
	db := startPostgres(t)
	python := pythonEnv(t)
	build := exec.Command("make", "-C", checkout(t), "typescript")
	build.Env = testtool.Env(t, testtool.Node, testtool.NPM)
	output(t, build)
	node := testtool.Dir(t, testtool.Node, testtool.NPM)
	path := strings.Join([]string{filepath.Dir(parts.Build(t)), db.bin, node, os.Getenv("PATH")}, string(os.PathListSeparator))
	shell := exec.Command("bash")
	shell.Dir = t.TempDir()
	shell.Env = slices.Concat(os.Environ(), db.env, []string{"REPO=" + checkout(t), "PYTHON=" + python, "PATH=" + path, "TMPDIR=" + t.TempDir()})
	parts.RunPage(t, shell, guides+guide, 15, strings.NewReplacer("127.0.0.1:8080", parts.FreeAddress(t)))
}

func checkout(t *testing.T) string {
	root, err := filepath.Abs("../..")
	must(t, err)
	return root
}

// pythonEnv returns an interpreter that has psycopg and the dependencies of the Python client.
func pythonEnv(t *testing.T) string {
	install := exec.Command("make", "-C", checkout(t), "python-env")
	install.Env = testtool.Env(t, testtool.Python)
	output(t, install)
	return filepath.Join(checkout(t), "out/python/venv/bin/python")
}

// recipe returns a file that a guide shows.
func recipe(t *testing.T, guide, name string) string {
	t.Helper()
	found := regexp.MustCompile("(?s) file=" + regexp.QuoteMeta(name) + "\n(.*?)```").FindStringSubmatch(read(t, guides+guide))
	if found == nil {
		t.Fatalf("%s has no file %s", guide, name)
	}
	return found[1]
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}
