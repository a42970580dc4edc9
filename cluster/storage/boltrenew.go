package storage

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// boltOptions returns the options for all Bolt files. They stop Bolt from storing its freelist, because a
// stored freelist has no checksum. Bolt instead rebuilds the freelist when it opens the file.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second, Mlock: BoltLocked}
}

// BoltLocked makes Bolt lock its files in memory. Tests that serve the file system from their own process
// set it to avoid this deadlock: a goroutine takes a page fault on a mapped file, the garbage collector
// waits for that goroutine, and the file system cannot serve the fault until the collector continues.
var BoltLocked = false

// renewBolt replaces a Bolt file with a fresh copy, and calls check for each value that it copies. If the
// file does not exist, renewBolt creates an empty one.
//
// The copy is needed because values have checksums but Bolt's pages do not, so damage to a page could go
// unnoticed until Bolt reuses that page. The copy takes only the keys and values from the old file, and
// all its pages are new. The new file is renamed into place atomically, because a power failure while Bolt
// creates a file in place would leave an invalid file.
func renewBolt(path string, check func(bucket, key, value []byte) error) error {
	tmp := path + ".tmp"
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	err := copyBolt(path, tmp, check)
	if IsNoSpace(err) && Exists(path) { // There is no space for the copy, so just check the old file. A node with a full disk must still start, so that consumers can drain it.
		rawdisk.Evict(path)
		return errors.Join(os.RemoveAll(tmp), walkBolt(path, check))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(tmp))
	}
	if err := os.Rename(tmp, path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// rewriteBolt replaces the open database *db and its file with new ones, which fill writes. It describes the new file in *opened.
func rewriteBolt[DB io.Closer](home pinned.Dir, path string, db *DB, opened *fs.FileInfo, open func(path string) (DB, error), fill func(DB) error) error {
	dir, tmp := filepath.Dir(path), path+".tmp"
	if err := restoreDir(home, dir); err != nil {
		return err
	}
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	fresh, err := open(tmp)
	if err != nil {
		return err
	}
	info, err := os.Stat(tmp)
	if err = cmp.Or(err, fill(fresh), home.Check()); err == nil {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		return errors.Join(err, fresh.Close())
	}
	old := *db
	*db, *opened = fresh, info
	return errors.Join(durable.SyncDir(dir), old.Close())
}

const boltCopyBytes = 1 << 20 // the approximate size of one transaction in copyBolt

func copyBolt(from, to string, check func(bucket, key, value []byte) error) error {
	options := boltOptions()
	options.NoSync, options.NoGrowSync = true, true // The file is fsynced once, at the end.
	db, err := bbolt.Open(to, 0o600, options)
	if err != nil {
		return err
	}
	defer db.Close()
	tx, err := db.Begin(true)
	if err != nil {
		return err
	}
	defer func() { tx.Rollback() }() // This does nothing after a commit.
	size := 0
	err = walkBolt(from, func(bucket, key, value []byte) error {
		if err := check(bucket, key, value); err != nil {
			return err
		}
		if size += len(key) + len(value); size > boltCopyBytes {
			if err := tx.Commit(); err != nil {
				return err
			}
			if tx, err = db.Begin(true); err != nil {
				return err
			}
			size = 0
		}
		b, err := tx.CreateBucketIfNotExists(bucket)
		if err != nil {
			return err
		}
		return b.Put(key, value)
	})
	if err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	return db.Sync()
}

// anyValue accepts every value. It is for files whose values are checked later.
func anyValue(_, _, _ []byte) error { return nil }
