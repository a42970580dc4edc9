package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"

	"github.com/spoolraft/spoolraft/durable"
)

// segmentList stores the WAL's list of segments. It uses raft-wal's own file and format, and
// adds a checksum.
type segmentList struct {
	path  string
	filer *segment.Filer
	tail  tailKeeper
	late  *lateFlush

	mu    sync.Mutex // guards the file and the fields below
	db    *bbolt.DB
	state types.PersistentState // the list that the WAL is using
}

// Load implements types.MetaStore. The WAL opens the segments that Load returns.
func (l *segmentList) Load(string) (state types.PersistentState, err error) {
	if err = renewBolt(l.path, readSegments(l.path, &state)); err != nil {
		return state, err
	}
	if err := l.isLatest(state); err != nil {
		return state, err
	}
	if l.db, err = bbolt.Open(l.path, 0o600, boltOptions()); err != nil {
		return state, err
	}
	defer func() { l.state = state }()
	return l.tail.settle(state, l.CommitState)
}

// readSegments returns a visitor for walkBolt that decodes the segment list into state.
func readSegments(path string, state *types.PersistentState) func(bucket, key, value []byte) error {
	return func(bucket, key, value []byte) error {
		if string(bucket) != metadb.MetaBucket || string(key) != metadb.MetaKey {
			return nil
		}
		return UnsealJSON(path, value, state)
	}
}

// isLatest returns an error if the list is outdated, which shows as a segment file that is newer than the
// list. Bolt returns an outdated list if its newest state is damaged, because it then falls back to the
// previous state. Given such a list, the WAL would delete the unlisted files.
func (l *segmentList) isLatest(state types.PersistentState) error {
	files, err := l.filer.List()
	if err != nil {
		return asDamage(filepath.Dir(l.path), "its files cannot be listed", err)
	}
	for id := range files {
		if id >= state.NextSegmentID {
			return DamagedError{l.path, fmt.Sprintf("it does not list log segment %d, which was created later", id), nil}
		}
	}
	return nil
}

// CommitState implements types.MetaStore. It first waits for any fsync of the log that is still running in
// the background (see [lateFlush]), because a segment must not be listed as sealed before it is durable.
func (l *segmentList) CommitState(state types.PersistentState) error {
	if err := l.late.written(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.late.refused(putSegments(l.db, state)); err != nil {
		return err
	}
	l.state = state
	return nil
}

func putSegments(db *bbolt.DB, state types.PersistentState) error {
	data, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucketIfNotExists([]byte(metadb.MetaBucket))
		if err != nil {
			return err
		}
		return bucket.Put([]byte(metadb.MetaKey), SealJSON(data))
	})
}

func (l *segmentList) segments() []types.SegmentInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Segments
}

// restore checks the file that stores the segment list. If the file is damaged, outdated or missing,
// restore replaces it with the list that is in memory. Its first result describes the problem that it
// found, and its second result is any error from replacing the file.
func (l *segmentList) restore() (damage, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored, damage := readSegmentList(l.path)
	if damage == nil && stored.NextSegmentID < l.state.NextSegmentID {
		damage = DamagedError{l.path, "it is outdated", nil}
	}
	if damage == nil {
		return nil, nil
	}
	dir, tmp := filepath.Dir(l.path), l.path+".tmp"
	if err := errors.Join(restoreDir(dir), os.RemoveAll(tmp)); err != nil {
		return damage, err
	}
	db, err := bbolt.Open(tmp, 0o600, boltOptions())
	if err != nil {
		return damage, err
	}
	if err = putSegments(db, l.state); err == nil {
		err = os.Rename(tmp, l.path)
	}
	if err != nil {
		return damage, errors.Join(err, db.Close())
	}
	l.db, db = db, l.db
	return damage, errors.Join(durable.SyncDir(dir), db.Close())
}

var errNoVotesHere = errors.New("this store does not hold votes")

// GetStable implements types.MetaStore.
func (l *segmentList) GetStable([]byte) ([]byte, error) { return nil, errNoVotesHere }

// SetStable implements types.MetaStore.
func (l *segmentList) SetStable([]byte, []byte) error { return errNoVotesHere }

// Close implements types.MetaStore.
func (l *segmentList) Close() error {
	if l.db == nil {
		return nil
	}
	return l.db.Close()
}
