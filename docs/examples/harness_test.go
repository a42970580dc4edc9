package examples

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const root = "../.."

// world is a dev server with fault injection, and the programs that run against it.
type world struct {
	t   *testing.T
	api string
	bin string // the directory with spoolraft and the producers
	env []string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	testtier.Need(t, testtier.All, "starts the binary")
	server := parts.Build(t)
	w := &world{t: t, bin: filepath.Dir(server)}
	build := exec.Command("go", "build", "-o", w.bin, "./docs/examples/producer-right", "./docs/examples/producer-wrong")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	address := parts.FreeAddress(t)
	w.api = "http://" + address + "/v1"
	w.env = append(os.Environ(), "SPOOLER_API="+w.api, "SPOOLER_KEY=dev", "PATH="+w.bin+":"+os.Getenv("PATH"))
	dev := exec.Command(server, "dev", "--faults", "--listen", address, "--data", t.TempDir())
	dev.Stderr = t.Output()
	parts.Launch(t, dev).AwaitReady(t, "http://"+address)
	return w
}

// in returns a copy of the world for a subtest.
func (w *world) in(t *testing.T) *world {
	same := *w
	same.t = t
	return &same
}

// run runs one of the programs to completion and returns its output.
func (w *world) run(stdin, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(w.t.Context(), filepath.Join(w.bin, program), args...)
	cmd.Env, cmd.Stdin = w.env, strings.NewReader(stdin)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, stderr.String())
	}
	return string(out), err
}

func (w *world) mustRun(stdin, program string, args ...string) string {
	w.t.Helper()
	out, err := w.run(stdin, program, args...)
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}
