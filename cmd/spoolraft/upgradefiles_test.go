package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// A node declares its files during a held upgrade too. Once the upgrade is finished, a restart brings back nothing.
func TestUpgradeWithQueueFiles(t *testing.T) {
	t.Parallel()
	dir, m := t.TempDir(), newMember(t, "n1")
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	start := func(program string) {
		m.program = program
		m.start("--queues", dir)
		m.awaitReady()
	}
	restart := func() {
		m.proc.signal(syscall.SIGTERM)
		start(binary)
	}
	write("jobs.yaml", "")
	write("billing.schedule.yaml", "{cron: '@yearly', queue: jobs}")
	m.env = []string{"SPOOLRAFT_UPGRADE=manual"}
	start(releasedProgram(t))
	c := clientOf(t, m)

	write("added.yaml", "")
	restart()
	if _, err := c.Queue(t.Context(), "added"); err != nil {
		t.Fatalf("a file that came with the upgrade: %v", err)
	}
	if version, err := c.FinishUpgrade(t.Context()); err != nil || version != int(fsm.LastVersion) {
		t.Fatal(version, err)
	}
	await.Until(t, "the files are recorded", func() bool { return strings.Contains(m.proc.stderr.String(), "recorded the queue files") })
	if err := c.DeleteSchedule(t.Context(), "billing"); err != nil {
		t.Fatal(err)
	}
	restart()
	await.Until(t, "the node has looked at its files", func() bool {
		return strings.Contains(m.proc.stderr.String(), "a deleted schedule was not created again")
	})
	if _, err := c.Schedule(t.Context(), "billing"); !errors.Is(err, api.ScheduleNotFound) {
		t.Errorf("after a restart, the deleted schedule gives %v", err)
	}
}
