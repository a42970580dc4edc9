package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// boltLog is a log in a Bolt file, which can be checked while it is in use.
type boltLog struct {
	*raftboltdb.BoltStore
	path    string
	opened  fs.FileInfo
	writing sync.Mutex
	damage  atomic.Pointer[error] // what the last scrub has found
}

func openBoltLog(path string) (l *boltLog, err error) {
	l = &boltLog{path: path}
	if l.opened, err = os.Stat(path); err == nil {
		l.BoltStore, err = openBolt(path)
	}
	return l, err
}

// StoreLogs implements raft.LogStore.
func (l *boltLog) StoreLogs(logs []*raft.Log) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return ofBoltCommit(l.BoltStore.StoreLogs(logs))
}

// DeleteRange implements raft.LogStore.
func (l *boltLog) DeleteRange(first, last uint64) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return ofBoltCommit(l.BoltStore.DeleteRange(first, last))
}

// check returns an error if the file was deleted or replaced, or has failed its last scrub.
func (l *boltLog) check() error {
	if damage := l.damage.Load(); damage != nil {
		return *damage
	}
	return checkSameFile(l.path, l.opened)
}

// scrub reads the file's pages from the disk, up to the entry last. A start needs all of them, even those whose
// entries the snapshot covers. It reports whether it has found them intact.
func (l *boltLog) scrub(last uint64, pause func(bytes int64) bool) bool {
	for from := []byte{}; from != nil && bytes.Compare(from, binary.BigEndian.AppendUint64(nil, last)) <= 0; {
		next, cost, err := l.walkSome(from)
		if err != nil { // A write may have reused a page meanwhile.
			l.writing.Lock()
			next, cost, err = l.walkSome(from)
			l.writing.Unlock()
		}
		if err != nil && !inconclusive(err) {
			l.damage.Store(&err)
		}
		if err != nil || !pause(cost) {
			return false
		}
		from = next
	}
	l.damage.Store(nil)
	return true
}

// walkSome reads some pages, beginning at a key. It returns the key at which to continue, or nil at the end.
func (l *boltLog) walkSome(from []byte) (next []byte, cost int64, err error) {
	w, enough := walkOnDisk(l.path), errors.New("enough")
	err = w.values(from, func(_, key, _ []byte) error {
		if w.cost < scrubBytes || bytes.Compare(key, from) <= 0 {
			return nil
		}
		next = key
		return enough
	})
	if err == enough {
		err = nil
	}
	return next, w.cost, err
}
