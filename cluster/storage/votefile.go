package storage

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"sync"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/spoolraft/spoolraft/internal/disk/pinned"
)

const votesBucket = "conf" // named by raft-boltdb

// voteFile is the Bolt file of terms and votes. It also keeps its values in memory, so that it can write
// exactly those again if the file is lost.
type voteFile struct {
	path string

	mu sync.Mutex
	*raftboltdb.BoltStore
	opened fs.FileInfo
	values map[string]string
}

func openVoteFile(path string) (*voteFile, error) {
	v := &voteFile{path: path, values: make(map[string]string)}
	err := walkBolt(path, v.collectInto(v.values))
	if err == nil {
		v.opened, err = os.Stat(path)
	}
	if err == nil {
		v.BoltStore, err = openBolt(path)
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

// collectInto returns a visitor for walkBolt.
func (v *voteFile) collectInto(values map[string]string) func(bucket, key, value []byte) error {
	return func(bucket, key, value []byte) error {
		if string(bucket) == votesBucket {
			values[string(key)] = string(value)
		}
		return checkVote(v.path)(bucket, key, value)
	}
}

// Get implements raft.StableStore.
func (v *voteFile) Get(key []byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if value, ok := v.values[string(key)]; ok {
		return []byte(value), nil
	}
	return nil, raftboltdb.ErrKeyNotFound
}

// Set implements raft.StableStore.
func (v *voteFile) Set(key, value []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := v.BoltStore.Set(key, value)
	if err == nil {
		v.values[string(key)] = string(value)
	}
	return err
}

// check returns an error unless the disk has the values that are in memory.
func (v *voteFile) check() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	stored := make(map[string]string)
	err := walkOnDisk(v.path).values(nil, v.collectInto(stored))
	if err == nil && !maps.Equal(stored, v.values) {
		return errOutdated
	}
	return cmp.Or(err, checkSameFile(v.path, v.opened))
}

// rewrite replaces the file with the values that are in memory.
func (v *voteFile) rewrite(home pinned.Dir) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return rewriteBolt(home, v.path, &v.BoltStore, &v.opened, openBolt, func(store *raftboltdb.BoltStore) error {
		for key, value := range v.values {
			if err := store.Set([]byte(key), []byte(value)); err != nil {
				return err
			}
		}
		return nil
	})
}
