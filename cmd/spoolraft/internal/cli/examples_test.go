package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestHelpExamplesAreValid runs each command's help examples in a shell, and checks that none
// of the resulting command lines is a usage error.
func TestHelpExamplesAreValid(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	// The stub records each invocation in its own file, because some examples run commands
	// concurrently.
	stub := "#!/bin/sh\nprintf '%s\\0' \"$@\" > \"$(mktemp call.XXXXXX)\"; echo '{\"lease\": \"l\"}'\n"
	for name, content := range map[string]string{"spoolraft": stub, "jq": "#!/bin/sh\necho l\n", "payments.json": "", "dedup-store.json": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	var run func(c *cobra.Command)
	run = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			run(sub)
		}
		shell := exec.CommandContext(t.Context(), "bash", "-c", c.Example+"\nended=$?; wait; exit $ended")
		shell.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "HANDLE=h", "LEASE=l", "JOB=j", "KEY=k")
		if out, err := shell.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", c.CommandPath(), err, out)
		}
	}
	run(newRoot())
	calls, err := filepath.Glob("call.*")
	if err != nil {
		t.Fatal(err)
	}
	tried := 0
	for _, call := range calls {
		line, err := os.ReadFile(call)
		if err != nil {
			t.Fatal(err)
		}
		args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
		if args[0] == "dev" || args[0] == "serve" { // Package server implements these commands.
			continue
		}
		root := newRoot()
		c, rest, err := root.Find(args)
		if err == nil {
			err = c.ParseFlags(rest)
		}
		if err == nil {
			err = c.ValidateArgs(c.Flags().Args())
		}
		if tried++; err != nil {
			t.Errorf("spoolraft %s: %v", strings.Join(args, " "), err)
		}
	}
	if tried < 50 {
		t.Errorf("only %d examples were found", tried)
	}
}
