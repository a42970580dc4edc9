package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// createPlainQueues creates a queue without settings in every way but a node's queue file, and returns their names.
func createPlainQueues(t *testing.T, m *member, c *api.Client, env []string) []string {
	run := func(cmd *exec.Cmd, env ...string) {
		t.Helper()
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	run(exec.Command("make", "-s", "-C", "../..", "python-env", "typescript"), testtool.Env(t, testtool.Python, testtool.Node, testtool.NPM)...)
	const (
		python     = `import spoolraft; spoolraft.Client().create_queue("python")`
		typescript = `import { Client } from "../../clients/typescript/dist/index.js"; await new Client().createQueue("typescript");`
	)
	ways := map[string]*exec.Cmd{
		"cli":        exec.Command(binary, "queue", "create", "cli"),
		"applied":    exec.Command(binary, "apply", emptyQueueFile(t, "applied")),
		"python":     exec.Command("../../out/python/venv/bin/python", "-B", "-c", python),
		"typescript": exec.Command(testtool.Need(t, testtool.Node), "--input-type=module", "--eval", typescript),
	}
	for _, cmd := range ways {
		run(cmd, slices.Concat(cleanEnv(), env, []string{"PYTHONPATH=../../clients/python/src"})...)
	}
	m.put("/v1/spools/default/queues/http", "")
	if _, err := c.CreateQueue(t.Context(), "go", api.Settings{}); err != nil {
		t.Fatal(err)
	}
	return slices.AppendSeq([]string{"http", "go"}, maps.Keys(ways))
}

// emptyQueueFile returns a directory with one empty queue file.
func emptyQueueFile(t *testing.T, queue string) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, queue+".yaml"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// The tests of the console and of Django check the settings of the queues that those create.
func TestAQueueWithoutSettingsKeepsItsMessagesForAYear(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, clock := newMember(t, "n1"), filepath.Join(t.TempDir(), "clock")
	m.env = []string{"SPOOLRAFT_TEST_CLOCK_OFFSET_FILE=" + clock}
	m.start("--queues", emptyQueueFile(t, "file"))
	m.awaitReady()
	env := []string{"SPOOLER_API=http://" + m.http, "SPOOLER_KEY=any"}
	c, err := api.New(api.Config{Nodes: []string{"http://" + m.http}, Key: "any"})
	must(err)
	queues := append(createPlainQueues(t, m, c, env), "file")

	sent := []api.Message{{Payload: []byte("failed")}, {Payload: []byte("leased")}, {Payload: []byte("waiting")}, {Payload: []byte("first"), Group: "g"}, {Payload: []byte("second"), Group: "g"}}
	for _, queue := range queues {
		for _, message := range sent {
			_, err := c.Send(t.Context(), queue, message)
			must(err)
		}
		failed, err := c.Receive(t.Context(), queue, 0)
		must(err)
		must(c.Fail(t.Context(), failed.Lease))
		_, err = c.Receive(t.Context(), queue, 0)
		must(err)
	}
	backup := filepath.Join(t.TempDir(), "cluster.backup")
	if r := runCLI(t, env, "backup", backup); r.code != 0 {
		t.Fatalf("backup: %+v", r)
	}

	const year = 366 * 24 * time.Hour
	wantKept := func(when string) {
		t.Helper()
		m.awaitReady()
		m.put("/v1/spools/default/queues/"+when, "") // This entry takes the log to the clock's time.
		for _, queue := range queues {
			await.Until(t, "a year has passed for "+queue, func() bool {
				q, err := c.QueueCounts(t.Context(), queue)
				return err == nil && q.Stats.SampledAt.Sub(q.CreatedAt) >= year
			})
			page, err := c.Messages(t.Context(), queue, api.MessageList{})
			must(err)
			expires := slices.ContainsFunc(page.Items, func(x api.MessageInfo) bool { return !x.ExpiresAt.IsZero() })
			if len(page.Items) != len(sent) || page.Items[0].State != "failed" || expires {
				t.Errorf("%s, the queue %s has %+v", when, queue, page.Items)
			}
		}
	}
	m.proc.signal(syscall.SIGKILL)
	must(os.WriteFile(clock, fmt.Append(nil, year.Milliseconds()), 0o600))
	m.start()
	wantKept("restarted")

	m.proc.signal(syscall.SIGKILL)
	if r := runCLI(t, nil, "restore", backup, "--node-id", m.id, "--data", m.data, "--force"); r.code != 0 {
		t.Fatalf("restore: %+v", r)
	}
	m.start()
	wantKept("restored")
}
