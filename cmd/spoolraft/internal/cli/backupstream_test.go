//go:build !windows

package cli

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestBackupToStandardOutput(t *testing.T) {
	t.Chdir(t.TempDir())
	whole := wholeBackup(t)
	got, _ := run(t, "", []string{"backup", "-"}, whole)
	if got.code != exit.Done || got.stdout != whole.body || !strings.Contains(got.stderr, "cluster c") {
		t.Fatalf("%+v", got)
	}
	for _, line := range []string{"backup verify -", "restore - --node-id n1 --data restored"} {
		if got := runAlone(whole.body[:len(whole.body)-1], strings.Fields(line)); got.code != exit.Failed || len(allFiles(t)) > 0 {
			t.Errorf("%s of a truncated stream: %+v", line, got)
		}
		if got := runAlone(whole.body, strings.Fields(line)); got.code != exit.Done {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

func TestAFailedStreamIsAnError(t *testing.T) {
	cut := wholeBackup(t)
	cut.body = cut.body[:len(cut.body)-1]
	if got, _ := run(t, "", []string{"backup", "-"}, cut); got.code != exit.Failed || !strings.Contains(got.stderr, "incomplete") {
		t.Errorf("a truncated response: %+v", got)
	}
	t.Setenv("SPOOLER_API", newServer(t, &fake{t: t, replies: []reply{wholeBackup(t)}}))
	uploader, out := io.Pipe()
	uploader.Close()
	if code := Run(t.Context(), []string{"backup", "-"}, strings.NewReader(""), out, io.Discard); code != exit.Failed {
		t.Errorf("a backup to a closed pipe exits with %d", code)
	}
}

func TestBackupKeepsSpecialFiles(t *testing.T) {
	whole, dir := wholeBackup(t), t.TempDir()
	pipe, link := filepath.Join(dir, "pipe"), filepath.Join(dir, "stdout")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	piped := make(chan []byte, 1)
	go func() {
		data, _ := os.ReadFile(pipe)
		piped <- data
	}()
	got, _ := run(t, "", []string{"backup", pipe}, whole)
	if info, err := os.Lstat(pipe); err != nil || info.Mode().IsRegular() || got.code != exit.Done || string(<-piped) != whole.body {
		t.Errorf("a backup to a named pipe: %+v, %v", got, err)
	}

	// The symbolic link simulates /dev/stdout while standard output is redirected to a file.
	out, err := os.Create(filepath.Join(dir, "redirected"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	if err := os.Symlink(out.Name(), link); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SPOOLER_API", newServer(t, &fake{t: t, replies: []reply{whole}}))
	code := Run(t.Context(), []string{"backup", link}, strings.NewReader(""), out, io.Discard)
	if data, err := os.ReadFile(out.Name()); err != nil || code != exit.Done || string(data) != whole.body {
		t.Errorf("a backup to a link to standard output exits with %d and writes %q, %v", code, data, err)
	}
}

func TestVerifyNamesWhatIsNoBackup(t *testing.T) {
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = io.WriteString(w, wholeBackup(t).body)
	w.Close()
	for input, want := range map[string]string{zipped.String(): "gzip -dc", "": "is empty"} {
		if got := runAlone(input, []string{"backup", "verify", "-"}); got.code != exit.Failed || !strings.Contains(got.stderr, want) {
			t.Errorf("want %q, got %+v", want, got)
		}
	}
}

func TestAStreamIsNotMixedWithStandardError(t *testing.T) {
	t.Setenv("SPOOLER_API", newServer(t, &fake{t: t, replies: []reply{wholeBackup(t)}}))
	t.Setenv("SPOOLER_KEY", "secret")
	for path, want := range map[string]int{filepath.Join(t.TempDir(), "both"): exit.Usage, os.DevNull: exit.Done} {
		both, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer both.Close()
		if code := Run(t.Context(), []string{"backup", "-"}, strings.NewReader(""), both, both); code != want {
			t.Errorf("backup - > %s 2>&1 exits with %d, want %d", path, code, want)
		}
	}
}
