package monitoring

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/await"
	"github.com/spoolraft/spoolraft/test/parts"
)

// rollBackAfter upgrades a cluster to the given binary, and then rolls one node back to its old
// binary and data directory.
func rollBackAfter(binary string) func(*testing.T, []*parts.Node, server) {
	return func(t *testing.T, nodes []*parts.Node, _ server) {
		c := clientOf(t, nodes...)
		_, err := c.CreateQueue(t.Context(), "orders", client.Settings{})
		must(t, err)
		for _, n := range nodes {
			n.Kill()
		}
		last := nodes[2]
		released, older := last.Binary, last.Data+"-older"
		must(t, os.CopyFS(older, os.DirFS(last.Data)))
		for _, n := range nodes {
			n.Binary = binary
			n.Start(t)
		}
		await.Until(t, "the cluster takes what the release does not know", func() bool {
			_, err := c.UpdateQueue(t.Context(), "orders", client.Settings{Paused: new(true)})
			return err == nil
		})
		last.Kill()
		must(t, os.RemoveAll(last.Data))
		must(t, os.Rename(older, last.Data))
		last.Binary = released
		last.Start(t)
	}
}

// buildWithBug returns a binary with a planted bug: message numbers start at 2.
func buildWithBug(t *testing.T) string {
	t.Helper()
	path, err := filepath.Abs("../../fsm/queue.go")
	must(t, err)
	sound, err := os.ReadFile(path)
	must(t, err)
	buggy := bytes.Replace(sound, []byte("nextMessage: 1,"), []byte("nextMessage: 2,"), 1)
	if bytes.Equal(sound, buggy) {
		t.Fatalf("the place for the bug is not in %s any more", path)
	}
	dir := t.TempDir()
	source, overlay := filepath.Join(dir, "queue.go"), filepath.Join(dir, "overlay.json")
	must(t, os.WriteFile(source, buggy, 0o600))
	must(t, os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, path, source), 0o600))
	return parts.Build(t, "-overlay", overlay)
}

// runOnOneNode creates a queue, and then restarts one of two nodes with the given binary. That binary
// replays the queue's creation differently, so the node's state diverges. The cluster has only two nodes.
// With three, the diverged node would be outvoted and exit, sometimes before another node had detected the
// difference.
func runOnOneNode(binary string) func(*testing.T, []*parts.Node, server) {
	return func(t *testing.T, nodes []*parts.Node, _ server) {
		_, err := clientOf(t, nodes...).CreateQueue(t.Context(), "orders", client.Settings{})
		must(t, err)
		nodes[1].Kill()
		nodes[1].Binary = binary
		nodes[1].Start(t)
	}
}
