package main

import (
	"bytes"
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

// binary is the program under test. The first call of needsProcesses builds it.
var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "spoolraft-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "spoolraft")
	m.Run()
}

// buildBinary uses go run, which unlike go build caches the linked program.
var buildBinary = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", slices.Concat([]string{"run", "-exec", "cp"}, buildFlags, []string{".", binary})...).CombinedOutput()
})

func needsProcesses(t testing.TB) {
	t.Helper()
	testtier.Need(t, testtier.CI, "starts real processes")
	if out, err := buildBinary(); err != nil {
		t.Fatalf("the binary does not build: %v\n%s", err, out)
	}
}

type ran struct {
	code           int
	stdout, stderr string
}

// runCLI runs the program to completion. Only the variables in env configure it.
func runCLI(t *testing.T, env []string, args ...string) ran {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Env = &stdout, &stderr, append(cleanEnv(), env...)
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return ran{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// cleanEnv returns the environment without the variables that configure the program. It also
// makes a data race in the program fatal.
func cleanEnv() []string {
	env := []string{"GORACE=halt_on_error=1 atexit_sleep_ms=0"}
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "SPOOL") && !strings.HasPrefix(e, "GORACE=") {
			env = append(env, e)
		}
	}
	return env
}
