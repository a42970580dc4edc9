package operations

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/releases"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/internal/testtool"
	"github.com/spoolraft/spoolraft/test/parts"
)

// eachSuite runs a subtest for each release that has test files with the pattern. The subtests run one at a
// time, because each suite is parallel in itself.
func eachSuite(t *testing.T, kind, pattern string, run func(t *testing.T, dir string, files map[string]string, excluded []string)) {
	testtier.Need(t, testtier.Nightly, "runs the tests of each release")
	for _, r := range releases.All() {
		t.Run(r.Name, func(t *testing.T) {
			excluded, source := exclusions(t, r, kind), unpack(t, r)
			files := matching(t, source, pattern)
			maps.DeleteFunc(files, func(path, _ string) bool { return slices.Contains(excluded, filepath.Base(path)) })
			if len(files) > 0 {
				run(t, filepath.Join(source, filepath.Dir(pattern)), files, excluded)
			}
		})
	}
}

// TestReleasedGoTests puts a release's external tests of a package in the place of today's tests.
func TestReleasedGoTests(t *testing.T) {
	for _, name := range []string{"client", "channel", "snapshot"} {
		t.Run(name, func(t *testing.T) {
			eachSuite(t, name, name+"/*_test.go", func(t *testing.T, dir string, files map[string]string, excluded []string) {
				today, overlay := filepath.Join(checkout(t), name), map[string]string{}
				for path := range matching(t, today, "*_test.go") {
					overlay[path] = ""
				}
				for path, text := range files {
					if strings.Contains(text, "package "+name+"_test\n") {
						overlay[filepath.Join(today, filepath.Base(path))] = path
					}
				}
				text, err := json.Marshal(map[string]any{"Replace": overlay})
				must(t, err)
				must(t, os.WriteFile(dir+"/overlay.json", text, 0o600))
				succeed(t, exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", dir+"/overlay.json", "-o", dir+"/tests", today))
				tests := exec.CommandContext(t.Context(), dir+"/tests", "-test.short", "-test.timeout=10m", "-test.skip=^("+strings.Join(excluded, "|")+")$")
				tests.Dir = dir // The tests read the release's testdata.
				succeed(t, tests)
			})
		})
	}
}

var (
	privateImport = regexp.MustCompile(`(?m)^from spoolraft\._\w+ import (.*)$`)
	pythonTest    = regexp.MustCompile(`(?m)^def (test_\w+).*\n(?:(?:[ )].*)?\n)*`)
)

// publicPython removes the private imports from a test module, and the tests that are excluded or use a private name.
func publicPython(module string, excluded []string) string {
	names := []string{`\._[a-z]\w*`, "released_cluster"}
	for _, found := range privateImport.FindAllStringSubmatch(module, -1) {
		names = append(names, strings.Split(found[1], ", ")...)
	}
	unwanted := regexp.MustCompile(`\b(` + strings.Join(slices.Concat(names, excluded), "|") + `)\b`)
	for _, test := range pythonTest.FindAllStringSubmatch(module, -1) {
		if unwanted.MatchString(strings.ReplaceAll(test[0], "os._exit", "")) {
			module += "del " + test[1] + "\n"
		}
	}
	return privateImport.ReplaceAllString(module, "")
}

// TestReleasedPythonTests runs a release's tests with today's package and server.
func TestReleasedPythonTests(t *testing.T) {
	eachSuite(t, "python", "clients/python/tests/*.py", func(t *testing.T, dir string, files map[string]string, excluded []string) {
		repo, env := checkout(t), testtool.Env(t, testtool.Python)
		for path, text := range files {
			text = strings.Replace(text, "ROOT = Path(__file__).resolve().parents[3]", fmt.Sprintf("ROOT = Path(%q)", repo), 1)
			must(t, os.WriteFile(path, []byte(publicPython(text, excluded)), 0o600))
		}
		useToday(t, dir, "clients/python/src")
		succeed(t, inDir(t, repo, env, "make", "-s", "python-env"))
		pytest := []string{"-B", "-m", "pytest", "-q", "--tb=short", "-k", "not released_cluster"}
		succeed(t, inDir(t, dir, env, repo+"/out/python/venv/bin/python", append(pytest, slices.Sorted(maps.Keys(files))...)...))
	})
}

// TestReleasedTypeScriptTests runs a release's tests with today's package and server.
func TestReleasedTypeScriptTests(t *testing.T) {
	eachSuite(t, "typescript", "clients/typescript/test/*.test.mjs", func(t *testing.T, dir string, files map[string]string, excluded []string) {
		for path, text := range files {
			for _, example := range excluded {
				if !strings.HasSuffix(example, ".mjs") {
					text = regexp.MustCompile(example).ReplaceAllString(text, "")
				}
			}
			must(t, os.WriteFile(path, []byte(text), 0o600))
		}
		env := append(testtool.Env(t, testtool.Node, testtool.NPM), "SPOOLRAFT_BINARY="+parts.Build(t))
		succeed(t, inDir(t, root, env, "make", "-s", "typescript"))
		useToday(t, dir, "clients/typescript/dist")
		useToday(t, dir, "clients/typescript/package.json")
		must(t, os.Symlink(filepath.Join(checkout(t), "clients/typescript/node_modules"), filepath.Join(dir, "../node_modules")))
		args := append([]string{"--test", "--test-reporter=spec", "--test-timeout=600000"}, slices.Sorted(maps.Keys(files))...)
		succeed(t, inDir(t, filepath.Dir(dir), env, testtool.Need(t, testtool.Node), args...))
	})
}

// useToday replaces the file or directory beside a release's tests with a copy of today's.
func useToday(t *testing.T, tests, path string) {
	target := filepath.Join(filepath.Dir(tests), filepath.Base(path))
	must(t, os.RemoveAll(target))
	succeed(t, exec.Command("cp", "-R", filepath.Join(root, path), target))
}

func inDir(t *testing.T, dir string, env []string, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = dir, env
	return cmd
}

// TestReleasedWorkerScenarios runs the scenarios and worker programs of the latest release with today's
// server, command line and clients. The scenarios find those by their paths, so they run in a copy of the checkout.
func TestReleasedWorkerScenarios(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "repeats the scenarios for workers")
	release := releases.Latest()
	excluded, source, mixed := exclusions(t, release, "workers"), unpack(t, release), t.TempDir()
	const assemble = `git clone -q --shared --no-checkout "$0" "$1" &&
		git -C "$0" ls-files -z -co --exclude-standard ':!test/workers' | tar -cC "$0" --null --ignore-failed-read -T - | tar -xC "$1" &&
		cp -R "$2/test/workers" "$1/test"`
	succeed(t, exec.Command("bash", "-o", "pipefail", "-c", assemble, checkout(t), mixed, source))
	args := []string{"test", "-vet=off", "-count=1", "-timeout=30m", "./test/workers"}
	if len(excluded) > 0 {
		args = append(args, "-skip="+strings.Join(excluded, "|"))
	}
	succeed(t, inDir(t, mixed, append(os.Environ(), "TEST_TIER=all"), "go", args...))
}
