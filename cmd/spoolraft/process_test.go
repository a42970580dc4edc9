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

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

const (
	// waitLimit bounds the wait for anything that must eventually happen. Its only purpose is to keep a broken
	// test from hanging.
	waitLimit = 3 * time.Minute
	poll      = 20 * time.Millisecond
)

// process is a running program.
type process struct {
	*parts.Process
	t      testing.TB
	cmd    *exec.Cmd
	stdout *lines
	stderr *lines
	ended  <-chan struct{} // closed when the process has exited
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
	p := &process{t: t, cmd: exec.Command(program, args...), stdout: &lines{}, stderr: &lines{}}
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Env = p.stdout, p.stderr, append(cleanEnv(), env...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s\nstdout: %s\nstderr: %s", strings.Join(args, " "), p.stdout, tail(p.stderr.String()))
		}
	})
	p.Process = parts.Launch(t, p.cmd)
	p.ended = p.Ended
	return p
}

func tail(s string) string { return s[max(0, len(s)-8<<10):] }

// signal sends a signal, waits for the process to exit, and returns its exit code.
func (p *process) signal(s syscall.Signal) int {
	p.t.Helper()
	return p.Stop(p.t, s)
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

// newMember returns a node that is yet to be started. By itself, it forms a cluster of one.
func newMember(t testing.TB, id string) *member {
	t.Helper()
	return &member{t: t, id: id, data: filepath.Join(t.TempDir(), id), http: parts.FreeAddress(t), peer: parts.FreeAddress(t), gossip: parts.FreeAddress(t)}
}

// newMembers returns three nodes that are yet to be started.
func newMembers(t testing.TB) []*member {
	t.Helper()
	members := []*member{newMember(t, "n1"), newMember(t, "n2"), newMember(t, "n3")}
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

// args returns the node's command line, which ends with flags.
func (m *member) args(flags ...string) []string {
	return (&parts.Node{Name: m.id, Data: m.data, URL: "http://" + m.http, Peer: m.peer, Gossip: m.gossip, Join: m.join, Flags: flags}).Args()
}

func (m *member) start(args ...string) {
	m.t.Helper()
	m.proc = launchFrom(m.t, cmp.Or(m.program, binary), m.env, append(m.args("--insecure-any-key"), args...)...)
}

func (m *member) awaitReady() {
	m.t.Helper()
	m.proc.AwaitReady(m.t, "http://"+m.http)
}

type response struct {
	status int
	header http.Header
	body   string
}

// client opens a new connection for each request, because the process behind an address can
// change.
var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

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
