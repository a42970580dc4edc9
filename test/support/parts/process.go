package parts

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// Process is a program that a test has started.
type Process struct {
	Ended <-chan struct{} // closed when the process has exited and all of its output is written
	cmd   *exec.Cmd
}

// Launch starts cmd. The process is killed when the test ends.
func Launch(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // The exit code is in ProcessState.
		close(ended)
	}()
	p := &Process{ended, cmd}
	t.Cleanup(p.Kill)
	return p
}

// Running reports whether the process is yet to exit.
func (p *Process) Running() bool {
	select {
	case <-p.Ended:
		return false
	default:
		return true
	}
}

// Kill kills the process, which simulates a crash, and waits for it to exit.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // The process may have exited already.
	<-p.Ended
}

// Signal sends a signal to the process.
func (p *Process) Signal(t testing.TB, signal os.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
}

// Stop sends a signal, waits for the process to exit, and returns its exit code.
func (p *Process) Stop(t testing.TB, signal os.Signal) int {
	t.Helper()
	p.Signal(t, signal)
	await.Until(t, "an exit after the signal "+signal.String(), func() bool { return !p.Running() })
	return p.cmd.ProcessState.ExitCode()
}

// probe leaves no connection open, because some tests count a node's connections.
var probe = &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// AwaitReady waits until the process, a server whose API is at url, is ready.
func (p *Process) AwaitReady(t testing.TB, url string) {
	t.Helper()
	await.UntilState(t, url+" to be ready", func() (bool, string) {
		if !p.Running() {
			t.Fatalf("%v ended with %v", p.cmd, p.cmd.ProcessState)
		}
		response, err := probe.Get(url + "/readyz")
		if err != nil {
			return false, err.Error()
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return response.StatusCode == http.StatusOK, fmt.Sprintf("%s %s %v", response.Status, body, err)
	})
}
