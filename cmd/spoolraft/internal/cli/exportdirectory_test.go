package cli

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft-wal/metadb"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/offline"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// recordedData unpacks the backup and the data directories of a release.
func recordedData(t *testing.T, r releases.Release) string {
	t.Helper()
	archive, err := zip.OpenReader("../../../../cluster/testdata/" + r.Name + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := errors.Join(os.CopyFS(dir, archive), archive.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// modifications lists each file under dir with its size and the time of its last change.
func modifications(t *testing.T, dir string) (all []string) {
	t.Helper()
	if err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			all = append(all, fmt.Sprint(path, info.Size(), info.ModTime()))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// flipBitAt damages the first file that matches the pattern, where it first has the text.
func flipBitAt(t *testing.T, pattern, text string) {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	data, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	data[strings.Index(string(data), text)] ^= 1
	saveAs(t, paths[0], string(data))
}

func TestReleasedDataExportsAndImports(t *testing.T) {
	testtier.Need(t, testtier.All, "imports thousands of messages")
	t.Parallel()
	releases.Each(t, func(t *testing.T, r releases.Release) {
		dir, s := recordedData(t, r), newShell(t)
		before := modifications(t, dir)
		for n, name := range []string{"cluster.backup", "wal", "bolt"} {
			source, copies := filepath.Join(dir, name), fmt.Sprint("copies", n)
			var l offline.Listing
			if err := json.Unmarshal([]byte(exportFrom(t, exit.Done, "", source, "--json")), &l); err != nil {
				t.Fatal(err)
			}
			s.ok("queue create " + copies)
			var total uint64
			for _, q := range l.Queues {
				if total += q.Total; q.Total > 0 {
					s.exits(exit.Done, "", exportFrom(t, exit.Done, "", source, q.Name, "--spool", q.Spool), "send --batch", copies)
				}
			}
			if got := uint64(s.counts(copies).Total); got != total || total == 0 {
				t.Errorf("%s: imported %d of %d messages", name, got, total)
			}
		}
		if after := modifications(t, dir); !slices.Equal(before, after) {
			t.Errorf("the sources changed from %q to %q", before, after)
		}
	})
}

func TestExportStopsBeforeADamagedEntry(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	for _, c := range []fsm.Command{{Op: fsm.OpCreateQueue}, {Op: fsm.OpSend, Payload: "lamp"}, {Op: fsm.OpSend, Payload: "chair"}, {Op: fsm.OpSend, Payload: "table"}} {
		c.Spool, c.Queue = fsm.DefaultSpool, "q"
		if _, err := n.Do(t.Context(), &c); err != nil {
			t.Fatal(err)
		}
	}
	exportFrom(t, exit.Failed, "stop the node first", dir, "q")
	if err := errors.Join(n.Shutdown(t.Context()), os.RemoveAll(dir+"/snapshots")); err != nil {
		t.Fatal(err)
	}
	exportFrom(t, exit.Done, "exported 3 of 3", dir, "q")
	flipBitAt(t, dir+"/log/*.wal", "chair")
	got := statesAndPayloads(t, exportFrom(t, exit.Unknown, "is missing, and the others may have been processed", dir, "q"))
	if !slices.Equal(got, []string{"visible lamp"}) {
		t.Errorf("exported %q", got)
	}
	exportFrom(t, exit.Unknown, "the log goes on to entry", dir)
	exportFrom(t, exit.Unknown, "has no queue", dir, "later")

	emptyList := new(metadb.BoltMetaDB)
	removed := os.Remove(filepath.Join(dir, "log", metadb.FileName))
	_, created := emptyList.Load(dir + "/log")
	if err := errors.Join(removed, created, emptyList.Close()); err != nil {
		t.Fatal(err)
	}
	exportFrom(t, exit.Unknown, "exported 1 of 1", dir, "q")
}

func TestExportSalvagesAroundDamagedFiles(t *testing.T) {
	t.Parallel()
	const state, meta, log = "snapshots/*/state.bin", "snapshots/*/meta.json", "log/*.wal"
	release := slices.IndexFunc(releases.All(), func(r releases.Release) bool { return r.Name == "a6e5315b" })
	intact := filepath.Join(recordedData(t, releases.All()[release]), "wal") // Its log begins with entry 1.
	whole := exportFrom(t, exit.Done, "", intact, "q")
	for _, c := range []struct {
		damaged        []string
		code, messages int
		stderr         string
	}{
		{[]string{"node.json"}, exit.Unknown, 3000, "no later entry"},
		{[]string{state}, exit.Unknown, 3000, "state.bin"},
		{[]string{meta, log}, exit.Unknown, 3000, "meta.json"},
		{[]string{"backlog/D*"}, exit.Unknown, 2999, "of queue q in spool default"},
		{[]string{state, log}, exit.Failed, 0, "no readable state"},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(intact)); err != nil {
			t.Fatal(err)
		}
		for _, pattern := range c.damaged {
			flipBitAt(t, filepath.Join(dir, pattern), "")
		}
		got := exportFrom(t, c.code, c.stderr, dir, "q")
		if n := strings.Count(got, "\n"); n != c.messages || n == 3000 && got != whole {
			t.Errorf("with damage in %v, the export has %d messages, want %d unchanged ones", c.damaged, n, c.messages)
		}
	}
}
