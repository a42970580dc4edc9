package storage

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft-wal/types"
)

// TestASegmentHoldsOnlyWhatWasWritten appends entries of all sizes and reopens the segment now and then.
// It also writes past the preallocated size, as the last entry of a segment does.
func TestASegmentHoldsOnlyWhatWasWritten(t *testing.T) {
	const size = 2*dropStepBytes + 1000
	dir, files, source := t.TempDir(), segmentFS{walFiles()}, rand.NewChaCha8([32]byte{1})
	f, err := files.Create(dir, "segment", size)
	var written []byte
	for random := rand.New(source); err == nil && len(written) < size; {
		entry := make([]byte, 1+random.IntN(2*smallWriteBytes))
		_, _ = source.Read(entry)
		mustAppend(t, f, entry, len(written))
		if written = append(written, entry...); random.IntN(20) == 0 {
			f.Close()
			f, err = files.OpenWriter(dir, "segment")
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, err := os.ReadFile(filepath.Join(dir, "segment")); err != nil || !bytes.Equal(got, written) {
		t.Errorf("the file has %d bytes, which are not the %d that were written: %v", len(got), len(written), err)
	}
}

func TestOnlySmallWritesAreFollowedByZeros(t *testing.T) {
	const size = 2 * zeroAheadBytes
	path := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(path, bytes.Repeat([]byte{1}, size), 0o600); err != nil { // The file starts with ones, so that the test can see which bytes are overwritten.
		t.Fatal(err)
	}
	f, err := segmentFS{walFiles()}.OpenWriter(filepath.Split(path))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	end := 0
	for _, step := range []struct{ entry, zeros int }{
		{smallWriteBytes, 0}, {10, zeroAheadBytes}, {10, zeroAheadBytes - 10}, {zeroAheadBytes, 0},
		{10, size - zeroAheadBytes - smallWriteBytes - 30},
	} {
		mustAppend(t, f, bytes.Repeat([]byte{2}, step.entry), end)
		end += step.entry
		got, err := os.ReadFile(path)
		if zeros := bytes.Count(got, []byte{0}); err != nil || zeros != step.zeros || len(got) != size {
			t.Errorf("after byte %d, the file has %d bytes and %d zeros, want %d zeros: %v", end, len(got), zeros, step.zeros, err)
		}
	}
}

// zeroCounter is a file that only counts the zeros that are written to it.
type zeroCounter struct {
	osFile
	zeros int
}

func (f *zeroCounter) WriteAt(b []byte, _ int64) (int, error) {
	f.zeros += bytes.Count(b, []byte{0})
	return len(b), nil
}

func TestSmallWritesGetZerosOnlyAfterAnImport(t *testing.T) {
	ones := bytes.Repeat([]byte{1}, 1<<20)
	for seed := range uint64(20) {
		dice, file := rand.New(rand.NewPCG(seed, 0)), new(zeroCounter)
		f := &segmentFile{osFile: file, size: 1 << 40}
		write := func(count, least, most int) {
			for range count {
				if _, err := f.WriteAt(ones[:least+dice.IntN(most-least)], f.end); err != nil {
					t.Fatal(err)
				}
			}
		}
		write(recentWrites, zeroAheadBytes, len(ones))
		for range 50 {
			write(1, zeroAheadBytes, len(ones))
			write(dice.IntN(4), 1, 1000)
		}
		duringImport := file.zeros
		if write(4*recentWrites, 1, 1000); duringImport != 0 || file.zeros != zeroAheadBytes {
			t.Errorf("seed %d: %d zeros were written during the import, and %d in all", seed, duringImport, file.zeros)
		}
	}
}

func mustAppend(t *testing.T, f types.WritableFile, entry []byte, at int) {
	t.Helper()
	if _, err := f.WriteAt(entry, int64(at)); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// nearlyFullFile stores only the beginning of a large write, unless the write consists of zeros.
type nearlyFullFile struct {
	*os.File
	room int
}

func (f *nearlyFullFile) WriteAt(b []byte, off int64) (int, error) {
	if b[0] == 0 || len(b) <= f.room {
		return f.File.WriteAt(b, off)
	}
	n, _ := f.File.WriteAt(b[:f.room], off)
	return n, diskFull
}

// A partial write must be erased. Otherwise, if a shorter write followed, the next start would read the
// leftover bytes as entries.
func TestAPartialWriteIsErased(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "segment"))
	f, err := newSegmentFile(&nearlyFullFile{file, 2*smallWriteBytes + 1}, err)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mustAppend(t, f, []byte("first"), 0)
	if _, err := f.WriteAt(bytes.Repeat([]byte{1}, 3*smallWriteBytes), 5); !IsNoSpace(err) {
		t.Fatalf("the write returns %v", err)
	}
	mustAppend(t, f, []byte("short"), 5)
	got, err := os.ReadFile(file.Name())
	if got = bytes.TrimRight(got, "\x00"); err != nil || string(got) != "firstshort" {
		t.Errorf("the file has %d bytes that begin with %.20q: %v", len(got), got, err)
	}
}
