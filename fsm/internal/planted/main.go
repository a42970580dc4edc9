package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// switchSource is the source of an extra file for package fsm. It declares plantedBug, which each planted
// bug compares with its own name to decide whether it is switched on.
const switchSource = `package fsm

import "os"

var plantedBug = os.Getenv("PLANTED_BUG")
`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "planted:", err)
		os.Exit(1)
	}
}

func run(names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(bugs, func(b bug) bool { return b.name == name }) {
			return fmt.Errorf("there is no bug named %q", name)
		}
	}
	dir, err := os.MkdirTemp("", "planted")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := build(dir)
	if err != nil {
		return err
	}
	if out, err := test(binary, "", strings.Join([]string{auditor, likeModel, released}, "|"), 100); err != nil {
		return fmt.Errorf("the tests fail without a bug: %w\n%s", err, out)
	}
	var missed []error
	for _, b := range bugs {
		if len(names) > 0 && !slices.Contains(names, b.name) {
			continue
		}
		if out, err := test(binary, b.name, b.test, 2_000); err == nil || !strings.Contains(out, b.says) {
			missed = append(missed, fmt.Errorf("%s was not found: %s ended without saying %q\n%s", b.name, b.test, b.says, out[:min(len(out), 1_000)]))
			continue
		}
		fmt.Printf("%-32s found by %s (%s)\n", b.name, b.test, b.says)
	}
	return errors.Join(missed...)
}

// test runs the tests that match pattern, with the given bug switched on. Property tests stop at their first failure.
func test(binary, bug, pattern string, checks int) (string, error) {
	c := exec.Command(binary, "-test.run", pattern, fmt.Sprint("-rapid.checks=", checks), "-rapid.seed=1", "-rapid.shrinktime=0", "-rapid.nofailfile")
	c.Dir, c.Env = "fsm", append(os.Environ(), "PLANTED_BUG="+bug)
	out, err := c.CombinedOutput()
	return string(out), err
}

// build compiles the tests of package fsm with all the deliberate bugs inserted, and returns the path of
// the test binary. Each bug stays off unless the environment variable PLANTED_BUG names it.
func build(dir string) (string, error) {
	sources, err := plant("fsm")
	if err != nil {
		return "", err
	}
	sources["planted.go"] = switchSource
	replace := map[string]string{}
	for file, text := range sources {
		path := filepath.Join(dir, file)
		replace[filepath.Join("fsm", file)] = path
		err = errors.Join(err, os.WriteFile(path, []byte(text), 0o600))
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "fsm.test")
	text, encodeErr := json.Marshal(map[string]any{"Replace": replace})
	if err := errors.Join(err, encodeErr, os.WriteFile(overlay, text, 0o600)); err != nil {
		return "", err
	}
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, "./fsm").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the tests: %w\n%s", err, out)
	}
	return binary, nil
}

// plant inserts the bugs into the source text of package fsm, and returns the changed files by name.
func plant(dir string) (map[string]string, error) {
	sources := map[string]string{}
	for _, b := range bugs {
		if _, ok := sources[b.file]; !ok {
			text, err := os.ReadFile(filepath.Join(dir, b.file))
			if err != nil {
				return nil, err
			}
			sources[b.file] = string(text)
		}
		if n := strings.Count(sources[b.file], b.old); n != 1 {
			return nil, fmt.Errorf("%s: %s contains %q %d times instead of once", b.name, b.file, b.old, n)
		}
		edit := strings.NewReplacer("OLD", b.old, "BUG", fmt.Sprintf("(plantedBug == %q)", b.name)).Replace(b.new)
		sources[b.file] = strings.Replace(sources[b.file], b.old, edit, 1)
	}
	return sources, nil
}
