package storage

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"
)

// logReader reads a log without modifying it. The log stores cannot do that, because they
// repair and prepare the files that they open.
type logReader interface {
	bounds() (first, last uint64)
	// scan yields the entries from index from through index to. One error can stand for several unreadable
	// entries: if scan yields an error for index 5 and then yields index 9, entries 5 to 8 are unreadable.
	scan(from, to uint64, yield func(index uint64, l *raft.Log, err error) bool)
	Close()
}

// boltReader reads a log of the bolt store.
type boltReader struct {
	path        string
	store       *raftboltdb.BoltStore
	first, last uint64
}

// readBolt opens a Bolt log. If the file is damaged, readBolt reports the damage through the callback and
// returns an empty log.
func readBolt(path string, snapshot uint64, damaged func(string, error) Damage) (logReader, error) {
	r := &boltReader{path: path}
	err := walkBolt(path, anyValue)
	if err == nil {
		err = sheltered(path, func() error { return r.open(snapshot) })
	}
	if fromDisk(err) {
		return nil, err
	}
	if err != nil {
		damaged(path, err)
	}
	checkMark(path, max(r.last, snapshot), damaged)
	return r, nil
}

func (r *boltReader) open(snapshot uint64) (err error) {
	r.store, err = raftboltdb.New(raftboltdb.Options{Path: r.path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second}})
	if err != nil {
		return err
	}
	if r.first, err = r.store.FirstIndex(); err == nil {
		r.last, err = r.store.LastIndex()
	}
	for at := min(snapshot, r.last); at > r.first; at-- {
		if errors.Is(r.store.GetLog(at, new(raft.Log)), raft.ErrLogNotFound) {
			r.first = at + 1 // A stored log can have a gap where a snapshot was installed. The usable log starts after the gap.
			break
		}
	}
	return err
}

func (r *boltReader) bounds() (first, last uint64) { return r.first, r.last }

func (r *boltReader) scan(from, to uint64, yield func(uint64, *raft.Log, error) bool) {
	for index := max(from, r.first, 1); index <= min(to, r.last); index++ {
		var l raft.Log
		err := sheltered(r.path, func() error { return r.store.GetLog(index, &l) })
		if err == nil {
			err = checkEntry(r.path, index, &l)
		}
		if !yield(index, &l, err) {
			return
		}
	}
}

func (r *boltReader) Close() {
	if r.store != nil {
		r.store.Close()
	}
}

// walReader reads a WAL. It reads sealed segments through their index, and the last segment
// from its beginning.
type walReader struct {
	dir         string
	filer       *segment.Filer
	segments    []types.SegmentInfo
	first, last uint64
}

// readWAL opens a WAL. If the segment list is unreadable, readWAL uses the file names instead. The reader
// may then return entries that had been removed.
func readWAL(dir string, snapshot uint64, damaged func(string, error) Damage) (logReader, error) {
	r := &walReader{dir: dir, filer: segment.NewFiler(dir, fs.New())}
	path := filepath.Join(dir, metadb.FileName)
	state, err := readSegmentList(path)
	if fromDisk(err) {
		return nil, err
	}
	if r.segments = state.Segments; err != nil {
		damaged(path, err)
		r.segments = r.listSegments()
	}
	r.findBounds()
	checkMark(dir, max(r.last, snapshot), damaged)
	return r, nil
}

// findBounds sets the first and the last index from the segments.
func (r *walReader) findBounds() {
	for _, s := range r.segments {
		low, high := s.MinIndex, s.MaxIndex
		if s.SealTime.IsZero() {
			high = 0
			r.scanTail(s, low, math.MaxUint64, func(index uint64, l *raft.Log, _ error) bool {
				if l != nil {
					high = index
				}
				return true
			})
		}
		if high < low || high == 0 {
			continue
		}
		if r.first == 0 {
			r.first = low
		}
		r.last = max(r.last, high)
	}
}

// listSegments builds a segment list from the file names, and treats every segment as unsealed.
func (r *walReader) listSegments() (all []types.SegmentInfo) {
	bases, err := r.filer.List()
	if err != nil {
		return nil
	}
	for id, base := range bases {
		all = append(all, types.SegmentInfo{ID: id, BaseIndex: base, MinIndex: base, Codec: new(wal.BinaryCodec).ID()})
	}
	slices.SortFunc(all, func(a, b types.SegmentInfo) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// readSegmentList reads the list of segments and the valid range of each.
func readSegmentList(path string) (state types.PersistentState, err error) {
	if err := mustExist(path, true); err != nil {
		return state, err
	}
	err = walkBolt(path, readSegments(path, &state))
	return state, err
}

// checkMark reports damage if the log ends before the index in the mark file, in which the node records
// the last entry that it has stored.
func checkMark(path string, last uint64, damaged func(string, error) Damage) {
	f, err := os.Open(filepath.Join(filepath.Dir(path), MarkFile))
	if err != nil {
		return // The mark file may not exist yet.
	}
	defer f.Close()
	m := logMark{mark: mark{f}}
	if marked, ok := m.Get(); ok && marked > last {
		damaged(path, fmt.Errorf("it ends with entry %d, but entry %d was stored", last, marked))
	}
}

func (r *walReader) bounds() (first, last uint64) { return r.first, r.last }

func (r *walReader) scan(from, to uint64, yield func(uint64, *raft.Log, error) bool) {
	on := true
	each := func(index uint64, l *raft.Log, err error) bool {
		on = yield(index, l, err)
		return on
	}
	for _, s := range r.segments {
		low, high := max(from, s.MinIndex), to
		if !s.SealTime.IsZero() {
			high = min(to, s.MaxIndex)
		}
		switch {
		case !on || low > high:
		case s.SealTime.IsZero():
			r.scanTail(s, low, high, each)
		default:
			r.scanSealed(s, low, high, each)
		}
	}
}

func (r *walReader) scanSealed(s types.SegmentInfo, low, high uint64, yield func(uint64, *raft.Log, error) bool) {
	path := filepath.Join(r.dir, segment.FileName(s))
	file, err := r.filer.Open(s)
	if err != nil {
		yield(low, nil, asDamage(path, fmt.Sprintf("entries %d to %d cannot be read", low, high), err))
		return
	}
	defer file.Close()
	r.scanOpen(path, file, low, high, yield)
}

func (r *walReader) scanOpen(path string, file types.SegmentReader, low, high uint64, yield func(uint64, *raft.Log, error) bool) {
	for index := low; index <= high; index++ {
		var l raft.Log
		err := sheltered(path, func() error {
			b, err := file.GetLog(index)
			if err != nil {
				return asDamage(path, fmt.Sprintf("entry %d cannot be read", index), err)
			}
			defer b.Close()
			return decodeEntry(path, index, b.Bs, &l)
		})
		if !yield(index, &l, err) {
			return
		}
	}
}

// scanTail reads an unsealed segment, up to the same entry at which a starting node would stop reading it.
func (r *walReader) scanTail(s types.SegmentInfo, low, high uint64, yield func(uint64, *raft.Log, error) bool) {
	path := filepath.Join(r.dir, segment.FileName(s))
	tail, err := segment.NewFiler(r.dir, readOnlyFS{fs.New()}).RecoverTail(s)
	if errors.Is(err, os.ErrNotExist) { // The file is created with its first entry.
		return
	}
	if err != nil {
		yield(low, nil, asDamage(path, fmt.Sprintf("entry %d and later entries cannot be read", low), err))
		return
	}
	defer tail.Close()
	r.scanOpen(path, tail, low, min(high, tail.LastIndex()), yield)
}

func (r *walReader) Close() {}

func decodeEntry(path string, index uint64, data []byte, l *raft.Log) error {
	if err := new(wal.BinaryCodec).Decode(data, l); err != nil {
		return asDamage(path, fmt.Sprintf("entry %d cannot be decoded", index), err)
	}
	return checkEntry(path, index, l)
}
