package main

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// TestUpgradeAndRollBack holds an upgrade from the latest release, upgrades every node under load, takes snapshots,
// replaces a node, rolls all back, upgrades again and finishes.
func TestUpgradeAndRollBack(t *testing.T) {
	t.Parallel()
	t.Run("three nodes", func(t *testing.T) { upgradeAndRollBack(t, 3) })
	t.Run("one node", func(t *testing.T) {
		testtier.Need(t, testtier.Nightly, "repeats the upgrade with one node")
		upgradeAndRollBack(t, 1)
	})
}

func upgradeAndRollBack(t *testing.T, size int) {
	old := releasedProgram(t)
	members := []*member{newMember(t, "n1")}
	if size > 1 {
		members = newMembers(t)
	}
	for _, m := range members {
		m.program, m.env = old, []string{"SPOOLRAFT_TEST_SNAPSHOT_BYTES=1048576"}
	}
	members[0].env = append(members[0].env, "SPOOLRAFT_UPGRADE=manual")
	startAll(t, members)
	r := newRollout(t, members)
	switchTo := func(program string) {
		for _, m := range members {
			r.replace(m, program)
		}
	}

	switchTo(binary)
	r.awaitsFinish()
	r.takesSnapshots()
	if last := members[size-1]; size > 1 {
		last.proc.signal(syscall.SIGKILL)
		last.data += "-new"
		last.start()
		last.awaitReady()
	}
	r.replace(members[0], binary)
	r.works("with every node upgraded")
	backup := filepath.Join(t.TempDir(), "upgraded.backup")
	r.command(binary, "backup", backup)
	r.command(old, "restore", backup, "--node-id", "copy", "--data", backup+".restored")

	switchTo(old)
	r.works("after the rollback")

	switchTo(binary)
	r.agree("before the finish")
	for range 2 {
		if said := r.command(binary, "cluster", "finish-upgrade"); !strings.Contains(said, "permanently") {
			t.Errorf("finish-upgrade said %q", said)
		}
	}
	await.Until(t, "the step is audited", func() bool { return strings.Contains(members[0].proc.stderr.String(), "cluster_finish_upgrade") })
	r.uses(newFeatures, "after the finish")
	if adoptsLogVersion() {
		r.refusesToGoBack(old)
	}
	r.nothingLost()
}

// command runs a program's command line against the first node.
func (r *rollout) command(program string, args ...string) string {
	r.t.Helper()
	cmd := exec.CommandContext(r.t.Context(), program, args...)
	cmd.Env = append(cmd.Environ(), "SPOOLER_API=http://"+r.members[0].http, "SPOOLER_KEY=any")
	said, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%q: %v: %s", args, err, said)
	}
	return string(said)
}

// awaitsFinish checks that the new features are refused with the command that enables them.
func (r *rollout) awaitsFinish() {
	r.t.Helper()
	for feature, use := range newFeatures {
		await.UntilState(r.t, "a "+feature+" waits for the finish", func() (bool, error) {
			err := use(r.t, r.any)
			if err == nil {
				r.t.Fatalf("a %s works although the upgrade is held", feature)
			}
			return strings.Contains(err.Error(), "cluster finish-upgrade"), err
		})
	}
}

// takesSnapshots sends large messages until every node's running process has written a snapshot.
func (r *rollout) takesSnapshots() {
	r.t.Helper()
	if _, err := r.any.CreateQueue(r.t.Context(), "ballast", api.Settings{}); err != nil {
		r.t.Fatal(err)
	}
	for _, m := range r.members {
		await.UntilState(r.t, m.id+" takes a snapshot", func() (bool, error) {
			_, err := r.any.Send(r.t.Context(), "ballast", api.Message{Payload: []byte(filler.Text(256 << 10))})
			a, unread := m.call(http.MethodGet, "/metrics", "")
			return unread == nil && !strings.Contains(a.body, "\nspoolraft_snapshot_bytes 0\n"), err
		})
	}
}
