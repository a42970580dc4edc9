package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// exportFrom runs export without a server, and checks its exit code and a part of its standard error.
func exportFrom(t *testing.T, code int, stderr, source string, args ...string) string {
	t.Helper()
	got := runAlone("", append([]string{"export", "--from", source}, args...))
	if got.code != code || !strings.Contains(got.stderr, stderr) {
		t.Fatalf("export %v: exit code %d and %q, want %d and %q", args, got.code, got.stderr, code, stderr)
	}
	return got.stdout
}

// statesAndPayloads summarizes each line of an export.
func statesAndPayloads(t *testing.T, export string) (all []string) {
	t.Helper()
	for line := range strings.Lines(export) {
		var m struct{ State, Payload string }
		if err := json.Unmarshal([]byte(line), &m); err != nil {
			t.Fatal(err)
		}
		all = append(all, m.State+" "+m.Payload)
	}
	return all
}

func saveAs(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// backupOfState returns a backup's path and content. It leaves out unreadable payloads.
func backupOfState(t *testing.T, m *fsm.Machine) (path, content string) {
	t.Helper()
	var b bytes.Buffer
	if err := snapshot.WriteBackup(&b, m.Image(), func(fsm.Stored, error) (string, error) { return "", snapshot.ErrLeaveOut }); err != nil {
		t.Fatal(err)
	}
	return saveAs(t, filepath.Join(t.TempDir(), "backup"), b.String()), b.String()
}

// stateOf2001 has a message in each state, in the queue q of the suspended spool old.
func stateOf2001(t *testing.T) *fsm.Machine {
	t.Helper()
	const nowMs = 1e12
	m, index := fsm.New(), uint64(1)
	m.Apply(index, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false)}})
	do := func(c fsm.Command) fsm.Result {
		index, c.Spool = index+1, "old"
		r := m.Apply(index, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0]
		if r.Code != fsm.CodeOK {
			t.Fatalf("%+v: %v", c, r.Code)
		}
		return r
	}
	do(fsm.Command{Op: fsm.OpCreateSpool})
	do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "empty"})
	for _, payload := range []string{"a", "twin", "twin", ""} {
		do(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: payload})
	}
	do(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "\u009b2J", DelaySeconds: 60})
	r := do(fsm.Command{Op: fsm.OpReceive, Queue: "q"})
	do(fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
	do(fsm.Command{Op: fsm.OpReceive, Queue: "q"})
	do(fsm.Command{Op: fsm.OpSetQuotas, Suspended: true})
	return m
}

func TestExportReadsTheStateAsOfItsTime(t *testing.T) {
	t.Parallel()
	backup, _ := backupOfState(t, stateOf2001(t))
	listing := strings.Join(strings.Fields(exportFrom(t, exit.Done, "", backup)), " ")
	if !strings.HasSuffix(listing, "at 2001-09-09T01:46:40Z. SPOOL QUEUE TOTAL VISIBLE DELAYED PENDING FAILED old empty 0 0 0 0 0 old q 5 2 1 1 1") {
		t.Errorf("the listing is %q", listing)
	}
	export := exportFrom(t, exit.Done, "exported 5 of 5", backup, "q", "--spool", "old")
	want := []string{"failed a", "pending twin", "visible twin", "visible ", "delayed \u009b2J"}
	if got := statesAndPayloads(t, export); !slices.Equal(got, want) || strings.Count(export, `"visibleAt":"2001-09-09T01:47:40.000Z"`) != 1 {
		t.Errorf("exported %s, want %q", export, want)
	}
	selected := exportFrom(t, exit.Done, "exported 2 of 5", backup, "q", "--spool", "old", "--state", "pending,failed")
	if got := statesAndPayloads(t, selected); !slices.Equal(got, want[:2]) {
		t.Errorf("selected %q", got)
	}
	s := newShell(t)
	s.ok("queue create q --dedup-window 1h")
	for range 2 {
		s.exits(exit.Done, "had failed (1)", export, "send q --batch --dedup-key undo")
		s.holds("q", "a", "twin", "twin", "", "\u009b2J")
	}
}

func TestExportExplainsBadInput(t *testing.T) {
	t.Parallel()
	backup, content := backupOfState(t, stateOf2001(t))
	dir := t.TempDir()
	for _, c := range []struct {
		code                 int
		stderr, source, args string
	}{
		{exit.Nothing, "exported 0 of 0", backup, "empty --spool old"},
		{exit.Failed, `no queue "q" in the spool "default"`, backup, "q"},
		{exit.Usage, `not "leased"`, backup, "q --state leased"},
		{exit.Usage, "need the queue", backup, "--state failed"},
		{exit.Failed, "Give --from a backup", filepath.Join(dir, "missing"), "q"},
		{exit.Failed, "not the data directory", dir, "q"},
		{exit.Failed, "it is empty", "-", "q"},
		{exit.Failed, "gzip -dc", saveAs(t, filepath.Join(dir, "packed"), "\x1f\x8b"), "q"},
		{exit.Failed, "cut short", saveAs(t, filepath.Join(dir, "cut"), content[:len(content)-1]), "q --spool old"},
	} {
		if out := exportFrom(t, c.code, c.stderr, c.source, strings.Fields(c.args)...); out != "" {
			t.Errorf("%s: printed %q", c.stderr, out)
		}
	}
}

func TestExportNamesThePayloadsThatABackupLacks(t *testing.T) {
	t.Parallel()
	m := stateWith(3)
	for run := range m.Image().Oldest() {
		m.Move(run, fsm.Nowhere, 0)
		break
	}
	backup, _ := backupOfState(t, m)
	lost := snapshot.LeftOut(m)
	if n := strings.Count(exportFrom(t, exit.Unknown, lost[0].String(), backup, "q"), "\n"); n == 0 || n != 3-int(lost.Messages()) {
		t.Errorf("exported %d messages beside %v", n, lost)
	}
}

func TestExportLeavesOutLiveMessages(t *testing.T) {
	t.Parallel()
	s, _ := newSQSShell(t)
	s.ok("queue create q --dedup-window 1h")
	s.ok("queue create dead")
	s.exits(exit.Done, "", strings.Repeat("twin\n", maxPage+4), "send q --lines")
	backup := s.ok("backup -")
	s.ok("recv q --ack")
	s.ok("fail", s.lease("q"))
	s.ok("queue move q --to dead --state failed")
	s.lease("q")
	for queues, want := range map[string]int{"q": 2, "q,dead": 1} {
		got := s.exits(exit.Done, fmt.Sprintf("still live (%d)", maxPage+4-want), backup, "export q --from - --except-live", queues).stdout
		if strings.Count(got, "\n") != want || !strings.HasPrefix(got, `{"id":"1-1",`) {
			t.Errorf("except %s: %s", queues, got)
		}
	}
	s.exits(exit.Refused, "nothing was exported", backup, "export q --from - --except-live typo")
}

func TestOnlyAPipedBackupNeedsATemporaryFile(t *testing.T) {
	testtier.Need(t, testtier.All, "takes long")
	backup, content := backupOfState(t, stateWith(140))
	temp := t.TempDir()
	t.Setenv("TMPDIR", filepath.Join(temp, "missing"))
	want, piped := exportFrom(t, exit.Done, "140 of 140", backup, "q"), []string{"export", "q", "--from", "-"}
	if got := runAlone(content, piped); got.code != exit.Failed || !strings.Contains(got.stderr, "Set TMPDIR") {
		t.Errorf("without a temporary directory: exit code %d and %q", got.code, got.stderr)
	}
	t.Setenv("TMPDIR", temp)
	got := runAlone(content, piped)
	if left, _ := os.ReadDir(temp); got.code != exit.Done || got.stdout != want || len(left) > 0 {
		t.Errorf("the pipe gave %d bytes instead of %d, and left %v: %s", len(got.stdout), len(want), left, got.stderr)
	}
}
