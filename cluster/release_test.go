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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/releases"
)

// releasedBacklog is the number of messages in the queue "q" of every release but the first. Most of their
// payloads are in files.
const releasedBacklog = 3000

// releasedData is a temporary copy of what a release wrote; see [TestRecordRelease].
type releasedData struct {
	dir       string
	version   fsm.Version
	writtenAt time.Time
	backup    *fsm.Machine
}

func unpacked(t *testing.T, r releases.Release) releasedData {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", r.Name+".zip"))
	if err != nil {
		t.Fatal(err)
	}
	if got := sha256.Sum256(data); hex.EncodeToString(got[:]) != r.DataSum {
		t.Fatalf("%s.zip is not what the release wrote", r.Name)
	}
	files, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	dir := filepath.Join(t.TempDir(), "release")
	if err == nil {
		err = os.CopyFS(dir, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(filepath.Join(dir, "cluster.backup"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	backup, err := snapshot.Read(file)
	if err != nil {
		t.Fatalf("the backup: %v", err)
	}
	return releasedData{dir, fsm.Version(r.LogVersion), time.UnixMilli(backup.NowMs()), backup}
}

// payloadOf returns a payload of the backlog. A release that compresses payloads stores every second one
// compressed. The payloads resemble each other, which keeps the archive small.
func (d releasedData) payloadOf(i int) string {
	head := fmt.Sprintf("payload %06d ", i)
	switch {
	case d.version < 29:
		return strings.Repeat(head, 64)
	case i%2 == 1:
		return filler.Compressible(head + filler.Text(1200))
	}
	return head + filler.Text(945)
}

// open runs a node on dir, and checks that it has the release's messages. The node's clock is set back to
// the time at which the data was written, so that nothing has expired.
func (d releasedData) open(t *testing.T, dir, store string) *Node {
	ago := time.Since(d.writtenAt)
	c := newCluster(t, 1, func(_ string, cfg *Config) {
		cfg.DataDir, cfg.LogStore = dir, store
		cfg.Clock = func() time.Time { return time.Now().Add(-ago) }
	})
	n := c.leader()
	await.Until(t, "the cluster adopts today's version", func() bool { return n.Rules() == fsm.LastVersion })
	if d.version > fsm.BaseVersion {
		var retention uint32
		if d.version < fsm.NoRetention {
			retention = 345_600
		}
		if s := n.replica.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}).Queues[0].Settings; s.RetentionSeconds != retention {
			t.Errorf("the backlog's queue has another retention: %+v", s)
		}
		if s := stats(t, n, "q"); s.Visible != releasedBacklog || s.DedupKeys != releasedBacklog {
			t.Fatalf("the backlog has %+v", s)
		}
		drainExpecting(t, c, 0, releasedBacklog, d.payloadOf)
	}
	if d.version >= fsm.Topics {
		checkNews(t, n)
	}
	return n
}

// publishNews publishes a tenant's message to the topic "news". The key is also the payload.
func publishNews(t *testing.T, n *Node, tenant, key string) {
	t.Helper()
	envelope, err := fsm.Envelope{}.WithTenant(tenant)
	if err != nil {
		t.Fatal(err)
	}
	c := keyed("", key, key)
	c.Topic, c.Envelope = "news", envelope
	mustDo(t, n, c)
}

// checkNews checks that the topic has kept its keys and its subscription, and the subscribed queue its
// tenants and their limit of one lease each.
func checkNews(t *testing.T, n *Node) {
	t.Helper()
	publishNews(t, n, "duplicate", "1")
	publishNews(t, n, "new", "4")
	var got []string
	for _, d := range mustDo(t, n, fsm.Command{Op: fsm.OpReceiveMany, Queue: "fair", Count: 10, MaxBytes: 1 << 20}).Deliveries {
		got = append(got, d.Envelope.Tenant()+" "+d.Payload)
	}
	if want := []string{"acme 1", "globex 3", "new 4"}; !slices.Equal(got, want) {
		t.Errorf("the subscriber received %q, want %q", got, want)
	}
}

// replayDigests returns the index of each log entry in a data directory, with the state's digest after it.
func replayDigests(t *testing.T, dir string) (digests []string) {
	t.Helper()
	i := inspect(t, dir)
	defer i.Close()
	for e := range i.Replay(1, math.MaxUint64) {
		digests = append(digests, fmt.Sprintf("%d %016x", e.Index, e.Hash))
	}
	if first, _ := i.Bounds(); first != 1 || len(i.Damages()) > 0 {
		t.Fatalf("the log starts at entry %d, and has the damages %v", first, i.Damages())
	}
	return digests
}

// The test replays the logs of each release, and then runs a node on them.
func TestReleasedDirectories(t *testing.T) {
	t.Parallel()
	releases.Each(t, func(t *testing.T, r releases.Release) {
		data := unpacked(t, r)
		for _, store := range []string{storage.WAL, storage.Bolt} {
			runVirtual(t, store, func(t *testing.T) {
				dir := filepath.Join(data.dir, store)
				digests, err := os.ReadFile(dir + ".digests")
				if err != nil {
					t.Fatal(err)
				}
				got, want := replayDigests(t, dir), strings.Split(strings.TrimSpace(string(digests)), "\n")
				if !slices.Equal(got, want) {
					t.Fatalf("the log has another meaning now:\ngot  %q\nwant %q", got, want)
				}

				n := data.open(t, dir, store)
				defaults := fsm.Settings{LeaseTimeoutSeconds: 30, MaxRetries: 5}
				if data.version >= fsm.LaterDefaults {
					defaults.LeaseTimeoutSeconds, defaults.MaxRetries = 300, 10
				}
				if s := mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "new"}).Queue.Settings; s != defaults {
					t.Errorf("its defaults are %+v now", s)
				}
			})
		}
	})
}

// The test restores the backup of each release.
func TestReleasedBackups(t *testing.T) {
	t.Parallel()
	releases.Each(t, func(t *testing.T, r releases.Release) {
		data := unpacked(t, r)
		to := storage.Restoration{NodeID: "a", DataDir: filepath.Join(t.TempDir(), "a"), LogStore: storage.WAL}
		if _, _, err := to.Restore(data.backup); err != nil {
			t.Fatal(err)
		}
		inBubble(t, func(t *testing.T) {
			n := data.open(t, to.DataDir, to.LogStore)
			if s := stats(t, n, "first"); s.Total == 0 || s.Failed == 0 || s.DedupKeys == 0 {
				t.Errorf("the queue has %+v", s)
			}
		})
	})
}
