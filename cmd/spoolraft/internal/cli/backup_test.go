package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// wholeBackup returns a response with a complete backup.
func wholeBackup(t *testing.T) reply {
	t.Helper()
	m := fsm.New()
	m.Apply(1, fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpInit, ClusterID: "c"}}})
	var file bytes.Buffer
	if err := snapshot.Write(&file, m.Image()); err != nil {
		t.Fatal(err)
	}
	return reply{status: 200, header: map[string]string{"Content-Type": "application/octet-stream"}, body: file.String()}
}

// --keep never removes the backup that was just made, even if the clock was set back. It also never
// removes a file whose name a user chose.
func TestKeepRemovesOlderBackupsOnly(t *testing.T) {
	dir := t.TempDir()
	const old, future = "spoolraft-20200102T030405.678Z.backup", "spoolraft-29990102T030405.678Z.backup"
	named := []string{"spoolraft-00.backup", "spoolraft-20200102.backup", "spoolraft-weekly.backup", "spoolraft-zz.backup"}
	for _, name := range append([]string{old, future}, named...) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, _ := run(t, "", []string{"backup", dir, "--keep", "1"}, wholeBackup(t))
	made, _, _ := strings.Cut(filepath.Base(got.stdout), ":")
	want := append([]string{made}, named...)
	slices.Sort(want)
	entries, err := os.ReadDir(dir)
	var left []string
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if err != nil || got.code != 0 || !slices.Equal(left, want) {
		t.Errorf("%+v; there is %v, want %v, %v", got, left, want, err)
	}
}

// watched is a writer that cancels the command once the command has printed a given text.
type watched struct {
	bytes.Buffer
	enough string
	end    context.CancelFunc
}

func (w *watched) Write(b []byte) (int, error) {
	n, err := w.Buffer.Write(b)
	if strings.Contains(w.String(), w.enough) {
		w.end()
	}
	return n, err
}

// A failure to remove an old backup does not make the next backup start early.
func TestFailedPruningKeepsTheSchedule(t *testing.T) {
	dir := t.TempDir()
	stays := filepath.Join(dir, "spoolraft-20200102T030405.678Z.backup")
	if err := os.MkdirAll(filepath.Join(stays, "a directory can't be removed with something in it"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SPOOLER_API", newServer(t, &fake{t: t, replies: []reply{wholeBackup(t)}}))
	t.Setenv("SPOOLER_KEY", "secret")
	ctx, cancel := context.WithCancel(t.Context())
	said := &watched{enough: "the next backup starts in ", end: cancel}
	code := Run(ctx, []string{"backup", dir, "--keep", "1", "--every", "6h"}, strings.NewReader(""), io.Discard, said)
	if text := said.String(); code != 0 || !strings.Contains(text, "could not be removed") || !strings.Contains(text, "in 6h0m0s") {
		t.Errorf("code %d: %s", code, text)
	}
}

// A backup fails if the server stops sending in the middle of its response.
func TestAStalledBackupTimesOut(t *testing.T) {
	whole := wholeBackup(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", whole.header["Content-Type"])
		_, _ = io.WriteString(w, whole.body[:len(whole.body)/2])
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	defer server.Close()
	t.Setenv("SPOOLER_API", server.URL)
	t.Setenv("SPOOLER_KEY", "secret")
	dir := t.TempDir()
	got := runAlone("", []string{"backup", dir, "--timeout", "1"})
	entries, err := os.ReadDir(dir)
	if got.code != 1 || !strings.Contains(got.stderr, "nothing more for 1s") || err != nil || len(entries) != 0 {
		t.Errorf("%+v, left %v, %v", got, entries, err)
	}
}

func TestConfirmChecksTheDirectory(t *testing.T) {
	dir := t.TempDir()
	if got, _ := run(t, "", []string{"backup", "confirm", dir}, reply{status: 204}); got.code != exit.Failed {
		t.Errorf("without a backup: %+v", got)
	}
	run(t, "", []string{"backup", dir}, wholeBackup(t))
	if got, requests := run(t, "", []string{"backup", "confirm", dir}, reply{status: 204}); got.code != exit.Done || len(requests) == 0 {
		t.Errorf("with a backup: %+v after %d requests", got, len(requests))
	}
}

func TestAJobNamesItsInterval(t *testing.T) {
	for _, c := range []struct{ variable, command, want string }{
		{"", "backup confirm", ""},
		{"6h", "backup confirm", "21600"},
		{"6h", "backup confirm --every 1m", "60"},
	} {
		t.Setenv("SPOOLER_BACKUP_EVERY", c.variable)
		got, requests := run(t, "", strings.Fields(c.command), reply{status: 204})
		if got.code != exit.Done || requests[0].header.Get("Spoolraft-Backup-Interval") != c.want {
			t.Errorf("%+v: %+v after %+v", c, got, requests)
		}
	}
	t.Setenv("SPOOLER_BACKUP_EVERY", "daily")
	if got, requests := run(t, "", []string{"backup", "confirm"}, reply{status: 204}); got.code != exit.Usage || len(requests) > 0 {
		t.Errorf("with a wrong interval: %+v", got)
	}
}
