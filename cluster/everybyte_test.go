package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

// ramDir returns a temporary directory in memory, where fsync is free, if the machine has one.
func ramDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "spoolraft-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// holdings returns a text dump of everything that a node reads from its data directory, so that tests can
// compare two directories.
func holdings(t *testing.T, s *testStorage) string {
	t.Helper()
	var b strings.Builder
	id := *s.ID
	id.Started, id.Starts = 0, nil
	text, err := json.Marshal(id)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(&b, "%s\n%x\n", text, s.Stable.Latest())
	last, _ := s.Log.LastIndex()
	for i := s.Newest.Index + 1; i <= last; i++ { // Earlier entries only serve lagging followers, and may be missing.
		var l raft.Log
		if err := s.Log.Read(i, &l); err != nil {
			fmt.Fprintln(&b, err)
		}
		fmt.Fprintf(&b, "%d %d %s %x\n", l.Index, l.Term, l.Type, l.Data)
	}
	meta, r, err := s.Snapshots.Open(s.Newest.ID)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	state, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(&b, "%+v %x\n", *meta, state)
	return b.String()
}

// difference describes the first line in which got and want differ. If there is no such line, it reports
// their line counts.
func difference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return fmt.Sprintf("%.300q, and held %.300q", g[i], w[i])
		}
	}
	return fmt.Sprintf("%d lines, and held %d", len(g), len(w))
}

// positions returns the offsets to corrupt: all of a small file, and a sample of a large one
// that favors nonzero bytes.
func positions(data []byte, choice *rand.Rand) (at []int) {
	const small, sample = 2 << 10, 100
	if len(data) <= small {
		for i := range data {
			at = append(at, i)
		}
		return at
	}
	for i, b := range data {
		if b != 0 {
			at = append(at, i)
		}
	}
	choice.Shuffle(len(at), func(i, j int) { at[i], at[j] = at[j], at[i] })
	at = at[:min(len(at), sample)]
	for range sample / 4 {
		at = append(at, choice.IntN(len(data)))
	}
	return at
}

// The test changes single bytes in every file of a data directory. The storage must either
// refuse to open and name the file, or return the same contents as before.
func TestEveryCorruptedByteIsDetectedOrHarmless(t *testing.T) {
	long(t)
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	choice := rand.New(rand.NewPCG(seed, 0))
	for store, whole := range dataDirs(t, 4<<10) {
		dir := filepath.Join(ramDir(t), "a")
		fresh := func() {
			t.Helper()
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			if err := os.CopyFS(dir, os.DirFS(whole)); err != nil {
				t.Fatal(err)
			}
		}
		fresh()
		s := openTestStorage(t, alone(dir, store))
		want := holdings(t, s)
		s.end()
		tried, refused := 0, 0
		err := fs.WalkDir(os.DirFS(whole), ".", func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || store == storage.Bolt && name != storage.BoltFile {
				return err
			}
			data, err := os.ReadFile(filepath.Join(whole, name))
			if err != nil {
				return err
			}
			for _, at := range positions(data, choice) {
				fresh()
				changed := bytes.Clone(data)
				changed[at] ^= byte(1 + choice.IntN(255))
				if err := os.WriteFile(filepath.Join(dir, name), changed, 0o600); err != nil {
					return err
				}
				tried++
				s, err := tryStorage(alone(dir, store))
				if err != nil {
					refused++
					if !strings.Contains(err.Error(), filepath.Join(dir, name)) {
						t.Errorf("byte %d of %s, %d now %d: the error does not name the file: %v", at, name, data[at], changed[at], err)
					}
					continue
				}
				if got := holdings(t, s); got != want {
					t.Errorf("byte %d of %s, %d now %d: it holds %s", at, name, data[at], changed[at], difference(got, want))
				}
				s.end()
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: %d bytes changed, %d noticed", store, tried, refused)
	}
}
