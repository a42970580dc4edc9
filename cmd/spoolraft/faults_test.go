package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/await"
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
