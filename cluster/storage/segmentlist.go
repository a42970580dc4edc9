package storage

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"

	"github.com/spoolraft/spoolraft/internal/disk/pinned"
)

// segmentList stores the WAL's list of segments. It uses raft-wal's own file and format, and
// adds a checksum.
type segmentList struct {
	path  string
	filer *segment.Filer
	tail  tailKeeper
	late  *lateFlush

	mu     sync.Mutex // guards the file and the fields below
	db     *bbolt.DB
	opened fs.FileInfo
	state  types.PersistentState // the list that the WAL is using
}

// Load implements types.MetaStore. The WAL opens the segments that Load returns.
func (l *segmentList) Load(string) (state types.PersistentState, err error) {
	if err = renewBolt(l.path, readSegments(l.path, &state)); err != nil {
		return state, err
	}
	if err := l.isLatest(state); err != nil {
		return state, err
	}
	if l.opened, err = os.Stat(l.path); err != nil {
		return state, err
	}
	if l.db, err = openSegmentList(l.path); err != nil {
		return state, err
	}
	defer func() { l.state = state }()
	return l.tail.settle(state, l.CommitState)
}

func openSegmentList(path string) (*bbolt.DB, error) { return bbolt.Open(path, 0o600, boltOptions()) }

// readSegments returns a visitor for walkBolt that decodes the segment list into state.
func readSegments(path string, state *types.PersistentState) func(bucket, key, value []byte) error {
	return func(bucket, key, value []byte) error {
		if string(bucket) != metadb.MetaBucket || string(key) != metadb.MetaKey {
			return nil
		}
		*state = types.PersistentState{} // [renewBolt] may read two versions of the file.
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
	if err := l.late.refused(ofBoltCommit(putSegments(l.db, state))); err != nil {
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

// check returns an error if the list on the disk is damaged, outdated or missing.
func (l *segmentList) check() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var stored types.PersistentState
	err := walkOnDisk(l.path).values(nil, readSegments(l.path, &stored))
	if err == nil && stored.NextSegmentID < l.state.NextSegmentID {
		return errOutdated
	}
	return cmp.Or(err, checkSameFile(l.path, l.opened))
}

// rewrite replaces the file with the list that is in memory.
func (l *segmentList) rewrite(home pinned.Dir) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return rewriteBolt(home, l.path, &l.db, &l.opened, openSegmentList, func(db *bbolt.DB) error { return putSegments(db, l.state) })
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
