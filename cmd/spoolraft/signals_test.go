package main

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// A node keeps running if the reader of its log closes the pipe, or if it receives SIGHUP.
func TestClosedLogAndHangupDoNotStopANode(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	m := newMember(t, "n1")
	log, stderr, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, m.args("--peer", "127.0.0.1:0", "--insecure-any-key", "--access-log")...)
	cmd.Stderr, cmd.Env = stderr, cleanEnv()
	p := parts.Launch(t, cmd)
	stderr.Close()
	for lines := bufio.NewScanner(log); lines.Scan() && !strings.Contains(lines.Text(), "listening"); {
	}
	logged := func(what string) {
		t.Helper()
		await.UntilState(t, "a call "+what, func() (bool, string) {
			a, err := m.call(http.MethodGet, "/v1/spools", "")
			return err == nil && a.status == http.StatusOK, a.body
		})
	}
	logged("while the log is read")
	log.Close()
	logged("whose line nobody reads")
	logged("after that")
	p.Signal(t, syscall.SIGHUP)
	logged("after a hangup")
	if p.Stop(t, syscall.SIGTERM) != 0 {
		t.Errorf("it ended with %v", cmd.ProcessState)
	}
}

func TestChannelStatusSurvivesAClosedStandardError(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"name":"pay","state":"loaded","outcomes":{"counts":{"channel_quarantined":2}}}`)
	}))
	defer node.Close()
	reader, stderr, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer stderr.Close()
	cmd := exec.Command(binary, "channel", "status", "pay", "--api", node.URL, "--key", "secret")
	cmd.Stderr, cmd.Env = stderr, cleanEnv()
	if out, err := cmd.Output(); err != nil || !strings.Contains(string(out), "loaded") {
		t.Errorf("it printed %q, and ended with %v", out, err)
	}
}

// A stopping node transfers leadership before it waits for requests to finish, because a supervisor may
// kill the node during that wait.
func TestStopWithAHungRequest(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	members := newCluster(t)
	m := leader(t, members)
	m.put(queuePath, "{}")
	conn, err := net.Dial("tcp", m.http)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "POST %s/send HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer any\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n", queuePath)
	if _, err := conn.Read(make([]byte, 100)); err != nil { // Read "100 Continue". The server then waits for a body that never arrives.
		t.Fatal(err)
	}
	m.proc.Signal(t, syscall.SIGTERM)
	others := slices.DeleteFunc(slices.Clone(members), func(o *member) bool { return o == m })
	leader(t, others)
	if log := m.proc.stderr.String(); strings.Contains(log, "requests were still in flight") {
		t.Errorf("it gave up the call before the lead: %s", tail(log))
	}
	conn.Close()
	<-m.proc.ended
	if code := m.proc.cmd.ProcessState.ExitCode(); code != 0 {
		t.Errorf("it ended with %d", code)
	}
}
