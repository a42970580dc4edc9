//go:build docker

package compose

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const withQueueFiles = `services:
  n1: &node
    volumes: ["./queues.d:/etc/spooler/queues.d:ro", "./changed:/changed:ro"]
  n2: *node
  n3: *node
`

// TestRestartKeepsWhatApplyChanged renames a schedule of the nodes' queue files with apply, between two restarts.
func TestRestartKeepsWhatApplyChanged(t *testing.T) {
	compose := testtool.Need(t, testtool.CurrentCompose)
	p := newProject(t)
	p.compose = []string{compose}
	p.mustRun("make", "image", "IMAGE="+p.name+":test")
	schedule := &fstest.MapFile{Data: []byte("everySeconds: 3600\nqueue: jobs\npayload: bill\n")}
	err := os.CopyFS(p.dir, fstest.MapFS{
		"compose.yaml":                   {Data: []byte("include: [" + p.root + "/docker-compose.app.yml]\n" + withQueueFiles)},
		"queues.d/jobs.yaml":             {},
		"queues.d/billing.schedule.yaml": schedule,
		"changed/jobs.yaml":              {},
		"changed/invoices.schedule.yaml": schedule,
	})
	if err != nil {
		t.Fatal(err)
	}
	cli := func(line string) string {
		return p.run(strings.Fields("exec -T n1 /spoolraft " + line + " --key dev")...)
	}
	restartAndWant := func(present, absent string) {
		t.Helper()
		p.run("restart")
		p.run("up", "-d", "--wait")
		if listed := cli("schedule list"); !strings.Contains(listed, present) || strings.Contains(listed, absent) {
			t.Fatalf("after a restart, want the schedule %s and not %s:\n%s", present, absent, listed)
		}
	}
	p.run("up", "-d", "--wait")
	restartAndWant("billing", "invoices")
	cli("apply /changed --prune --force")
	restartAndWant("invoices", "billing")
}
