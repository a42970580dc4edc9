//go:build unix

package check

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// bodies holds the only test of each package in a small module. The test of "hangs" writes to a named
// pipe and keeps it open, so the reader of the pipe can see the process start and end.
var bodies = map[string]string{
	"passes": ``,
	"fails":  `t.Error("wrong result")`,
	"broken": `undefined()`,
	"hangs":  `f, _ := os.OpenFile("../running", os.O_WRONLY, 0); defer f.Close(); t.TempDir(); f.WriteString("x"); time.Sleep(time.Minute); f.WriteString("survived")`,
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newModule writes a Go module to a temporary directory, with one test package for each entry of bodies.
// It adds a fake sleep program that waits for a line on the named pipe "expire", so that a test decides
// when the time runs out.
func newModule(t *testing.T) string {
	dir := t.TempDir()
	files := map[string]string{"go.mod": "module m\n", "bin/sleep": "#!/bin/sh\nread line < expire\n"}
	for name, body := range bodies {
		files[name+"/p_test.go"] = `package p; import ("os"; "testing"; "time"); var _, _ = os.Args, time.Now; func Test(t *testing.T) { ` + body + " }\n"
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(text), 0o700))
	}
	must(t, os.Mkdir(filepath.Join(dir, "tmp"), 0o700))
	must(t, syscall.Mkfifo(filepath.Join(dir, "expire"), 0o600))
	must(t, syscall.Mkfifo(filepath.Join(dir, "running"), 0o600))
	return dir
}

func TestTimeLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	script, err := filepath.Abs("../../tools/test-within.sh")
	must(t, err)
	_, err = os.Stat(script) // Go's test cache notices a change only in files that the test itself touches.
	must(t, err)
	for _, tt := range []struct {
		packages string
		exit     int
	}{
		{"m/passes", 0}, {"m/fails", 1}, {"m/broken", 1},
		{"m/passes m/hangs", 3}, {"m/fails m/hangs", 1}, {"m/broken m/hangs", 1},
	} {
		t.Run(tt.packages, func(t *testing.T) {
			dir := newModule(t)
			cmd := exec.Command(script, "100", "go", "test", "-count=1", "-vet=off")
			cmd.Dir, cmd.Stdin = dir, strings.NewReader(tt.packages)
			cmd.Env = append(os.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "TMPDIR="+dir+"/tmp")
			stdout, err := cmd.StdoutPipe()
			must(t, err)
			must(t, cmd.Start())
			lines := bufio.NewScanner(stdout)

			var want []string
			if first, hanging, ok := strings.Cut(tt.packages, " "); ok {
				want = []string{hanging}
				for lines.Scan() && !strings.Contains(lines.Text(), "\t"+first) { // Wait for the first package's result.
				}
				expireOnceRunning(t, dir)
			}
			var untested []string
			for lines.Scan() {
				if name, ok := strings.CutPrefix(lines.Text(), "  m/"); ok {
					untested = append(untested, "m/"+name)
				}
			}
			_ = cmd.Wait() // The exit code is checked below.

			if code := cmd.ProcessState.ExitCode(); code != tt.exit {
				t.Errorf("the exit code is %d, want %d", code, tt.exit)
			}
			if !slices.Equal(untested, want) {
				t.Errorf("the untested packages are %v, want %v", untested, want)
			}
			if left, err := os.ReadDir(filepath.Join(dir, "tmp")); err != nil || len(left) > 0 {
				t.Errorf("temporary files remain: %v, %v", left, err)
			}
		})
	}
}

// expireOnceRunning waits until the hanging test runs, lets the time run out, and checks that the script
// kills the test.
func expireOnceRunning(t *testing.T, dir string) {
	running, err := os.Open(filepath.Join(dir, "running"))
	must(t, err)
	defer running.Close()
	_, err = running.Read(make([]byte, 1))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "expire"), []byte("\n"), 0o600))
	if rest, err := io.ReadAll(running); err != nil || len(rest) > 0 {
		t.Errorf("the hanging test was not killed: %q, %v", rest, err)
	}
}
