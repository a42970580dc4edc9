package storage

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft-wal/types"
)

func TestRewrittenVotesAreThoseThatWereCast(t *testing.T) {
	t.Parallel()
	d, random := newTestDirectory(t, WAL, 1), rand.New(rand.NewPCG(1, 2))
	path := filepath.Join(d.cfg.Dir, votesFile)
	for term := uint64(1); term < 12; term++ {
		older, err := os.ReadFile(path)
		d.must(err)
		if d.must(d.Stable.SetUint64([]byte(CurrentTerm), term)); random.IntN(2) == 0 {
			d.must(d.Stable.SetUint64([]byte(lastVoteTerm), term))
			d.must(d.Stable.Set([]byte(lastVoteCand), []byte{byte(term)}))
		}
		cast := d.Stable.Latest()
		if d.must(os.Remove(path)); random.IntN(2) == 0 {
			d.must(os.WriteFile(path, older, 0o600))
		}
		d.must(d.CheckFiles(1))
		if d.Repairs() != 1 {
			t.Fatalf("%d repairs are counted", d.Repairs())
		}
		d.Close()
		if d.must(d.open()); !bytes.Equal(d.Stable.Latest(), cast) {
			t.Fatalf("the vote is %x, want %x", d.Stable.Latest(), cast)
		}
	}
}

func TestADeletedLockIsTakenAgain(t *testing.T) {
	t.Parallel()
	d := newTestDirectory(t, WAL, 1)
	d.must(os.Remove(filepath.Join(d.cfg.Dir, lockFile)))
	if d.must(d.CheckFiles(1)); !inUse(d.cfg.Dir) {
		t.Error("another process could use the directory")
	}
}

func TestAnotherNodesIdentityIsNotOverwritten(t *testing.T) {
	t.Parallel()
	d, other := newTestDirectory(t, WAL, 1), newTestDirectory(t, WAL, 1)
	d.must(other.ID.Save(d.cfg.Dir))
	if err := d.CheckFiles(1); !errors.Is(err, errTaken) {
		t.Errorf("the check returns %v", err)
	}
	if id, err := readIdentity(d.cfg.Dir); err != nil || id.InstanceID != other.ID.InstanceID {
		t.Errorf("the identity is %+v: %v", id, err)
	}
}

func TestALackOfDescriptorsIsNotDamage(t *testing.T) {
	t.Parallel()
	d := newTestDirectory(t, WAL, 3)
	d.takeSnapshot(1)
	lack := &os.PathError{Op: "open", Err: syscall.EMFILE}
	d.Snapshots.unreadable(d.Log.Snapshot().ID, asDamage("meta.json", "it cannot be read", lack))
	d.checkSegments(3, func(string, uint64) error { return lack })
	d.must(d.maintain(neededFile{d.votes.path, func() error { return lack }, d.votes.rewrite}))
	if len(d.Damaged()) > 0 || d.Repairs() > 0 {
		t.Errorf("%q count as damaged, after %d repairs", d.Damaged(), d.Repairs())
	}
}

func TestAReplacedSnapshotIsNotDamage(t *testing.T) {
	t.Parallel()
	d := newTestDirectory(t, WAL, 3)
	d.takeSnapshot(1)
	old := d.Log.Snapshot()
	d.takeSnapshot(2)
	d.Snapshots.checkFiles(old)
	if d.Snapshots.scrub(old, func(int64) bool { return true }); len(d.Damaged()) > 0 {
		t.Errorf("%q count as damaged", d.Damaged())
	}
}

// The scrub of a Bolt log takes several steps, between which the log changes.
func TestTheScrubReachesEveryPageOfABoltLog(t *testing.T) {
	t.Parallel()
	const entries = 250
	d, last := newTestDirectory(t, Bolt, 0), uint64(entries)
	d.must(d.Log.StoreLogs(walEntries(1, entries)))
	write := func(int64) bool { last++; return d.Log.StoreLog(walEntry(last)) == nil }
	if !d.Log.bolt.scrub(entries, write) || last < entries+2 {
		t.Fatalf("the scrub ends after %d steps with %v", last-entries, d.Log.bolt.check())
	}
	data, err := os.ReadFile(d.Log.Path)
	d.must(err)
	f, err := os.OpenFile(d.Log.Path, os.O_WRONLY, 0)
	d.must(err)
	defer f.Close()
	for entry := uint64(5); entry < entries; entry += 47 {
		page := bytes.Index(data, walEntry(entry).Data) / os.Getpagesize() * os.Getpagesize()
		for _, first := range []byte{^data[page], data[page]} {
			_, err := f.WriteAt([]byte{first}, int64(page))
			d.must(err)
			if intact := d.Log.bolt.scrub(entries, func(int64) bool { return true }); intact != (first == data[page]) {
				t.Errorf("the page of entry %d counts as intact: %t", entry, intact)
			}
		}
	}
}

// failingReads is a file system whose files cannot be read from an offset on.
type failingReads struct {
	types.VFS
	from int64
}

type failingFile struct {
	types.ReadableFile
	from int64
}

func (f failingReads) OpenReader(dir, name string) (types.ReadableFile, error) {
	file, err := f.VFS.OpenReader(dir, name)
	return failingFile{file, f.from}, err
}

func (f failingFile) ReadAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) > f.from {
		return 0, syscall.EIO
	}
	return f.ReadableFile.ReadAt(b, offset)
}

func TestAnUnreadableBlockEndsTheLogOnlyAtItsMark(t *testing.T) {
	t.Parallel()
	const readable, written = 3, 5
	for marked := uint64(1); marked <= written; marked++ {
		d := newTestDirectory(t, WAL, written)
		d.must(d.Log.mark.set(marked))
		d.Close()
		files, want := d.cfg.Files, uint64(readable)
		d.cfg.Files = failingReads{files, readable*entryBytes + entryBytes/2}
		if err := d.open(); (err == nil) != (marked == readable) {
			t.Fatalf("with the mark at %d, the start returns %v", marked, err)
		} else if err != nil { // The error was temporary.
			d.cfg.Files, want = files, written
			d.must(d.open())
		}
		if d.Held != want {
			t.Errorf("with the mark at %d, the log ends with entry %d", marked, d.Held)
		}
	}
}
