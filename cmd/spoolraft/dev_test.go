package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// devStarted launches "spoolraft dev" and waits for its startup message.
func devStarted(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	env = append([]string{"TMPDIR=" + t.TempDir()}, env...) // If the process is killed, it leaves its data in TMPDIR.
	p := launch(t, env, append([]string{"dev", "--listen", "127.0.0.1:0"}, args...)...)
	await.UntilState(t, "dev is ready", func() (bool, string) {
		if !p.Running() {
			t.Fatalf("dev ended: %s", p.stderr)
		}
		return strings.Contains(p.stdout.String(), "stored once"), p.stdout.String()
	})
	return p
}

var (
	exportLine = regexp.MustCompile(`(?m)^  export (SPOOLER_\w+=\S+)$`)
	curlLine   = regexp.MustCompile(`(?m)^  (curl .*)$`)
	nodeLine   = regexp.MustCompile(`(?m)^  (http://\S+)$`)
)

// TestDev runs the example commands that "spoolraft dev" prints, and uses the printed environment
// variables with the CLI.
func TestDev(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	for _, nodes := range []string{"1", "3"} {
		t.Run(nodes, func(t *testing.T) {
			tmp := t.TempDir()
			p := devStarted(t, []string{"TMPDIR=" + tmp}, "--nodes", nodes)
			var env []string
			for _, m := range exportLine.FindAllStringSubmatch(p.stdout.String(), -1) {
				env = append(env, m[1])
			}
			if len(env) != 2 {
				t.Fatalf("exports are %q", env)
			}
			t.Run("curl", func(t *testing.T) { pasteCurl(t, p.stdout.String(), env) })
			if r := runCLI(t, env, "queue", "create", "jobs", "--dedup-window", "1h"); r.code != 0 {
				t.Fatalf("queue create: %+v", r)
			}
			if r := runCLI(t, env, "send", "jobs", "hello", "--dedup-key", "k"); r.code != 0 || !strings.Contains(r.stdout, "sent") {
				t.Errorf("send: %+v", r)
			}
			if r := runCLI(t, env, "send", "jobs", "hello", "--dedup-key", "k"); r.code != 0 || !strings.Contains(r.stdout, "already there") {
				t.Errorf("send again: %+v", r)
			}
			if r := runCLI(t, env, "recv", "jobs", "--ack", "--raw"); r.code != 0 || r.stdout != "hello" {
				t.Errorf("recv: %+v", r)
			}
			if r := runCLI(t, env, "recv", "jobs", "--wait", "0"); r.code != 3 {
				t.Errorf("recv of nothing: %+v", r)
			}
			if r := runCLI(t, env, "send", "nowhere", "x"); r.code != 4 {
				t.Errorf("send to no queue: %+v", r)
			}
			if code := p.signal(syscall.SIGINT); code != 0 {
				t.Errorf("dev ended with code %d", code)
			}
			if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
				t.Errorf("dev left %v behind (%v)", left, err)
			}
		})
	}
}

// pasteCurl runs the curl commands that "spoolraft dev" has printed. They create a queue, send a message,
// and repeat that send.
func pasteCurl(t *testing.T, printed string, env []string) {
	t.Helper()
	env = append(env, "PATH="+os.Getenv("PATH")+":"+testtool.Dir(t, testtool.Curl))
	found := curlLine.FindAllStringSubmatch(printed, -1)
	want := []string{`"name":"orders"`, "HTTP/1.1 201", "HTTP/1.1 200"}
	if len(found) != len(want) {
		t.Fatalf("%d curl lines, want %d", len(found), len(want))
	}
	id := regexp.MustCompile(`(?i)Spooler-Message-Id: (\S+)`)
	ids := map[string]bool{}
	for i, m := range found {
		cmd := exec.Command("sh", "-c", m[1])
		cmd.Env = append(cleanEnv(), env...)
		out, err := cmd.Output()
		if err != nil || !strings.Contains(string(out), want[i]) {
			t.Errorf("%s: %v, want %s in %q", m[1], err, want[i], out)
		}
		if i > 0 {
			ids[strings.Join(id.FindStringSubmatch(string(out)), " ")] = true
		}
	}
	if len(ids) != 1 {
		t.Errorf("the send and its repetition have ids %v", ids)
	}
}

// With --data, a second run sees the state that the first run left.
func TestDevKeepsData(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	env := func(p *process) (env []string) {
		for _, m := range exportLine.FindAllStringSubmatch(p.stdout.String(), -1) {
			env = append(env, m[1])
		}
		return env
	}
	p := devStarted(t, nil, "--nodes", "3", "--data", data)
	if r := runCLI(t, env(p), "queue", "create", "jobs"); r.code != 0 {
		t.Fatalf("queue create: %+v", r)
	}
	if r := runCLI(t, env(p), "send", "jobs", "kept"); r.code != 0 {
		t.Fatalf("send: %+v", r)
	}
	p.Kill()
	if r := runCLI(t, nil, "dev", "--listen", "127.0.0.1:0", "--data", data); r.code != 1 || !strings.Contains(r.stderr, "start it with --nodes 3") {
		t.Errorf("dev without its nodes: %+v", r)
	}
	p = devStarted(t, nil, "--nodes", "3", "--data", data)
	if r := runCLI(t, env(p), "recv", "jobs", "--ack", "--raw"); r.code != 0 || r.stdout != "kept" {
		t.Errorf("recv after the restart: %+v", r)
	}
}

func TestDevPortInUse(t *testing.T) {
	needsProcesses(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	r := runCLI(t, nil, "dev", "--listen", l.Addr().String())
	if r.code != 1 || strings.Count(r.stderr, "\n") != 1 || !strings.Contains(r.stderr, "in use") || !strings.Contains(r.stderr, "--listen") {
		t.Errorf("dev on a used port: %+v", r)
	}
}

// "spoolraft dev" creates the queues in its queue files before it reports ready, and does not change
// existing queues.
func TestDevCreatesQueuesFromFiles(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	file := filepath.Join(dir, "orders.yaml")
	for _, retries := range []string{"7", "8"} {
		if err := os.WriteFile(file, []byte("maxRetries: "+retries+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		p := devStarted(t, nil, "--nodes", "3", "--queues", dir, "--data", data)
		env := []string{"SPOOLER_API=" + nodeLine.FindStringSubmatch(p.stdout.String())[1] + "/v1", "SPOOLER_KEY=dev"}
		if r := runCLI(t, env, "queue", "get", "orders", "--json"); r.code != 0 || !strings.Contains(r.stdout, `"maxRetries":7`) {
			t.Errorf("%+v", r)
		}
		p.signal(syscall.SIGTERM)
		warning := map[string]string{"7": `^$`, "8": `^.*differs from its file.*orders\.yaml.*\n$`}[retries]
		if !regexp.MustCompile(warning).MatchString(p.stderr.String()) {
			t.Errorf("with maxRetries %s in the file, dev printed %q", retries, p.stderr)
		}
	}
}

// "spoolraft dev" creates topics and subscriptions after the queues that they refer to.
// A restart does not change existing subscriptions.
func TestDevCreatesTopicsFromFiles(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	for _, kind := range []string{"paid", "refunded"} {
		for name, text := range map[string]string{
			"events.topic.yaml": "subscriptions:\n  payments:\n    filter: {type: [" + kind + "]}\n",
			"payments.yaml":     "",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		p := devStarted(t, nil, "--nodes", "3", "--queues", dir, "--data", data)
		got, err := upload(t.Context(), "GET", nodeLine.FindStringSubmatch(p.stdout.String())[1]+"/v1/spools/default/topics/events", nil)
		if want := `{"queue":"payments","filter":{"type":["paid"]},`; err != nil || !strings.Contains(got.body, want) {
			t.Errorf("the topic is %s (%v), want %s", got.body, err, want)
		}
		p.signal(syscall.SIGTERM)
	}
}

// A second deployment adds two subscribers to a topic, and the queue of one cannot be created.
func TestAStuckQueueFileDelaysNoOtherSubscriber(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	for _, files := range []map[string]string{
		{"events.topic.yaml": ""},
		{"events.topic.yaml": "subscriptions:\n  stuck:\n  billing:\n", "billing.yaml": "", "stuck.yaml": "deadLetterQueue: absent\n"},
	} {
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		p := devStarted(t, nil, "--nodes", "3", "--queues", dir, "--data", data)
		got, err := upload(t.Context(), "GET", nodeLine.FindStringSubmatch(p.stdout.String())[1]+"/v1/spools/default/topics/events", nil)
		if _, want := files["billing.yaml"]; err != nil || strings.Contains(got.body, `"queue":"billing"`) != want {
			t.Errorf("with the files %q, the topic is %s (%v)", files, got.body, err)
		}
		p.signal(syscall.SIGTERM)
	}
}
