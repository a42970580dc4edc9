package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/test/support/mutant"
)

func main() {
	bugs, err := mutant.Select(mutant.MachineBugs, os.Args[1:]...)
	if err == nil {
		err = run(bugs, 100, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "planted:", err)
		os.Exit(1)
	}
}

// run verifies that each bug's test fails with the bug. Without any bug, the tests must pass, for which
// each property test tries cleanChecks cases.
func run(bugs []mutant.Bug, cleanChecks int, progress io.Writer) error {
	dir, err := os.MkdirTemp("", "planted")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary := filepath.Join(dir, "fsm.test")
	if err := mutant.Build(context.Background(), mutant.MachineTests, mutant.MachineBugs, binary); err != nil {
		return err
	}
	var tests []string
	for _, b := range bugs {
		tests = append(tests, b.Test)
	}
	if out, _, err := test(binary, "", strings.Join(tests, "|"), 1, cleanChecks); err != nil {
		return fmt.Errorf("the tests fail without a bug: %w\n%s", err, out)
	}
	var missed []error
	for _, b := range bugs {
		cpu, err := find(binary, b)
		if err != nil {
			missed = append(missed, err)
			continue
		}
		fmt.Fprintf(progress, "%-32s found by %s (%s) in %.1f CPU seconds\n", b.Name, b.Test, strings.TrimSpace(b.Says), cpu.Seconds())
	}
	return errors.Join(missed...)
}

// find returns the CPU time until the bug's test fails with the expected output. It tries a few seeds, because a property
// test reports only the first of a bug's symptoms that it meets.
func find(binary string, b mutant.Bug) (time.Duration, error) {
	var total time.Duration
	for try := 0; ; try++ {
		out, cpu, err := test(binary, b.Name, b.Test, 1+try<<24, 2_000)
		total += cpu
		if err != nil && strings.Contains(out, b.Says) {
			return total, nil
		}
		if err == nil || try == 9 {
			return 0, fmt.Errorf("%s was not found: %s ended without saying %q\n%.3000s", b.Name, b.Test, b.Says, out)
		}
	}
}

// test runs the tests that match pattern, with the given bug switched on. Property tests stop at their first failure.
func test(binary, bug, pattern string, seed, checks int) (output string, cpu time.Duration, err error) {
	c := exec.Command(binary, "-test.run", pattern, fmt.Sprint("-rapid.checks=", checks), fmt.Sprint("-rapid.seed=", seed), "-rapid.shrinktime=0", "-rapid.nofailfile")
	c.Dir, c.Env = "fsm", append(os.Environ(), mutant.Switch(bug), "TEST_TIER=all")
	out, err := c.CombinedOutput()
	if ended := c.ProcessState; ended != nil {
		cpu = ended.UserTime() + ended.SystemTime()
	}
	return string(out), cpu, err
}
