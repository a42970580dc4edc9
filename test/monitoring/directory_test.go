package monitoring

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// damageDirectory deletes a node's log, and blocks the snapshot that would replace it. The node can rewrite only
// the list of the log's files.
func damageDirectory(t *testing.T, nodes []*parts.Node, _ server) {
	snapshots := filepath.Join(nodes[0].Data, "snapshots")
	must(t, os.RemoveAll(snapshots))
	must(t, os.WriteFile(snapshots, nil, 0o600))
	must(t, os.Rename(filepath.Join(nodes[0].Data, "log"), filepath.Join(t.TempDir(), "log")))
}

// damagePayloads damages one payload on both nodes, and a second payload on only one node. It also
// makes a file unreadable on that node. A backup then reads every payload, so that the test need
// not wait for the background check to find the damage.
func damagePayloads(t *testing.T, nodes []*parts.Node, _ server) {
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{})
	must(t, err)
	payload := func(i int) []byte { return []byte(filler.Pad(fmt.Sprintf("<%d>", i), 1<<20)) }
	for i := range 40 {
		_, err = c.Send(t.Context(), "orders", client.Message{Payload: payload(i)})
		must(t, err)
	}
	find := func(n *parts.Node, i int) (path string, data []byte, at int) {
		await.Until(t, "the payload is on disk", func() bool {
			paths, _ := filepath.Glob(filepath.Join(n.Data, "backlog", "*"))
			return slices.ContainsFunc(paths, func(p string) bool {
				data, _ = os.ReadFile(p)
				path, at = p, bytes.Index(data, payload(i))
				return at >= 0
			})
		})
		return path, data, at
	}
	for _, n := range nodes {
		find(n, 20) // Once payload 20 is on disk, the files with earlier payloads are complete.
	}
	for _, n := range nodes { // A running node could repair its copy before the other copy is damaged.
		n.Signal(t, syscall.SIGSTOP)
	}
	flip := func(path string, data []byte, at int) {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if errors.Is(err, os.ErrNotExist) { // The node has truncated its log.
			return
		}
		must(t, err)
		_, err = f.WriteAt([]byte{^data[at+100]}, int64(at+100))
		must(t, errors.Join(err, f.Close()))
	}
	for _, n := range nodes { // Damage the first payload in the log too, so that no intact copy remains.
		segments, _ := filepath.Glob(filepath.Join(n.Data, "log", "*.wal"))
		for _, path := range segments {
			data, _ := os.ReadFile(path)
			if at := bytes.Index(data, payload(0)); at >= 0 {
				flip(path, data, at)
			}
		}
	}
	for _, damage := range []struct{ node, message int }{{0, 0}, {1, 0}, {0, 1}} {
		flip(find(nodes[damage.node], damage.message))
	}
	path, _, _ := find(nodes[0], 10)
	must(t, errors.Join(os.Remove(path), os.Mkdir(path, 0o700)))
	for _, n := range nodes {
		n.Signal(t, syscall.SIGCONT)
	}
	await.Until(t, "a backup has read the payloads", func() bool {
		backup, err := clientOf(t, nodes[0]).Backup(t.Context())
		if err != nil {
			return false
		}
		_, err = io.Copy(io.Discard, backup)
		return errors.Join(err, backup.Close()) == nil
	})
}
