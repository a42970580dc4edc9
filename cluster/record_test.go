package cluster

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

var recordAs = flag.String("record", "", "record the checked-out code as the release with this `tag`")

// TestRecordRelease writes the data that is kept of a release: a single node's data directory for each log
// store, the state's digest after each log entry, and a backup. With -record, it saves the data and adds
// the release to the list.
func TestRecordRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeReleaseData(t, dir, storage.WAL)
	if *recordAs == "" {
		return
	}
	writeReleaseData(t, dir, storage.Bolt)
	commit, err := exec.Command("git", "rev-parse", *recordAs+"^{commit}").Output()
	changed, diffErr := exec.Command("git", "diff", "--name-only", *recordAs, "--", ":/*.go", ":/go.mod", ":/fsm/testdata/log.golden", ":/!*_test.go").CombinedOutput()
	if err != nil || diffErr != nil || len(changed) > 0 {
		t.Fatalf("the checked-out code is not %s:\n%s", *recordAs, changed)
	}
	const list = "../test/support/releases/releases.txt"
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	lines, err := os.ReadFile(list)
	if err := errors.Join(err, archive.AddFS(os.DirFS(dir)), archive.Close()); err != nil {
		t.Fatal(err)
	}
	if commit = bytes.TrimSpace(commit); bytes.Contains(lines, commit) {
		t.Fatalf("%s is already recorded", *recordAs)
	}
	lines = fmt.Appendf(lines, "%s %s %d %d %x\n", *recordAs, commit, fsm.LastVersion, snapshot.Version, sha256.Sum256(data.Bytes()))
	if err := errors.Join(os.WriteFile("testdata/"+*recordAs+".zip", data.Bytes(), 0o644), os.WriteFile(list, lines, 0o644)); err != nil {
		t.Fatal(err)
	}
}

func writeReleaseData(t *testing.T, to, store string) {
	dir := filepath.Join(to, store)
	c := newCluster(t, 1, func(name string, cfg *Config) {
		inMemory(1<<20)(name, cfg)
		cfg.DataDir, cfg.LogStore = dir, store
	})
	n := c.leader()
	proposeGoldenCommands(t, n)

	makeQueue(t, n, "first")
	mustDo(t, n, keyed("first", "failed", "p"))
	leased := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "first"})
	mustDo(t, n, fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: leased.ID.Queue, Message: leased.ID.Message, Moves: leased.Moves}})
	mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "fair", Patch: fsm.Patch{Set: fsm.FieldTenantConcurrency, To: fsm.Settings{TenantConcurrency: 1}}})
	mustDo(t, n, fsm.Command{Op: fsm.OpCreateTopic, Topic: "news", TopicPatch: &fsm.TopicPatch{DedupWindowSeconds: new(uint32(3600))}})
	mustDo(t, n, fsm.Command{Op: fsm.OpSubscribe, Topic: "news", Queue: "fair", Subscription: &fsm.Subscription{}})
	publishNews(t, n, "acme", "1")
	publishNews(t, n, "acme", "2")
	stockBacklogWith(t, c, releasedBacklog, releasedData{version: fsm.LastVersion}.payloadOf)
	if err := n.snapshots.Take(0, snapshotter.MaxTrailing); err != nil { // A replay needs the whole log.
		t.Fatal(err)
	}
	publishNews(t, n, "globex", "3") // This message is only in the log.
	backup, _ := backedUp(t, n, nil)
	c.stop("a")
	digests := strings.Join(replayDigests(t, dir), "\n") + "\n"
	if err := errors.Join(os.WriteFile(dir+".digests", []byte(digests), 0o600), os.WriteFile(filepath.Join(to, "cluster.backup"), backup, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// proposeGoldenCommands puts every form of every command into the log, except for those that would change
// the cluster's identity, version or time. Some of them fail, which a replay must repeat too.
func proposeGoldenCommands(t *testing.T, n *Node) {
	golden, err := os.ReadFile("../fsm/testdata/log.golden")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(golden)) {
		name, text, ok := strings.Cut(strings.TrimSpace(line), ": ")
		if !ok || strings.HasPrefix(name, "batch of") || name == "empty batch" {
			continue
		}
		encoded, hexErr := hex.DecodeString(text)
		var b fsm.Batch
		err := b.DecodeCommands(encoded, "")
		if err == nil && !slices.Contains([]fsm.Op{fsm.OpInit, fsm.OpAdoptRules, fsm.OpResume}, b.Commands[0].Op) {
			_, err = n.do(within(t), b.Commands[0].Expanded(), nil)
		}
		if err := errors.Join(hexErr, err); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
}
