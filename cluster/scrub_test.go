package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/await"
)

// TestARunningNodeReplacesItsDamagedFiles, so that it can start again.
func TestARunningNodeReplacesItsDamagedFiles(t *testing.T) {
	t.Parallel()
	for damaged, pattern := range map[string]string{"in the snapshot": storage.SnapshotsDir + "/*/state.bin", "in the log": "log/*.wal"} {
		t.Run(damaged, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.pingInterval = 10 * time.Millisecond })
			n := c.leader()
			makeQueue(t, n, "q")
			mustDo(t, n, keyed("q", "1", "in the snapshot"))
			saveAndCut(t, n)
			mustDo(t, n, keyed("q", "2", "in the log"))
			mustDo(t, n, keyed("q", "3", "last"))
			newest := func() string {
				metas, _ := n.store.Snapshots.List()
				return metas[0].ID
			}
			before := newest()
			paths, _ := filepath.Glob(filepath.Join(n.cfg.DataDir, pattern))
			data, errRead := os.ReadFile(paths[0])
			f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
			if err = errors.Join(errRead, err); err != nil {
				t.Fatal(err)
			}
			_, err = f.WriteAt([]byte("?"), int64(bytes.Index(data, []byte(damaged))))
			if err = errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
			await.Until(t, "the node has taken a new snapshot", func() bool { return newest() != before })
			c.stop("a")
			c.start("a")
			for _, want := range []string{"in the snapshot", "in the log", "last"} {
				if got := receiveNext(t, c.leader()); got.Payload != want {
					t.Errorf("received %q, want %q", got.Payload, want)
				}
			}
		})
	}
}
