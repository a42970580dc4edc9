package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/await"
	"github.com/spoolraft/spoolraft/test/parts"
)

const (
	// waitLimit bounds the wait for anything that must eventually happen. Its only purpose is to keep a broken
	// test from hanging.
	waitLimit = 3 * time.Minute
	poll      = 20 * time.Millisecond
)

// process is a running program.
type process struct {
	t      testing.TB
	cmd    *exec.Cmd
	stdout *lines
	stderr *lines
	ended  chan struct{} // closed when the process has exited
}

// lines collects output and can be read while it grows.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// launch starts the program. When the test ends, the process is killed, and its output is
// logged if the test failed.
func launch(t testing.TB, env []string, args ...string) *process {
	t.Helper()
	return launchFrom(t, binary, env, args...)
}

// launchFrom is like launch, but runs the given binary.
func launchFrom(t testing.TB, program string, env []string, args ...string) *process {
	t.Helper()
	p := &process{t: t, cmd: exec.Command(program, args...), stdout: &lines{}, stderr: &lines{}, ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Env = p.stdout, p.stderr, append(cleanEnv(), env...)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait() // The exit code is in ProcessState.
		close(p.ended)
	}()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("%s\nstdout: %s\nstderr: %s", strings.Join(args, " "), p.stdout, tail(p.stderr.String()))
		}
	})
	return p
}

func tail(s string) string { return s[max(0, len(s)-8<<10):] }

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// kill ends the process with SIGKILL, which simulates a crash.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // The process may have exited already.
	<-p.ended
}

// pause freezes the process until resume is called. Its connections stay open.
func (p *process) pause() { _ = p.cmd.Process.Signal(syscall.SIGSTOP) }

func (p *process) resume() { _ = p.cmd.Process.Signal(syscall.SIGCONT) }

// signal sends a signal, waits for the process to exit, and returns its exit code.
func (p *process) signal(s syscall.Signal) int {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
	select {
	case <-p.ended:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(waitLimit):
		p.t.Fatalf("it did not end within %v of %v", waitLimit, s)
		return -1
	}
}

// member is a node of the cluster under test. It persists across restarts of the node's
// process.
type member struct {
	t                  testing.TB
	id, data           string
	http, peer, gossip string
	join               []string
	program            string // the binary to run; empty for the current build
	env                []string
	proc               *process
}

// newCluster starts three nodes and returns when they are ready.
func newCluster(t testing.TB, args ...string) []*member {
	t.Helper()
	return newClusterFrom(t, binary, args...)
}

// newClusterFrom is like newCluster, but runs the given binary.
func newClusterFrom(t testing.TB, program string, args ...string) []*member {
	t.Helper()
	members := newMembers(t)
	for _, m := range members {
		m.program = program
	}
	startAll(t, members, args...)
	return members
}

// newMembers returns three nodes that are yet to be started.
func newMembers(t testing.TB) []*member {
	t.Helper()
	dir := t.TempDir()
	var members []*member
	for i := range 3 {
		id := fmt.Sprintf("n%d", i+1)
		members = append(members, &member{t: t, id: id, data: filepath.Join(dir, id), http: parts.FreeAddress(t)})
	}
	newAddresses(t, members)
	return members
}

// newAddresses gives each node new peer and gossip addresses, and updates every node's join
// list.
func newAddresses(t testing.TB, members []*member) {
	t.Helper()
	var join []string
	for _, m := range members {
		m.peer, m.gossip = parts.FreeAddress(t), parts.FreeAddress(t)
		join = append(join, m.gossip)
	}
	for _, m := range members {
		m.join = join
	}
}

func startAll(t testing.TB, members []*member, args ...string) {
	t.Helper()
	for _, m := range members {
		m.start(args...)
	}
	for _, m := range members {
		m.awaitReady()
	}
}

func (m *member) start(args ...string) {
	m.t.Helper()
	m.proc = launchFrom(m.t, cmp.Or(m.program, binary), m.env, append([]string{
		"serve", "--node-id", m.id, "--data", m.data, "--http", m.http, "--peer", m.peer, "--gossip", m.gossip,
		"--join", strings.Join(m.join, ","), "--expect", "3", "--insecure-any-key", "--access-log=false",
	}, args...)...)
}

func (m *member) awaitReady() {
	m.t.Helper()
	await.UntilState(m.t, m.id+" ready", func() (bool, string) {
		if !m.proc.running() {
			m.t.Fatalf("%s ended: %s", m.id, tail(m.proc.stderr.String()))
		}
		a, err := m.call(http.MethodGet, "/readyz", "")
		return err == nil && a.status == http.StatusOK, fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
}

type response struct {
	status int
	header http.Header
	body   string
}

// client opens a new connection for each request, because the process behind an address can
// change.
var client = &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// call sends one request without retries. The headers alternate between names and values.
func (m *member) call(method, path, body string, headers ...string) (response, error) {
	return callURL(m.t.Context(), "http://"+m.http, method, path, body, headers...)
}

func callURL(ctx context.Context, base, method, path, body string, headers ...string) (response, error) {
	return upload(ctx, method, base+path, strings.NewReader(body), headers...)
}

func upload(ctx context.Context, method, url string, body io.Reader, headers ...string) (response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return response{}, err
	}
	req.Header.Set("Authorization", "Bearer any")
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	return response{res.StatusCode, res.Header, string(data)}, err
}

const queuePath = "/v1/spools/default/queues/orders"

// send makes one attempt to send a message with the given key.
func (m *member) send(key string) (response, error) {
	return m.call(http.MethodPost, queuePath+"/send", "payload of "+key, "Spooler-Dedup-String", key)
}

// sendUntilStored repeats a send with the given key until it succeeds, and returns the
// message's id.
func (m *member) sendUntilStored(key string) string {
	m.t.Helper()
	var id string
	await.UntilState(m.t, "a send of "+key+" at "+m.id, func() (bool, string) {
		a, err := m.send(key)
		id = a.header.Get("Spooler-Message-Id")
		return err == nil && (a.status == http.StatusCreated || a.status == http.StatusOK), fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
	return id
}

// put sends a PUT request, and retries it across leader changes.
func (m *member) put(path, body string) {
	m.t.Helper()
	unsure := false
	await.UntilState(m.t, "PUT "+path, func() (bool, string) {
		a, err := m.call(http.MethodPut, path, body)
		done := err == nil && (a.status/100 == 2 || unsure && a.status == http.StatusConflict)
		if unsure = unsure || err != nil || a.status >= 500; !done && !unsure {
			m.t.Fatalf("PUT %s: %d %s", path, a.status, a.body)
		}
		return done, fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
}

// remembers waits for a leader and then repeats a send with the given key. This node must report the send
// as a duplicate of the message with the given id.
func (m *member) remembers(key, id string) {
	m.t.Helper()
	var a response
	await.UntilState(m.t, key+" answered again at "+m.id, func() (done bool, state string) {
		var err error
		a, err = m.send(key)
		return err == nil && a.status < 500, fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
	if got := a.header.Get("Spooler-Message-Id"); a.status != http.StatusOK || got != id {
		m.t.Errorf("%s again at %s: %d, id %q, want 200 and %q", key, m.id, a.status, got, id)
	}
}
