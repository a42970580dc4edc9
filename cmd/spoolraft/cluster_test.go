package main

import (
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// After a recovery on n1, n2 returns with its old data, and n4 replaces the dead n3.
func TestAnOldMinorityGivesWayToAReplacement(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	members := newCluster(t)
	recovered, old, replacement := members[0], members[1], members[2]
	recovered.put(queuePath, `{"dedupWindowSeconds": 3600}`)
	id := recovered.sendUntilStored("k")
	recovered.remembers("k", id)
	await.UntilState(t, "n1 has the message, which the other two may have committed alone", func() (bool, response) {
		a, err := recovered.call("GET", queuePath+"?consistency=stale", "")
		return err == nil && strings.Contains(a.body, `"addedTotal":1,`), a
	})
	for _, m := range members {
		m.proc.signal(syscall.SIGTERM)
	}
	if r := runCLI(t, nil, "cluster", "recover", "--data", recovered.data, "--accept-data-loss"); r.code != 0 {
		t.Fatalf("recover: %+v", r)
	}
	startAll(t, members[:1])
	old.start()
	env := []string{"SPOOLER_API=http://" + old.http + ",http://" + recovered.http, "SPOOLER_KEY=any"}
	await.UntilState(t, "n2 waits", func() (bool, ran) {
		r := runCLI(t, env, "cluster", "status")
		return r.code == 0 && strings.Contains(r.stdout+r.stderr, "data waits on n2"), r
	})

	replacement.id, replacement.data = "n4", t.TempDir()
	replacement.start()
	if r := runCLI(t, env, "cluster", "add", "n4", "--wait", "1m"); r.code != 0 {
		t.Fatalf("add: %+v", r)
	}
	replacement.remembers("k", id)
	await.Until(t, "n2 exits", func() bool { return !old.proc.Running() })
	if code := old.proc.cmd.ProcessState.ExitCode(); code != 6 {
		t.Errorf("n2 ended with code %d", code)
	}
}

// Any node of a dev cluster can be removed, including the leader and the node that handles the removal
// request. The remaining nodes keep running.
func TestDevRemove(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	p := devStarted(t, nil, "--nodes", "3")
	env := exports(p)
	if r := runCLI(t, env, "queue", "create", "jobs", "--dedup-window", "1h"); r.code != 0 {
		t.Fatalf("queue create: %+v", r)
	}
	if r := runCLI(t, env, "send", "jobs", "hello", "--dedup-key", "k"); r.code != 0 {
		t.Fatalf("send: %+v", r)
	}
	var urls []string
	for _, m := range nodeLine.FindAllStringSubmatch(p.stdout.String(), -1) {
		urls = append(urls, m[1])
	}
	if len(urls) != 3 {
		t.Fatalf("nodes: %q", urls)
	}
	if r := runCLI(t, env, "cluster", "transfer", "n1"); r.code != 0 || r.stdout != "n1 leads.\n" {
		t.Fatalf("transfer: %+v", r)
	}
	if r := runCLI(t, env, "cluster", "remove", "n1"); r.code != 0 || !strings.HasPrefix(r.stdout, "n1 was removed.") {
		t.Fatalf("remove: %+v", r)
	}
	env = append(env, "SPOOLER_API="+urls[1])
	if r := runCLI(t, env, "send", "jobs", "hello", "--dedup-key", "k"); r.code != 0 || !strings.Contains(r.stdout, "already there") {
		t.Errorf("send again: %+v", r)
	}
	if r := runCLI(t, env, "cluster", "remove", "n3"); r.code != 0 || !strings.Contains(r.stdout, "1 of 1 voters are well") {
		t.Errorf("remove another: %+v", r)
	}
	if r := runCLI(t, env, "cluster", "remove", "n2"); r.code != 4 || !strings.Contains(r.stderr, "last_voter") {
		t.Errorf("remove the last: %+v", r)
	}
	if r := runCLI(t, env, "cluster", "add", "n4", "--wait", "0"); r.code != 1 || !strings.Contains(r.stderr, "spoolraft dev") {
		t.Errorf("add: %+v", r)
	}
	await.UntilState(t, "both say that they were removed", func() (bool, string) {
		return strings.Count(p.stderr.String(), "was removed from the cluster") == 2, p.stderr.String()
	})
	if !p.Running() {
		t.Error("dev ended")
	}
}
