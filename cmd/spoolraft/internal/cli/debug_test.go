package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// startNode starts a single-node cluster.
func startNode(t *testing.T, dir string) *cluster.Node {
	t.Helper()
	n, err := cluster.Start(t.Context(), cluster.Config{
		NodeID: "n1", DataDir: dir, PeerListen: "127.0.0.1:0", Discovery: discovery.NewHub().Service(),
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// readyNode starts a node on a temporary directory and waits until it is ready.
func readyNode(t *testing.T) *cluster.Node {
	t.Helper()
	n := startNode(t, t.TempDir())
	t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	await.Until(t, "the node is ready", func() bool { return n.Ready() == nil })
	return n
}

// usedDirectory returns the data directory of a node that has applied a few commands.
func usedDirectory(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	n := startNode(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	do := func(c fsm.Command) fsm.Result {
		c.Spool = fsm.DefaultSpool
		r, err := n.Do(ctx, &c)
		if err != nil {
			t.Fatalf("command %d: %v", c.Op, err)
		}
		return r
	}
	window := fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 60}}
	do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "orders", Patch: window})
	send := fsm.Command{Op: fsm.OpSend, Queue: "orders", Keyed: true, Key: fsm.FingerprintOf("order-1"), Payload: "two lamps"}
	do(send)
	do(send)
	r := do(fsm.Command{Op: fsm.OpReceive, Queue: "orders"})
	lease := fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}
	do(fsm.Command{Op: fsm.OpAckAndSend, Queue: "orders", Token: lease, DelaySeconds: 60, Payload: "one lamp"})
	do(fsm.Command{Op: fsm.OpAck, Token: lease})
	do(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "orders", Drain: true})
	if err := n.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDebugLogOfANode(t *testing.T) {
	dir := usedDirectory(t)
	got := runAlone("", []string{"debug", "log", dir, "--replay"})
	if got.code != exit.Done || got.stderr != "" {
		t.Fatalf("exit code %d, stderr %q", got.code, got.stderr)
	}
	for _, row := range [][]string{
		{"queue_create", "orders", `{"dedupWindowSeconds":60}`, "done"},
		{"send", "orders", "9", "appended 1-1"},
		{"send", "orders", "duplicate 1-1"},
		{"receive", "orders", "granted 1-1"},
		{"ack_and_send", "lease 1-1.1 delay 1m", "appended 1-2"},
		{"ack", "lease 1-1.1", "refused stale_token"},
		{"queue_delete", "drain", "done"},
		{"node n1, cluster", "has the digest"},
	} {
		if !slices.ContainsFunc(strings.Split(got.stdout, "\n"), func(line string) bool {
			return !slices.ContainsFunc(row, func(part string) bool { return !strings.Contains(line, part) })
		}) {
			t.Errorf("no line has all of %q in:\n%s", row, got.stdout)
		}
	}
	if strings.Contains(got.stdout, "lamp") {
		t.Error("payloads are printed")
	}
	if shown := runAlone("", []string{"debug", "log", dir, "--payloads"}); !strings.Contains(shown.stdout, `"two lamps"`) {
		t.Errorf("payloads are not printed:\n%s", shown.stdout)
	}
	whole := strings.Count(got.stdout, "\n")
	if few := runAlone("", []string{"debug", "log", dir, "--from", "5", "--to", "6"}); strings.Count(few.stdout, "\n") != 4 {
		t.Errorf("of %d lines, entries 5 and 6 are:\n%s", whole, few.stdout)
	}
}

func TestDebugLogJSON(t *testing.T) {
	got := runAlone("", []string{"debug", "log", usedDirectory(t), "--replay", "--json"})
	if got.code != exit.Done {
		t.Fatalf("exit code %d, stderr %q", got.code, got.stderr)
	}
	var last struct {
		Hash    string
		Summary *struct {
			NodeID, Hash       string
			First, Last, Index uint64
			Damages            []any
		}
	}
	for lines := bufio.NewScanner(strings.NewReader(got.stdout)); lines.Scan(); {
		hash := last.Hash
		last.Hash, last.Summary = "", nil
		if err := json.Unmarshal(lines.Bytes(), &last); err != nil {
			t.Fatalf("%v in %s", err, lines.Text())
		}
		if last.Summary != nil {
			last.Hash = hash
		}
	}
	s := last.Summary
	if s == nil || s.NodeID != "n1" || s.First != 1 || s.Index != s.Last || s.Hash == "" || s.Hash != last.Hash || s.Damages != nil {
		t.Errorf("the summary is %+v, the last digest %s", s, last.Hash)
	}
}

func TestDebugLogReportsDamage(t *testing.T) {
	dir := t.TempDir()
	got := runAlone("", []string{"debug", "log", dir})
	if got.code != exit.Failed || !strings.Contains(got.stderr, "not the data directory") {
		t.Errorf("an empty directory: exit code %d, stderr %q", got.code, got.stderr)
	}
	n := startNode(t, dir)
	got = runAlone("", []string{"debug", "log", dir})
	if got.code != exit.Failed || got.stdout != "" || !strings.Contains(got.stderr, "a node is running") {
		t.Errorf("a running node: exit code %d, stderr %q", got.code, got.stderr)
	}
	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}

	dir = usedDirectory(t)
	segments, err := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("segments: %v, %v", segments, err)
	}
	data, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	data[strings.Index(string(data), "two lamps")] ^= 1
	if err := os.WriteFile(segments[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	got = runAlone("", []string{"debug", "log", dir, "--replay"})
	if got.code != exit.Failed || !strings.Contains(got.stderr, filepath.Base(segments[0])) || !strings.Contains(got.stderr, "checksum") {
		t.Errorf("a damaged entry: exit code %d, stderr %q", got.code, got.stderr)
	}
	if !strings.Contains(got.stdout, "DAMAGED") || !strings.Contains(got.stdout, "queue_delete") || !strings.Contains(got.stdout, "done") {
		t.Errorf("the rest is not printed:\n%s", got.stdout)
	}
}
