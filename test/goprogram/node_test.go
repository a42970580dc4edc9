//lint:file-ignore SA1019 A released program may use deprecated names.

package goprogram

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/await"
)

var (
	direct    = strings.Repeat("sent to a queue, ", 100)
	published = strings.Repeat("published to a topic, ", 100)

	// sent is what the log holds, and stored what the queues hold, in the order of the messages' ids.
	sent   = []string{direct, "short", direct + "1", direct + "2", direct + "3", published, "brief"}
	stored = append(sent[:len(sent):len(sent)], published, "brief")
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func send(payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "left", Payload: payload}
}

// runNode sends messages in every way, and returns the stopped node's directory and a backup.
func runNode(t *testing.T) (dir string, backup []byte) {
	dir = t.TempDir()
	node := must(cluster.Start(t.Context(), cluster.Config{
		NodeID: "only", DataDir: dir, PeerListen: "127.0.0.1:0", Discovery: cluster.NewHub().Service(), Expect: 1, Logger: slog.New(slog.DiscardHandler),
	}))
	defer func() { check(node.Shutdown(t.Context())) }()
	await.Until(t, "the latest log version", func() bool { return node.Ready() == nil && node.Rules() == fsm.LastVersion })
	bundle, _ := fsm.Bundled([]fsm.Command{send(sent[2]), send(sent[3])}, 1<<20)
	for _, c := range []fsm.Command{
		{Op: fsm.OpCreateQueue, Queue: "left"},
		{Op: fsm.OpCreateTopic, Topic: "both"},
		{Op: fsm.OpCreateQueue, Queue: "right"},
		{Op: fsm.OpSubscribe, Topic: "both", Queue: "left", Subscription: new(fsm.Subscription)},
		{Op: fsm.OpSubscribe, Topic: "both", Queue: "right", Subscription: new(fsm.Subscription)},
		send(sent[0]), send(sent[1]), bundle, fsm.SendInOrder([]fsm.Command{send(sent[4])}),
		{Op: fsm.OpSend, Topic: "both", Payload: sent[5]},
		{Op: fsm.OpSend, Topic: "both", Payload: sent[6]},
	} {
		c.Spool = fsm.DefaultSpool
		if r := must(node.Do(t.Context(), &c)); r.Code != fsm.CodeOK {
			t.Fatalf("command %d gives %v", c.Op, r.Code)
		}
	}
	var b bytes.Buffer
	must(must(node.Backup(t.Context())).WriteTo(&b))
	return dir, b.Bytes()
}

func TestAProgramGetsWhatWasSent(t *testing.T) {
	dir, backup := runNode(t)
	t.Run("log", func(t *testing.T) { testLog(t, dir) })
	t.Run("snapshot", func(t *testing.T) { testSnapshot(t, backup) })
	for name, move := range map[string]func(*testing.T, *fsm.Machine){
		"in payload files": spill,
		"in its own place": shelve,
		"moved twice":      func(t *testing.T, m *fsm.Machine) { spill(t, m); shelve(t, m); shelve(t, m) },
	} {
		t.Run(name, func(t *testing.T) {
			m := read(backup)
			move(t, m)
			testPlaced(t, m, backup)
		})
	}
}
