package cluster

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/await"
)

// releases lists the test data that each release wrote, keyed by the release's commit. For each release,
// the data holds a backup and two data directories of a single node, one for each log store. That node ran
// every command that the release supports, and the data includes the state's digest after each log entry.
// A checksum ensures that the data never changes. Add an element for each new release.
var releases = map[string]releasedData{
	"72eb2f2": {
		sum:       "a6b8415a8f59dc5969749b7d7072b56e5a62a83c55a2035b80b301fda783412a",
		writtenAt: time.Unix(1_797_614_040, 0), leaseSeconds: 30, retries: 5, lenient: true,
	},
	"175251d": {
		sum:       "787c0dd9012e0f9b695d57f17585d32a87d31643c2948ec86c849ad0553033d3",
		writtenAt: time.Unix(1_798_217_200, 0), leaseSeconds: 300, retries: 10, backlog: 3000,
	},
	"7edd4ac": {
		sum:       "a47709187fae47c0461686c1818b48fdaaf7416a8c102a7beb1bb3e10f45574c",
		writtenAt: time.Unix(1_798_268_271, 0), leaseSeconds: 300, retries: 10, backlog: 3000,
	},
}

type releasedData struct {
	sum       string
	writtenAt time.Time
	lenient   bool // the release accepted settings that later ones reject

	leaseSeconds, retries uint32 // the release's default queue settings
	backlog               int    // the number of messages that stockBacklog sent; most of their payloads are in files on disk
}

// start runs a node on dir. The node's clock is set back to the time at which the data was written, so
// that nothing has expired.
func (d releasedData) start(t *testing.T, dir, store string) *testCluster {
	ago := time.Since(d.writtenAt)
	return newCluster(t, 1, func(_ string, cfg *Config) {
		cfg.DataDir, cfg.LogStore = dir, store
		cfg.Clock = func() time.Time { return time.Now().Add(-ago) }
	})
}

// checkBacklog checks that queue "q" still holds all the waiting messages in the release's test data, each
// with its payload and its deduplication key.
func (d releasedData) checkBacklog(t *testing.T, c *testCluster) {
	t.Helper()
	if d.backlog == 0 {
		return
	}
	if s := stats(t, c.leader(), "q"); int(s.Visible) != d.backlog || int(s.DedupKeys) != d.backlog {
		t.Fatalf("the backlog has %+v", s)
	}
	drain(t, c, 0, d.backlog)
}

// unpacked returns a temporary copy of a release's data.
func unpacked(t *testing.T, release, sum string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", release+".zip"))
	if err != nil {
		t.Fatal(err)
	}
	if got := sha256.Sum256(data); hex.EncodeToString(got[:]) != sum {
		t.Fatalf("%s.zip is not what the release wrote", release)
	}
	files, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	dir := filepath.Join(t.TempDir(), "release")
	if err == nil {
		err = os.CopyFS(dir, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// The test replays the logs of each release, and then runs a node on them.
func TestReleasedDirectories(t *testing.T) {
	for release, data := range releases {
		for _, store := range []string{storage.WAL, storage.Bolt} {
			t.Run(release+" "+store, func(t *testing.T) {
				t.Parallel()
				from := unpacked(t, release, data.sum)
				dir := filepath.Join(from, store)
				digests, err := os.ReadFile(dir + ".digests")
				if err != nil {
					t.Fatal(err)
				}
				i := inspect(t, dir)
				want := strings.Split(strings.TrimSpace(string(digests)), "\n")
				for e := range i.Replay(1, math.MaxUint64) {
					got := fmt.Sprintf("%d %016x", e.Index, e.Hash)
					if len(want) == 0 || got != want[0] {
						t.Fatalf("the log has another meaning now: %s, want %v", got, want)
					}
					want = want[1:]
				}
				if len(want) > 0 || len(i.Damages()) > 0 {
					t.Errorf("entries are missing: %v, damages: %v", want, i.Damages())
				}
				i.Close()

				c := data.start(t, dir, store)
				await.Until(t, "the cluster adopts today's version", func() bool { return c.nodes["a"].Rules() == fsm.LastVersion })
				data.checkBacklog(t, c)
				defaults := fsm.DefaultSettings()
				defaults.LeaseTimeoutSeconds, defaults.MaxRetries = data.leaseSeconds, data.retries
				made := mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "new"})
				if s := made.Queue.Settings; s != defaults {
					t.Errorf("its defaults are %+v now", s)
				}
				if storage.MadeLenient(dir) != data.lenient {
					t.Error("the node validates its settings differently than the release did")
				}
			})
		}
	}
}

// The test restores the backup of each release.
func TestReleasedBackups(t *testing.T) {
	for release, data := range releases {
		file, err := os.Open(filepath.Join(unpacked(t, release, data.sum), "cluster.backup"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		m, err := snapshot.Read(file)
		if err != nil {
			t.Fatalf("%s: %v", release, err)
		}
		to := storage.Restoration{NodeID: "a", DataDir: filepath.Join(t.TempDir(), "a"), LogStore: storage.WAL}
		if _, _, err := to.Restore(m); err != nil {
			t.Fatalf("%s: %v", release, err)
		}
		c := data.start(t, to.DataDir, to.LogStore)
		data.checkBacklog(t, c)
		if storage.MadeLenient(to.DataDir) {
			t.Error("a new node takes what it should refuse")
		}
		if s := stats(t, c.nodes["a"], "first"); s.Total == 0 || s.Failed == 0 || s.DedupKeys == 0 {
			t.Errorf("%s: the queue has %+v", release, s)
		}
	}
}
