package deploy

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

var binaryDir string

func TestMain(m *testing.M) {
	var err error
	if binaryDir, err = os.MkdirTemp("", "spoolraft-deploy-test"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(binaryDir)
	m.Run()
}

var build = sync.OnceValue(func() error {
	cmd := exec.Command("go", "run", "-exec", "cp", "./cmd/spoolraft", binaryDir) // Like parts.Build, this reuses the linked program.
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
})

// binary returns the path of spoolraft, which it builds on first use.
func binary(t *testing.T) string {
	t.Helper()
	must(t, build())
	return filepath.Join(binaryDir, "spoolraft")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// output runs a command that must succeed, and returns its standard output.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// withInput gives a command its standard input.
func withInput(input string, cmd *exec.Cmd) *exec.Cmd {
	cmd.Stdin = strings.NewReader(input)
	return cmd
}

// background starts a server, and returns a function that kills it. The server is also killed when the
// test ends. If the test has failed, the end of the server's log is printed.
func background(t *testing.T, cmd *exec.Cmd) (kill func()) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	cmd.Stdout, cmd.Stderr = log, log
	t.Cleanup(func() {
		defer log.Close()
		if t.Failed() {
			_, _ = log.Seek(0, io.SeekStart)
			text, _ := io.ReadAll(log)
			t.Logf("%s\n%s", cmd, text[max(0, len(text)-2<<10):])
		}
	})
	return parts.Launch(t, cmd).Kill
}
