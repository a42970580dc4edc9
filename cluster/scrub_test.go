package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// A running node replaces its damaged files, so that it can later restart or be recovered.
func TestARunningNodeReplacesItsDamagedFiles(t *testing.T) {
	t.Parallel()
	const segmentBytes, segments, snapshots = 16 << 10, "log/*.wal", storage.SnapshotsDir + "/*/state.bin"
	inSealed := "in a sealed segment" + filler.Text(segmentBytes)
	flip := func(at func(data []byte, text int) int) func(string, []byte, int) error {
		return func(path string, data []byte, text int) error {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte{^data[at(data, text)]}, int64(at(data, text)))
			return errors.Join(err, f.Close())
		}
	}
	flipText := flip(func(_ []byte, text int) int { return text })
	flipByte := func(at int) func(string, []byte, int) error { return flip(func([]byte, int) int { return at }) }
	remove := func(up string) func(string, []byte, int) error {
		return func(path string, _ []byte, _ int) error { return os.RemoveAll(filepath.Join(path, up)) }
	}
	for name, damage := range map[string]struct {
		store, files, text string // The test damages the file that contains text.
		do                 func(path string, data []byte, text int) error
	}{
		"a bit in the snapshot":          {storage.WAL, snapshots, "in the snapshot", flipText},
		"the snapshots are deleted":      {storage.WAL, snapshots, "in the snapshot", remove("../..")},
		"a bit in a Bolt log":            {storage.Bolt, storage.BoltFile, "in the last segment", flipText},
		"a bit in a sealed segment":      {storage.WAL, segments, inSealed, flipText},
		"the header of a sealed segment": {storage.WAL, segments, inSealed, flipByte(0)},
		"a sealed segment is deleted":    {storage.WAL, segments, inSealed, remove(".")},
		"a bit in the last segment":      {storage.WAL, segments, "in the last segment", flipText},
		"the header of the last segment": {storage.WAL, segments, "in the last segment", flipByte(0)},
		"a frame of the last segment":    {storage.WAL, segments, "in the last segment", flipByte(32 + 5)},
		"the last segment is deleted":    {storage.WAL, segments, "in the last segment", remove(".")},
		"the log is deleted":             {storage.WAL, segments, "in the last segment", remove("..")},
	} {
		for then, later := range map[string][]string{"idle": nil, "busy": {"after the new snapshot"}} {
			runVirtual(t, name+"/"+then, func(t *testing.T) {
				byItself := name == "the log is deleted" // This case waits for the background scrubber. The other cases call Scrub directly.
				c := newCluster(t, 1, func(_ string, cfg *Config) {
					cfg.LogStore, cfg.tuning.Segment, cfg.ScrubRate = damage.store, segmentBytes, -1
					if byItself {
						cfg.ScrubRate, cfg.tuning.pingInterval = 1<<40, 10*time.Millisecond
					}
				})
				n := c.leader()
				makeQueue(t, n, "q")
				var sent []string
				send := func(payloads ...string) {
					for _, payload := range payloads {
						mustDo(t, n, keyed("q", payload[:12], payload))
						sent = append(sent, payload)
					}
				}
				send("in the snapshot")
				saveAndCut(t, n)
				send(inSealed, "in the last segment")
				before, dir := n.store.Log.Snapshot(), n.cfg.DataDir
				paths, _ := filepath.Glob(filepath.Join(dir, damage.files))
				for _, path := range paths {
					data, _ := os.ReadFile(path)
					if at := bytes.LastIndex(data, []byte(damage.text)); at >= 0 {
						if err := damage.do(path, data, at); err != nil {
							t.Fatal(err)
						}
					}
				}
				if !byItself {
					n.store.Scrub(n.replica.AppliedIndex(), func(int64) bool { return true })
				}
				await.Until(t, "the node has taken a new snapshot", func() bool { return n.store.Log.Snapshot() != before })
				send(later...)
				await.Until(t, "a snapshot covers the damaged files", func() bool { return !n.store.Log.NeedsSnapshot(n.replica.AppliedIndex()) })
				c.stop("a")
				if damage.store == storage.WAL {
					remains, err := storage.Examine(dir)
					if err != nil || remains.Messages != len(sent) {
						t.Fatalf("a recovery finds %+v: %v", remains, err)
					}
					remains.Close()
				}
				c.start("a")
				for _, want := range sent {
					if got := receiveNext(t, c.leader()); got.Payload != want {
						t.Errorf("received %.30q, want %.30q", got.Payload, want)
					}
				}
			})
		}
	}
}
