package monitoring

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/mutant"
	"github.com/spoolraft/spoolraft/test/support/parts"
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
		await.Until(t, "the cluster adopts a log version that the release does not know", func() bool {
			_, err := c.FinishUpgrade(t.Context())
			return err == nil
		})
		// Without their records of each other, the members cannot tell that the directory is a stale copy.
		for _, n := range nodes {
			n.Kill()
			must(t, os.RemoveAll(filepath.Join(n.Data, "members.json")))
		}
		must(t, os.RemoveAll(last.Data))
		must(t, os.Rename(older, last.Data))
		last.Binary = released
		for _, n := range nodes {
			n.Start(t)
		}
	}
}

// holdUpgradeTo upgrades a single node, and never finishes the upgrade.
func holdUpgradeTo(binary string) func(*testing.T, []*parts.Node, server) {
	return func(t *testing.T, nodes []*parts.Node, _ server) {
		n := nodes[0]
		n.Binary, n.Flags = binary, append(n.Flags, "--upgrade", "manual")
		n.Restart(t)
	}
}

// buildWithNextLogVersion returns a binary that supports one more log version than the source does. An upgrade
// to it therefore has a version to adopt, even if the source has that of the latest release.
func buildWithNextLogVersion(t *testing.T) string {
	t.Helper()
	raise := mutant.Edit{File: "fsm/version.go", Old: "LastVersion Version = ", New: "OLD 1 + "}
	binary := filepath.Join(t.TempDir(), "spoolraft")
	must(t, mutant.Build(t.Context(), mutant.Server, []mutant.Bug{{Name: "next-log-version", Edits: []mutant.Edit{raise}}}, binary))
	return binary
}

// buildWithBug returns a binary in which a planted bug can be switched on.
func buildWithBug(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "spoolraft")
	must(t, mutant.Build(t.Context(), mutant.Server, mutant.ServerBugs, binary))
	return binary
}

// runOnOneNode sends a message, and then restarts one of two nodes with the given binary. That binary
// stores the message twice when it replays the log, so the node's state diverges. The cluster has only two nodes.
// With three, the diverged node would be outvoted and exit, sometimes before another node had detected the
// difference.
func runOnOneNode(binary string) func(*testing.T, []*parts.Node, server) {
	return func(t *testing.T, nodes []*parts.Node, _ server) {
		c := clientOf(t, nodes...)
		_, err := c.CreateQueue(t.Context(), "orders", client.Settings{})
		must(t, err)
		_, err = c.Send(t.Context(), "orders", client.Message{})
		must(t, err)
		nodes[1].Kill()
		nodes[1].Binary, nodes[1].Env = binary, append(nodes[1].Env, mutant.Switch("double-append"))
		nodes[1].Start(t)
	}
}
