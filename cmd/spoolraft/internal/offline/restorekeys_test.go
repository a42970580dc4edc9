package offline

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// These are the documents of one key. They have fields that a restore does not read, and must keep.
const (
	noKey        = ""
	wideKey      = `{"name":"shop","scopes":["send","read"],"createdAtMs":1}`
	narrowKey    = `{"name":"shop","scopes":["send"],"spools":["eu"],"queues":["orders"],"expiresAtMs":99999999999999}`
	expiredKey   = `{"name":"shop","scopes":["send"],"expiresAtMs":2}`
	revokedKey   = `{"name":"shop","scopes":[],"topics":["events"]}`
	revokedInUse = `{"name":"shop","scopes":[],"inFile":true}`
)

const dataIndex = 100

func keyID(n int) string { return fmt.Sprintf("%012d%052d", n, 0) }

// stateWithKeys returns a state in which key n has documents[n].
func stateWithKeys(clusterID string, index uint64, documents ...string) *fsm.Machine {
	commands := []fsm.Command{{Op: fsm.OpInit, ClusterID: clusterID}}
	for n, text := range documents {
		if text != noKey {
			commands = append(commands, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: keyID(n), Payload: text})
		}
	}
	m := fsm.New()
	m.Apply(index, fsm.Batch{NowMs: 1, Commands: commands})
	return m
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeData writes a node's directory with these keys, and returns the id of its cluster.
func writeData(t *testing.T, dir string, documents ...string) string {
	t.Helper()
	id, _, err := storage.Restoration{NodeID: "n1", DataDir: dir, LogStore: storage.Bolt}.Restore(stateWithKeys("first", dataIndex, documents...))
	noError(t, err)
	return id
}

// restoreOver runs the command with --force.
func restoreOver(t *testing.T, dir string, backup *fsm.Machine, flags ...string) (output string, err error) {
	t.Helper()
	var in, out bytes.Buffer
	noError(t, snapshot.Write(&in, backup.Image()))
	c := restoreCommand()
	c.SilenceUsage = true
	c.SetIn(&in)
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append([]string{"-", "--force", "--node-id", "n1", "--log-store", "bolt", "--data", dir}, flags...))
	err = c.ExecuteContext(t.Context())
	return out.String(), err
}

func stateIn(t *testing.T, dir string) (*fsm.Machine, uint64) {
	t.Helper()
	data, err := storage.Inspect(dir)
	noError(t, err)
	defer data.Close()
	m, index, err := data.Salvage(forget)
	noError(t, err)
	return m, index
}

func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	noError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path) // A directory has none.
		files[path] = string(content)
		return err
	}))
	return files
}

type dataState string

const (
	intact     dataState = "intact"
	damaged    dataState = "damaged"
	older      dataState = "older"
	foreign    dataState = "another cluster's"
	unreadable dataState = "unreadable"
	empty      dataState = "empty"
)

// prepare writes data in this state into dir, and returns the cluster and the index of the backup to restore over it.
func (s dataState) prepare(t *testing.T, dir, document string) (clusterID string, index uint64) {
	if s == empty {
		return "lost", dataIndex
	}
	clusterID = writeData(t, dir, document)
	_, index = stateIn(t, dir)
	switch s {
	case damaged:
		noError(t, os.WriteFile(filepath.Join(dir, storage.IdentityFile), []byte("{"), 0o600))
	case older:
		index++
	case foreign:
		clusterID = "other"
	case unreadable:
		noError(t, os.RemoveAll(filepath.Join(dir, storage.SnapshotsDir)))
	}
	return clusterID, index
}

func TestARestoreRevivesNoKeyUnasked(t *testing.T) {
	keys := map[string]string{"none": noKey, "wide": wideKey, "narrow": narrowKey, "expired": expiredKey, "revoked": revokedKey}
	for _, state := range []dataState{intact, damaged, older, foreign, unreadable, empty} {
		for _, flag := range []string{"--with-keys=false", "--with-keys", "--without-keys"} {
			for _, inBackup := range []string{"none", "wide", "expired", "revoked"} {
				for inData := range keys {
					t.Run(fmt.Sprintf("backup=%s,data=%s,%s,%s", inBackup, inData, state, flag), func(t *testing.T) {
						t.Parallel()
						checkRestoredKey(t, keys[inBackup], keys[inData], state, flag)
					})
				}
			}
		}
	}
}

func checkRestoredKey(t *testing.T, inBackup, inData string, state dataState, flag string) {
	dir := t.TempDir()
	clusterID, index := state.prepare(t, dir, inData)
	before := filesIn(t, dir)
	output, err := restoreOver(t, dir, stateWithKeys(clusterID, index, inBackup), flag)

	read := inData
	if state == unreadable || state == empty {
		read = noKey
	}
	want := inBackup
	if read == revokedKey || inBackup == wideKey && read != noKey && state != older {
		want = read
	}
	line, valid := map[string]string{wideKey: "shop  send,read of all spools\n", narrowKey: "shop  send of orders in the spools eu\n"}[want]
	vouched := state == intact && read != noKey
	if valid && !vouched && flag == "--with-keys=false" {
		for _, part := range []string{"nothing was restored", "\n  000000000000  " + line, "--with-keys", "--without-keys"} {
			if err == nil || !strings.Contains(output, part) {
				t.Fatalf("got %v, want an error and %q in:\n%s", err, part, output)
			}
		}
		if !maps.Equal(before, filesIn(t, dir)) {
			t.Error("the refusal changed the directory")
		}
		return
	}
	noError(t, err)
	if valid && flag == "--without-keys" {
		want, valid = noKey, false
	}
	m, _ := stateIn(t, dir)
	if got := keysIn(m)[keyID(0)].Document; got != want {
		t.Errorf("the key is %q, want %q", got, want)
	}
	for note, wanted := range map[string]bool{
		"are valid:\n  000000000000  " + line:                            valid,
		"stay revoked, as in the replaced data:\n  000000000000  shop\n": read == revokedKey && inBackup != revokedKey,
		"Repeat any revocation":                                          state == damaged || state == unreadable,
	} {
		if strings.Contains(output, note) != wanted {
			t.Errorf("want %q to be %v in:\n%s", note, wanted, output)
		}
	}
}

func TestOnlyKeysInDoubtAreAskedAbout(t *testing.T) {
	dir := t.TempDir()
	backup := func(id string) *fsm.Machine { return stateWithKeys(id, dataIndex, wideKey, wideKey) }
	id := writeData(t, dir, wideKey)
	if output, err := restoreOver(t, dir, backup(id)); err == nil || strings.Contains(output, "000000000000") || !strings.Contains(output, "000000000001") {
		t.Errorf("without a choice: %v, %s", err, output)
	}
	if _, err := restoreOver(t, dir, backup(id), "--with-keys", "--without-keys"); err == nil {
		t.Error("both flags were accepted")
	}
}

// The second restore finds another cluster's data, which has the revocation from the first.
func TestARevocationSurvivesRepeatedRestores(t *testing.T) {
	dir := t.TempDir()
	id := writeData(t, dir, revokedKey)
	for range 2 {
		_, err := restoreOver(t, dir, stateWithKeys(id, dataIndex, wideKey), "--with-keys")
		noError(t, err)
		if m, _ := stateIn(t, dir); !keysIn(m)[keyID(0)].revoked() {
			t.Fatal("the key is valid again")
		}
	}
}

func TestRevocationsBeyondTheLimitOnKeys(t *testing.T) {
	restore := func(inBackup, revocations []string, choice keyChoice) (keySet, error) {
		backup := stateWithKeys("c", 1, inBackup...)
		data := stateWithKeys("c", 2, append(make([]string, len(inBackup)), revocations...)...)
		_, err := restoreKeys(io.Discard, backup, replacedKeys{keys: keysIn(data), clusterID: "c", index: 2}, choice, time.Now())
		return keysIn(backup), err
	}
	const last = fsm.MaxDocuments
	full := slices.Repeat([]string{wideKey}, last)
	if _, err := restore(full, []string{revokedInUse}, keyChoice{with: true}); err == nil || !strings.Contains(err.Error(), "at most 1000") {
		t.Errorf("no room for the revocation of a key file's key: %v", err)
	}
	if keys, err := restore(full, []string{revokedInUse}, keyChoice{without: true}); err != nil || len(keys) != 1 || !keys[keyID(last)].InFile {
		t.Errorf("without the valid keys: %d keys, %v", len(keys), err)
	}
	keys, err := restore(append([]string{revokedInUse, revokedKey, revokedKey}, full[3:]...), []string{revokedInUse}, keyChoice{with: true})
	noError(t, err)
	for n := range last + 1 {
		if _, kept := keys[keyID(n)]; kept == (n == 1) {
			t.Errorf("key %d is kept: %v, but only the oldest revocation that no key file needs may go", n, kept)
		}
	}
}
