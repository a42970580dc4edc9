package main

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// An invalid configuration gives one clear line on standard error and exit code 2.
func TestBadConfiguration(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	unknown := write("unknown.yaml", "node-id: n1\n\nnode-name: n2\n")
	wrong := write("wrong.yaml", "expect: three\n")
	nested := write("nested.yaml", "join:\n  a: b\n")
	broken := write("broken.yaml", "node-id: [\n")
	twice := write("twice.yaml", "node-id: a\nnode-id: b\n")
	second := write("second.yaml", "node-id: n1\n---\npeer-tls: certs\n")
	keys := write("keys", "key scopes=everything\n")
	good := []string{"--node-id", "n1", "--data", filepath.Join(dir, "data"), "--insecure-any-key"}
	tests := []struct {
		name   string
		env    []string
		args   []string
		stderr string
	}{
		{"no node id", nil, []string{"--data", dir}, "--node-id"},
		{"odd node id", nil, append([]string{"--node-id", "a/b"}, good[2:]...), `"a/b"`},
		{"no data", nil, []string{"--node-id", "n1"}, "--data"},
		{"nobody may call", nil, good[:4], "--insecure-any-key"},
		{"keys and any", nil, append([]string{"--keys", keys}, good...), "contradict"},
		{"no key file", nil, append([]string{"--keys", filepath.Join(dir, "none")}, good[:4]...), "key file"},
		{"odd key file", nil, append([]string{"--keys", keys}, good[:4]...), "line 1"},
		{"https without a certificate", nil, append([]string{"--https", ":8443"}, good...), "--tls"},
		{"no certificate", nil, append([]string{"--tls", dir}, good...), "tls.crt"},
		{"no certificate for peers", nil, append([]string{"--peer-tls", dir}, good...), "tls.crt"},
		{"odd gossip keys", nil, append([]string{"--gossip-keys", keys}, good...), "line 1"},
		{"no way in", nil, append([]string{"--http="}, good...), "--http"},
		{"odd log store", nil, append([]string{"--log-store", "sql"}, good...), `"sql"`},
		{"odd http", nil, append([]string{"--http", "8080"}, good...), "--http"},
		{"open ports", nil, append([]string{"--expect", "3"}, good...), "--trusted-network"},
		{"odd peer port", nil, append([]string{"--peer", ":70000"}, good...), "--peer"},
		{"odd join", nil, append([]string{"--join", "n2", "--expect", "3"}, good...), "--join"},
		{"no expect", nil, append([]string{"--join", "n2:7946"}, good...), "--expect"},
		{"odd payload", nil, append([]string{"--max-payload", "0"}, good...), "--max-payload"},
		{"negative cap", nil, append([]string{"--max-messages", "-1"}, good...), "max-messages"},
		{"unknown flag", nil, append([]string{"--port", "1"}, good...), "--port"},
		{"argument", nil, append([]string{"now"}, good...), "now"},
		{"odd level", nil, append([]string{"--log-level", "loud"}, good...), "loud"},
		{"odd environment", []string{"SPOOLRAFT_EXPECT=many"}, good, "SPOOLRAFT_EXPECT"},
		{"no file", nil, append([]string{"--config", filepath.Join(dir, "none.yaml")}, good...), "none.yaml"},
		{"unknown setting", nil, append([]string{"--config", unknown}, good...), `unknown.yaml:3: there is no setting "node-name"`},
		{"wrong value", nil, append([]string{"--config", wrong}, good...), `wrong.yaml:1: expect is "three"`},
		{"nested value", nil, append([]string{"--config", nested}, good...), "join must be"},
		{"broken file", nil, append([]string{"--config", broken}, good...), "broken.yaml"},
		{"second document", nil, append([]string{"--config", second}, good...), "second.yaml has settings after a --- line"},
		{"setting twice", nil, append([]string{"--config", twice}, good...), "twice.yaml"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := runCLI(t, tt.env, append([]string{"serve"}, tt.args...)...)
			if r.code != 2 || r.stdout != "" {
				t.Errorf("code %d, stdout %q", r.code, r.stdout)
			}
			if strings.Count(r.stderr, "\n") != 1 || !strings.Contains(r.stderr, tt.stderr) {
				t.Errorf("stderr %q, want one line with %q", r.stderr, tt.stderr)
			}
		})
	}
}

// A port that is in use is not a configuration error, so the exit code is 1.
func TestServePortInUse(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, flag := range []string{"--http", "--peer", "--gossip"} {
		r := runCLI(t, nil, newMember(t, "n1").args("--insecure-any-key", "--log-level", "error", flag, l.Addr().String())...)
		if r.code != 1 || strings.Count(r.stderr, "\n") != 1 || !strings.Contains(r.stderr, l.Addr().String()) || !strings.Contains(r.stderr, "in use") {
			t.Errorf("%s in use: %+v", flag, r)
		}
	}
}

// A node that accepts any key refuses the requests of a web page whose name points at it.
func TestAnyKeyRefusesPublicHostNames(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	m, sqs := newMember(t, "n1"), parts.FreeAddress(t)
	newAddresses(t, []*member{m})
	m.start("--sqs", sqs)
	m.awaitReady()
	for _, url := range []string{"http://" + m.http + "/v1/spools/default/queues", "http://" + sqs + "/?Action=ListQueues"} {
		for host, want := range map[string]int{"n1:8080": http.StatusOK, "page.example.com": http.StatusForbidden} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Host = host
			if !strings.Contains(url, sqs) {
				req.Header.Set("Authorization", "Bearer any")
			}
			res, err := client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			res.Body.Close()
			if res.StatusCode != want {
				t.Errorf("%s as %s: %d, want %d", url, host, res.StatusCode, want)
			}
		}
	}
}

// TestHealthcheck checks a node that is not ready, and then one that has stopped.
func TestHealthcheck(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	m := newMember(t, "n1")
	newAddresses(t, []*member{m})
	m.start("--expect", "3")
	env := []string{"SPOOLRAFT_HTTP=" + m.http}
	await.UntilState(t, "it answers that it waits for two more", func() (bool, string) {
		r := runCLI(t, env, "healthcheck")
		return r.code == 1 && strings.Contains(r.stderr, "not ready"), r.stderr
	})
	m.proc.Kill()
	if r := runCLI(t, nil, "healthcheck", "--http", m.http); r.code != 1 || !strings.Contains(r.stderr, "does not respond") {
		t.Errorf("no node: %+v", r)
	}
}
