// Package testtool provides tests with external programs that a machine may lack. Every test must request
// such programs through this package.
//
// A test that requests an unavailable tool is skipped, with a reason that says how to get the tool. If the
// test runs as root on Debian, this package first tries to install the tool. Tools that Debian lacks come
// from conda-forge, if micromamba is available. Shell and Python tests request tools through the command
// in ./need.
//
// "make test" runs the tests through tools/hide-tools.sh, which leaves only Go, Git, make, the C compiler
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
	"sync"
	"testing"
)

// Tool is a program that tests need. It can also stand for a permission that tests use through a program,
// such as mounting FUSE. The file tools.go lists all tools.
type Tool struct {
	Name   string // the program's usual name
	Debian string // the Debian package to install when the test runs as root, if any

	conda     string                            // the conda-forge package that micromamba installs, if any
	elsewhere []string                          // other names of the program, or glob patterns of absolute paths
	advice    string                            // how to get a tool that is never installed automatically
	check     func(path string) (string, error) // tries the program, and returns the path to use
}

// Need returns the path of a tool. It skips the test if the tool is unavailable.
func Need(t testing.TB, tool Tool) string {
	t.Helper()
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
	case tool.conda != "" && lookPath(Micromamba.Name) != "":
		return tool.fromConda()
	case tool.conda != "":
		return "", fmt.Errorf("%w: install it, or install micromamba, with which the tests get it from conda-forge", err)
	case tool.Debian == "":
		return "", fmt.Errorf("%w: %s", err, tool.advice)
	case os.Getuid() != 0 || lookPath("apt-get") == "":
		return "", fmt.Errorf("%w: install it (on Debian: apt-get install %s)", err, tool.Debian)
	}
	// The lock is needed because the tests of other packages may install tools at the same
	// time.
	lock := filepath.Join(os.TempDir(), "spoolraft-test-install.lock")
	if out, failed := command(lookPath("flock"), lock, "sh", "-c", installScript, "sh", tool.Debian).CombinedOutput(); failed != nil {
		return "", fmt.Errorf("%w, and installing %s failed: %v\n%s", err, tool.Debian, failed, out)
	}
	return tool.locate()
}

// fromConda returns the tool's path in the user's cache, after installing it there if necessary.
func (tool Tool) fromConda() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	prefix := filepath.Join(cache, "spoolraft-test-tools", tool.conda)
	path := filepath.Join(prefix, "bin", tool.Name)
	if lookPath(path) != "" {
		return path, nil
	}
	out, err := command(lookPath(Micromamba.Name), "create", "--yes", "--quiet", "--prefix", prefix, "--override-channels", "--channel", "conda-forge", tool.conda).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s is missing, and installing %s failed: %v\n%s", tool.Name, tool.conda, err, out)
	}
	return path, nil
}

// installScript installs a Debian package. A policy-rc.d that exits with 101 prevents the
// package from starting its service, and removing its new links keeps systemd from starting it at the next
// boot. A second argument replaces the root directory of those files.
const installScript = `export DEBIAN_FRONTEND=noninteractive
policy=$2/usr/sbin/policy-rc.d
if ! [ -e $policy ]; then
	trap "rm -f $policy" EXIT
	printf '#!/bin/sh\nexit 101\n' > $policy && chmod +x $policy
fi
get() { apt-get -q -y --no-install-recommends install "$1"; }
wants=$2/etc/systemd/system/multi-user.target.wants
before=$(echo "$wants"/*)
get "$1" || { apt-get -q update && get "$1"; }
status=$?
for link in "$wants"/*; do
	case " $before " in *" $link "*) ;; *) rm -f "$link" ;; esac
done
exit $status`

func (tool Tool) locate() (string, error) {
	if tool.Name == FUSE.Name && os.Geteuid() == 0 {
		return tool.check("") // Root can mount a FUSE file system without fusermount3.
	}
	for _, name := range slices.Concat([]string{tool.Name}, tool.elsewhere) {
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
