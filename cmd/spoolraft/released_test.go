package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Programs written for a release work with the current server. The test uses each release's CLI
// and the examples of its Go client.
func TestReleasedPrograms(t *testing.T) {
	t.Parallel()
	withEachRelease(t, runReleasedPrograms)
}

func runReleasedPrograms(t *testing.T, from release) {
	old := from.program(t)
	address := "http://" + newCluster(t)[0].http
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
	if got := run("go", "test", "-v", "-run", "Example", "./client"); !strings.Contains(got, "--- PASS: ExampleConsumer") {
		t.Errorf("the examples did not run:\n%s", got)
	}
}
