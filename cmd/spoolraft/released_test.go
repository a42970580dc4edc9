package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/cli"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/server"
	"github.com/spoolraft/spoolraft/test/support/releases"
)

// Every command and flag in the latest release's help still exists.
func TestReleasedFlags(t *testing.T) {
	t.Parallel()
	c := helpComparison{t: t, old: releasedProgram(t), root: cli.Tree(server.Commands()...)}
	c.root.InitDefaultHelpCmd()
	c.root.InitDefaultCompletionCmd()
	c.compare()
	for _, hidden := range []string{"healthcheck", "idle"} { // Images and manifests run these.
		c.compare(hidden)
	}
	if c.flags < 100 {
		t.Errorf("found only %d flags in the release's help", c.flags)
	}
	releases.CheckBreaks(t, "cli", c.breaks)
}

var (
	helpExamples = regexp.MustCompile(`(?s)\nExamples:\n.*?\n\n[A-Z]`)
	helpCommand  = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)
	helpFlag     = regexp.MustCompile(`(?m)^  (?:-(\w),|   ) --([\w-]+)( \S)?`)
)

// helpComparison compares the help of the old program with today's commands.
type helpComparison struct {
	t    *testing.T
	old  string
	root *cobra.Command

	flags  int // how many flags were compared
	breaks []string
}

// compare compares a command and its subcommands.
func (c *helpComparison) compare(path ...string) {
	name := strings.Join(append([]string{"spoolraft"}, path...), " ")
	help, err := exec.CommandContext(c.t.Context(), c.old, append([]string{"help"}, path...)...).Output()
	if err != nil {
		c.t.Fatalf("the help of %s: %v", name, err)
	}
	_, usage, released := strings.Cut(helpExamples.ReplaceAllString(string(help), "\n"), "\nUsage:\n  "+name)
	if !released {
		return
	}
	now, rest, err := c.root.Find(path)
	if err != nil || len(rest) > 0 {
		c.breaks = append(c.breaks, fmt.Sprintf("the command %s is gone", name))
		return
	}
	now.InitDefaultHelpFlag()
	for _, was := range helpFlag.FindAllStringSubmatch(usage, -1) {
		c.flags++
		short, long, takesValue := was[1], was[2], was[3] != ""
		switch f := now.Flag(long); {
		case f == nil:
			c.breaks = append(c.breaks, fmt.Sprintf("%s --%s is gone", name, long))
		case short != "" && f.Shorthand != short:
			c.breaks = append(c.breaks, fmt.Sprintf("%s -%s is gone", name, short))
		case takesValue == (f.Value.Type() == "bool"):
			c.breaks = append(c.breaks, fmt.Sprintf("whether %s --%s takes a value has changed", name, long))
		}
	}
	for _, sub := range helpCommand.FindAllStringSubmatch(usage, -1) {
		c.compare(slices.Concat(path, sub[1:])...)
	}
}

// Programs written for the latest release work with the current server. The test uses that release's CLI
// and the examples of its Go client.
func TestReleasedPrograms(t *testing.T) {
	t.Parallel()
	old := releasedProgram(t)
	address := nodeLine.FindStringSubmatch(devStarted(t, nil).stdout.String())[1]
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = filepath.Dir(old)
		cmd.Env = append(cleanEnv(), "SPOOLER_API="+address, "SPOOLER_KEY=any")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}

	run(old, "queue", "create", "jobs", "--dedup-window", "1h", "--lease-timeout", "1m")
	run(old, "queue", "update", "jobs", "--max-retries", "3")
	for range 2 {
		run(old, "send", "jobs", "hello", "--dedup-key", "k")
	}
	if got := run(old, "recv", "jobs", "--ack", "--raw"); !strings.Contains(got, "hello") {
		t.Errorf("received %q", got)
	}
	run(old, "stats", "jobs")
	run(old, "queue", "delete", "jobs", "--force")

	// The tests of the release's Go client start their own server. Replace that setup, so that the client's
	// examples run against the current server.
	client := filepath.Join(filepath.Dir(old), "client")
	tests, err := filepath.Glob(filepath.Join(client, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range tests {
		if filepath.Base(file) != "example_test.go" {
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
		}
	}
	rig := "package client_test\n\nimport \"os\"\n\nvar address = os.Getenv(\"SPOOLER_API\")\n"
	if err := os.WriteFile(filepath.Join(client, "rig_test.go"), []byte(rig), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run("go", "test", "-vet=off", "-v", "-run", "Example", "./client"); !strings.Contains(got, "--- PASS: ExampleConsumer") {
		t.Errorf("the examples did not run:\n%s", got)
	}
}
