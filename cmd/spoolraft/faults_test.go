package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// exports returns the environment variables that "spoolraft dev" prints for the CLI.
func exports(p *process) (env []string) {
	for _, m := range exportLine.FindAllStringSubmatch(p.stdout.String(), -1) {
		env = append(env, m[1])
	}
	return env
}

// The nodes of "spoolraft dev" share their fault injection rules, and a send with a deduplication key
// survives a lost response.
func TestDevFaults(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	p := devStarted(t, nil, "--nodes", "3", "--faults")
	env := exports(p)
	await.UntilState(t, "dev warns of faults", func() (bool, string) {
		return strings.Contains(p.stdout.String(), "WARNING: fault injection is on"), p.stdout.String()
	})
	if r := runCLI(t, env, "queue", "create", "jobs", "--dedup-window", "1h"); r.code != 0 {
		t.Fatalf("queue create: %+v", r)
	}
	if r := runCLI(t, env, "faults", "add", "drop", "--operation", "send", "--queue", "jobs", "--count", "1"); r.code != 0 || r.stderr != "" {
		t.Fatalf("faults add: %+v", r)
	}
	if r := runCLI(t, env, "send", "jobs", "x", "--dedup-key", "k"); r.code != 0 || !strings.Contains(r.stdout, "already there") {
		t.Errorf("a keyed send whose answer is lost: %+v", r)
	}
	var page struct {
		Items []struct{ Injected, HiddenSuccesses int }
	}
	urls := nodeLine.FindAllStringSubmatch(p.stdout.String(), -1)
	if len(urls) != 3 {
		t.Fatalf("nodes are %q", urls)
	}
	r := runCLI(t, append(env, "SPOOLER_API="+urls[2][1]), "faults", "list", "--json")
	if err := json.Unmarshal([]byte(r.stdout), &page); err != nil || len(page.Items) != 1 || page.Items[0].Injected != 1 || page.Items[0].HiddenSuccesses != 1 {
		t.Errorf("faults list at another node: %+v (%v)", r, err)
	}
	first, second := append(env, "SPOOLER_API="+urls[0][1]), append(env, "SPOOLER_API="+urls[1][1])
	if r := runCLI(t, first, "faults", "add", "refuse", "--for", "1s", "--operation", "queue_get"); r.code != 0 {
		t.Fatalf("faults add refuse: %+v", r)
	}
	if r := runCLI(t, first, "queue", "get", "jobs"); r.code != 1 {
		t.Errorf("a node that refuses connections: %+v", r)
	}
	if r := runCLI(t, second, "queue", "get", "jobs"); r.code != 0 {
		t.Errorf("a node beside it: %+v", r)
	}
	await.UntilState(t, "the port is open again", func() (bool, string) {
		r := runCLI(t, first, "queue", "get", "jobs")
		return r.code == 0, r.stderr
	})
	if r := runCLI(t, env, "faults", "add", "503", "--when", "after"); r.code != 4 || !strings.Contains(r.stderr, "must be before") {
		t.Errorf("a 503 after the call: %+v", r)
	}
	if r := runCLI(t, env, "faults", "clear"); r.code != 0 || r.stdout != "" {
		t.Errorf("faults clear: %+v", r)
	}
}

// If each node has its own fault injector, the CLI adds the rule to all of them.
func TestFaultsAtEveryNode(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	a, b := devStarted(t, nil, "--faults"), devStarted(t, nil, "--faults")
	address := func(p *process) string { return nodeLine.FindStringSubmatch(p.stdout.String())[1] }
	both := append(exports(a), "SPOOLER_API="+address(a)+","+address(b))
	if r := runCLI(t, both, "faults", "add", "drop", "--operation", "send"); r.code != 0 {
		t.Fatalf("faults add: %+v", r)
	}
	for _, p := range []*process{a, b} {
		if r := runCLI(t, append(exports(p), "SPOOLER_API="+address(p)), "faults", "list"); strings.Count(r.stdout, "drop") != 1 {
			t.Errorf("%s has %+v", address(p), r)
		}
	}
	if r := runCLI(t, both, "faults", "clear"); r.code != 0 {
		t.Errorf("faults clear: %+v", r)
	}
	if r := runCLI(t, append(exports(b), "SPOOLER_API="+address(b)), "faults", "list"); strings.Contains(r.stdout, "drop") {
		t.Errorf("after clear: %+v", r)
	}
}

// Fault injection is off by default in both dev and serve.
func TestFaultsAreOffByDefault(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	p := devStarted(t, nil)
	if r := runCLI(t, exports(p), "faults", "add", "drop"); r.code != 4 || !strings.Contains(r.stderr, "without --faults") {
		t.Errorf("faults add: %+v", r)
	}
	if strings.Contains(p.stdout.String(), "faults") {
		t.Errorf("dev speaks of faults: %s", p.stdout)
	}
	for _, asked := range []bool{false, true} {
		m := newMember(t, "n1")
		var args []string
		if asked {
			args = append(args, "--faults")
		}
		m.start(args...)
		env := []string{"SPOOLER_API=http://" + m.http, "SPOOLER_KEY=k"}
		want := map[bool]int{false: 4, true: 0}[asked]
		await.UntilState(t, "serve answers about faults", func() (bool, string) {
			r := runCLI(t, env, "faults", "list")
			return r.code == want, r.stderr
		})
		if warned := strings.Contains(m.proc.stderr.String(), `"level":"WARN","msg":"fault injection is on`); warned != asked {
			t.Errorf("faults asked for: %v, warned of: %v", asked, warned)
		}
	}
}

// The nodes of a cluster have separate injectors, whose rules the commands treat as one set.
func TestFaultRulesActAsOneSet(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	members := newCluster(t, "--faults")
	var addresses []string
	for _, m := range members {
		addresses = append(addresses, "http://"+m.http)
	}
	cli := func(line string) ran {
		t.Helper()
		r := runCLI(t, []string{"SPOOLER_KEY=k", "SPOOLER_API=" + strings.Join(addresses, ",")}, strings.Fields(line)...)
		if r.code != 0 {
			t.Fatalf("%s: %+v", line, r)
		}
		return r
	}
	wantRules := func(want string) {
		t.Helper()
		var page struct {
			Items []struct {
				ID, Fault string
				Injected  int
				Nodes     []string
			}
		}
		err := json.Unmarshal([]byte(cli("faults list --json").stdout), &page)
		got := ""
		for _, r := range page.Items {
			got += fmt.Sprintf("%s: %s at %d nodes, %d injected;", r.ID, r.Fault, len(r.Nodes), r.Injected)
		}
		if err != nil || got != want {
			t.Errorf("the rules are %q (%v), want %q", got, err, want)
		}
	}
	injects := func(m *member) bool {
		t.Helper()
		r, err := m.call("GET", "/v1/features", "")
		if err != nil {
			t.Fatal(err)
		}
		return r.status == http.StatusBadGateway
	}
	last := members[2]
	restart := func(flags ...string) {
		last.start(flags...)
		last.awaitReady()
	}

	cli("faults add 500 --operation ack --api " + addresses[1]) // The nodes' next ids now differ.
	cli("faults add 502 --operation features")
	if !injects(members[0]) || !injects(last) || !injects(last) {
		t.Error("a node lacks the rule")
	}
	last.proc.signal(syscall.SIGKILL)
	for _, line := range []string{"faults list", "faults add 504 --operation ack", "faults clear 1"} {
		if r := cli(line); !strings.Contains(r.stderr, addresses[2]+" cannot be reached") {
			t.Errorf("%s: %+v", line, r)
		}
	}
	restart()
	if r := cli("faults list"); injects(last) || !strings.Contains(r.stderr, addresses[2]+" was started without --faults") {
		t.Errorf("a node without --faults injects faults, or is not named: %+v", r)
	}
	last.proc.signal(syscall.SIGKILL)
	restart("--faults")
	wantRules("2: 502 at 3 nodes, 3 injected;3: 504 at 2 nodes, 0 injected;")
	cli("faults clear 2 3")
	if slices.ContainsFunc(members, injects) {
		t.Error("a node has kept the rule")
	}

	cli("queue create jobs --dedup-window 1h")
	cli("faults add refuse --for 1m --operation send")
	wantRules("4: refuse at 1 nodes, 0 injected;")
	cli("send jobs x --dedup-key k")
}

func TestDevKeepsFaultRulesWithItsData(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	data := t.TempDir()
	p := devStarted(t, nil, "--faults", "--data", data)
	for _, line := range []string{"queue create jobs --dedup-window 1h", "faults add drop --operation send --count 1", "send jobs x --dedup-key k"} {
		if r := runCLI(t, exports(p), strings.Fields(line)...); r.code != 0 {
			t.Fatalf("%s: %+v", line, r)
		}
	}
	p.signal(syscall.SIGTERM)
	p = devStarted(t, nil, "--faults", "--data", data)
	sent := filepath.Join(t.TempDir(), "sent")
	if err := os.WriteFile(sent, []byte("x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := runCLI(t, exports(p), "faults", "check", "jobs", "--sent", sent); r.code != 0 || !strings.Contains(p.stderr.String(), "still apply") {
		t.Errorf("faults check: %+v, and dev says %q", r, p.stderr)
	}
}
