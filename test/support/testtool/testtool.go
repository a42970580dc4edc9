// Package testtool provides tests with external programs that a machine may lack. Every test must request
// such programs through this package.
//
// A test that requests a tool is not part of the quick tier (see test/support/testtier). If the tool is
// unavailable, the test is skipped, with a reason that says how to get the tool. This package installs
// nothing. Shell and Python tests request tools through the command in ./need.
//
// The Makefile runs the tests through tools/hide-tools.sh, which leaves only Go, Git, make, the C compiler
// and the standard utilities in PATH. A test that uses another program without requesting it therefore
// fails on every machine, and not only on machines that lack the program.
package testtool

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// Tool is a program that tests need. It can also stand for a permission that tests use through a program,
// such as mounting FUSE. The file tools.go lists all tools.
type Tool struct {
	Name   string // the program's usual name
	Debian string // the Debian package that has it, if any

	conda     string                            // the conda-forge packages that provide it, if any
	elsewhere []string                          // other names of the program, or glob patterns of absolute paths
	advice    string                            // how to get a tool that no package provides
	quick     bool                              // nearly every machine has it, so a quick test may request it
	check     func(path string) (string, error) // tries the program, and returns the path to use
}

// Need returns the path of a tool. It skips the test if the tool is unavailable.
func Need(t testing.TB, tool Tool) string {
	t.Helper()
	if !tool.quick {
		testtier.Need(t, testtier.CI, "runs "+tool.Name)
	}
	testtier.NeverCache()
	path, err := Find(tool)
	if err != nil {
		t.Skip(err)
	}
	return path
}

// Command returns a command that runs a tool. It skips the test if the tool is unavailable.
func Command(t testing.TB, tool Tool, args ...string) *exec.Cmd {
	t.Helper()
	return command(Need(t, tool), args...)
}

// Env returns the environment for a script that runs these tools. It skips the test if a tool is
// unavailable. The environment has the full PATH, because a tool may run other programs.
func Env(t testing.TB, tools ...Tool) []string {
	t.Helper()
	for _, tool := range tools {
		Need(t, tool)
	}
	return Unhidden()
}

// Dir returns a directory that contains links to only these tools, for use in a shell's PATH. It skips the
// test if a tool is unavailable.
func Dir(t testing.TB, tools ...Tool) string {
	t.Helper()
	dir := t.TempDir()
	for _, tool := range tools {
		if err := os.Symlink(Need(t, tool), filepath.Join(dir, tool.Name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Unhidden returns the current environment with PATH as it was before tools/hide-tools.sh restricted it.
// Use it to run a program that [Find] returned.
func Unhidden() []string { return append(os.Environ(), "PATH="+wholePath()) }

// wholePath returns PATH as it was before tools/hide-tools.sh changed it.
func wholePath() string { return cmp.Or(os.Getenv("TESTTOOL_PATH"), os.Getenv("PATH")) }

func command(path string, args ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Env = Unhidden()
	return cmd
}

// found caches the result of find by tool name and PATH. Each value is a function that returns
// the result.
var found sync.Map

// Find is like [Need], but returns an error instead of skipping a test. The error says how to
// get the tool.
func Find(tool Tool) (string, error) {
	once, _ := found.LoadOrStore([2]string{tool.Name, wholePath()}, sync.OnceValues(tool.find))
	return once.(func() (string, error))()
}

func (tool Tool) find() (string, error) {
	path, err := tool.locate()
	switch {
	case err == nil:
		return path, nil
	case tool.InstallCommand() != "":
		return "", fmt.Errorf("%w: install it, for example with: %s", err, tool.InstallCommand())
	}
	return "", fmt.Errorf("%w: %s", err, tool.advice)
}

// InstallCommand returns the shell command that installs the tool on Debian, or "" if it needs more than a
// package.
func (tool Tool) InstallCommand() string {
	switch {
	case tool.Debian != "":
		return "apt-get install --yes --no-install-recommends " + tool.Debian
	case tool.conda != "":
		return fmt.Sprintf("micromamba create --yes --prefix %q --override-channels --channel conda-forge %s", tool.condaPrefix(), tool.conda)
	}
	return ""
}

// condaPrefix returns the directory for the tool's conda-forge packages, which need not be in PATH.
func (tool Tool) condaPrefix() string {
	cache, _ := os.UserCacheDir() // Without a cache, the path is relative, and lookPath ignores it.
	return filepath.Join(cache, "spoolraft-test-tools", strings.NewReplacer(" ", "-", "=", "-").Replace(tool.conda))
}

func (tool Tool) locate() (string, error) {
	if tool.Name == FUSE.Name && os.Geteuid() == 0 {
		return tool.check("") // Root can mount a FUSE file system without fusermount3.
	}
	names := slices.Concat([]string{tool.Name}, tool.elsewhere)
	if tool.conda != "" {
		names = slices.Insert(names, 0, filepath.Join(tool.condaPrefix(), "bin", tool.Name))
	}
	for _, name := range names {
		if path := lookPath(name); path != "" && tool.check != nil {
			return tool.check(path)
		} else if path != "" {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is missing", tool.Name)
}

// lookPath returns the path of a program, or "" if there is none. It also finds programs that
// tools/hide-tools.sh has removed from PATH.
func lookPath(name string) string {
	var candidates []string
	if filepath.IsAbs(name) {
		candidates, _ = filepath.Glob(name) // a bad pattern matches nothing
	} else {
		for _, dir := range filepath.SplitList(wholePath()) {
			candidates = append(candidates, filepath.Join(dir, name))
		}
	}
	for _, candidate := range candidates {
		if path, err := exec.LookPath(candidate); err == nil && filepath.IsAbs(path) {
			return path
		}
	}
	return ""
}
