package cli

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// stateWith returns a state with one queue of messages of 512 KiB.
func stateWith(messages int) *fsm.Machine {
	m := fsm.New()
	commands := []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false), {Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"},
	}
	for range messages {
		commands = append(commands, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: strings.Repeat("x", 512<<10)})
	}
	m.Apply(1, fsm.Batch{NowMs: 1 << 44, Commands: commands})
	return m
}

// A restore writes only one copy of a large backup, even if TMPDIR is on the data volume, as it is in the
// container image. A failed restore leaves no files behind.
func TestALargeBackupIsStoredOnce(t *testing.T) {
	testtier.Need(t, testtier.All, "takes long")
	var backup bytes.Buffer
	if err := snapshot.Write(&backup, stateWith(80).Image()); err != nil {
		t.Fatal(err)
	}
	file, volume := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	t.Setenv("TMPDIR", volume)
	restore := []string{"restore", file, "--node-id", "n1", "--data", volume}
	expectEmpty := func(after string) {
		t.Helper()
		if left, err := os.ReadDir(volume); err != nil || len(left) > 0 {
			t.Fatalf("after %s, the volume holds %v, %v", after, left, err)
		}
	}
	if err := os.WriteFile(file, backup.Bytes()[:backup.Len()-1], 0o600); err != nil {
		t.Fatal(err)
	}
	if got := runAlone("", restore); got.code != exit.Failed || !strings.Contains(got.stderr, "cut short") {
		t.Errorf("a truncated backup: %+v", got)
	}
	expectEmpty("a truncated backup")

	if err := os.WriteFile(file, backup.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if code := Run(ctx, restore, strings.NewReader(""), io.Discard, io.Discard); code != exit.Failed {
		t.Errorf("an interrupted restore exits with %d", code)
	}
	expectEmpty("an interruption")
	if got := runAlone("", []string{"backup", "verify", file}); got.code != 0 || !strings.Contains(got.stdout, "80 messages") || got.stderr != "" {
		t.Errorf("verify: %+v", got)
	}
	expectEmpty("verify")

	if got := runAlone("", restore); got.code != 0 {
		t.Fatalf("restore: %+v", got)
	}
	files, snapshots := storage.DiskTaken(filepath.Join(volume, storage.BacklogDir)), storage.DiskTaken(filepath.Join(volume, storage.SnapshotsDir))
	if size := int64(backup.Len()); files < size*3/4 || files+snapshots > size*101/100 {
		t.Errorf("a backup of %d bytes became %d in payload files and %d in the snapshot", size, files, snapshots)
	}
	if got := runAlone("", []string{"debug", "log", volume, "--replay"}); got.code != 0 {
		t.Errorf("the restored directory: %+v", got)
	}
	written, _ := filepath.Glob(filepath.Join(volume, storage.BacklogDir, "*"))
	if err := os.Truncate(written[0], 1); err != nil {
		t.Fatal(err)
	}
	if got := runAlone("", []string{"debug", "log", volume, "--replay"}); got.code != exit.Failed || !strings.Contains(got.stderr, written[0]) {
		t.Errorf("with a truncated payload file: %+v", got)
	}
}

// A backup can leave out payloads that could not be read. Such a backup can be saved and restored, and the
// commands warn about the affected messages.
func TestABackupThatLacksAPayload(t *testing.T) {
	m := stateWith(3)
	for run := range m.Image().Oldest() {
		m.Move(run, fsm.Nowhere, 0)
		break
	}
	var backup bytes.Buffer
	if err := snapshot.WriteBackup(&backup, m.Image(), func(fsm.Stored, error) (string, error) { return "", snapshot.ErrLeaveOut }); err != nil {
		t.Fatal(err)
	}
	const named = "messages 1-1 to 1-2 of queue q in spool default"
	dir, data := t.TempDir(), t.TempDir()
	older := filepath.Join(dir, "spoolraft-20200102T030405.678Z.backup")
	if err := os.WriteFile(older, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	answer := wholeBackup(t)
	answer.body = backup.String()
	got, _ := run(t, "", []string{"backup", dir, "--keep", "1"}, answer)
	if got.code != exit.Unknown || !strings.Contains(got.stderr, named) || !storage.Exists(older) {
		t.Errorf("backup: %+v; the older backup is kept: %v", got, storage.Exists(older))
	}
	file, _, _ := strings.Cut(got.stdout, ": ")
	if got, _ := run(t, "", []string{"backup", dir, "--keep", "1", "--allow-missing-payloads"}, answer); got.code != exit.Done || !strings.Contains(got.stderr, named) || !storage.Exists(older) {
		t.Errorf("backup --allow-missing-payloads: %+v", got)
	}
	if got, requests := run(t, "", []string{"backup", "confirm", dir}, reply{status: 204}); got.code != exit.Failed || !strings.Contains(got.stderr, "lacks the payloads of 2") || len(requests) > 0 {
		t.Errorf("confirm: %+v after %d requests", got, len(requests))
	}
	if got := runAlone("", []string{"backup", "verify", file, "--json"}); got.code != 0 || !strings.Contains(got.stderr, named) || !strings.Contains(got.stdout, "lostPayloads") {
		t.Errorf("verify: %+v", got)
	}
	if got := runAlone("", []string{"restore", file, "--node-id", "n1", "--data", data}); got.code != 0 || !strings.Contains(got.stdout, named) {
		t.Errorf("restore: %+v", got)
	}
	if got := runAlone("", []string{"cluster", "recover", "--data", data}); !strings.Contains(got.stdout, "1 queues, 1 messages") {
		t.Errorf("the restored directory: %+v", got)
	}
}
