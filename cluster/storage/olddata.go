package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// OldData is a subdirectory in which a restore, a recovery or a reset has kept a node's previous data.
type OldData struct {
	Path              string
	NodeID, ClusterID string // empty if the data is damaged, or belongs to no cluster
	Foreign           bool   // whether the node is now in another cluster, or in none

	// Bytes is the disk space that deleting this and all earlier old data frees, less what the earlier data frees.
	// A recovery shares payload files between the old data and the current.
	Bytes uint64
}

// oldPaths returns the directories of the old data in dir, oldest first.
func oldPaths(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), asidePrefix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// ListOldData returns the old data in dir, oldest first. It skips whatever it cannot read.
func ListOldData(dir string) (all []OldData) {
	linksSeen := make(map[uint64]uint64)
	for _, path := range oldPaths(dir) {
		old := OldData{Path: path}
		if id, err := readIdentity(path); err == nil {
			now, err := readIdentity(dir)
			old.NodeID, old.ClusterID, old.Foreign = id.NodeID, id.ClusterID, err != nil || now.ClusterID != id.ClusterID
		}
		_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return nil
			}
			if info, err := d.Info(); err == nil {
				inode, links := linksOf(info)
				if linksSeen[inode]++; linksSeen[inode] >= links {
					old.Bytes += uint64(info.Size())
				}
			}
			return nil
		})
		all = append(all, old)
	}
	return all
}

// OldBytes returns the disk space that [Prune] would free in dir.
func OldBytes(dir string) (bytes uint64) {
	for _, old := range ListOldData(dir) {
		bytes += old.Bytes
	}
	return bytes
}

// ErrStillNeeded says that a node's current data does not replace its old data yet.
var ErrStillNeeded = errors.New("the node is not a voter with all of its cluster's payloads yet, so its old data may be the only copy of some messages")

// releaseTime is how long a running member may take to record that it has caught up.
const releaseTime = 10 * time.Second

// checkReplaced returns nil once the node in dir no longer needs its old data, and otherwise [ErrStillNeeded].
func checkReplaced(dir string) error {
	for end := time.Now().Add(releaseTime); ; time.Sleep(100 * time.Millisecond) {
		id, err := readIdentity(dir)
		if err != nil {
			return err
		}
		member := id.Bootstrapped && !id.Unstarted && id.Ended(dir) == nil
		if member && !id.NeedsOld {
			return nil
		}
		if !member || !inUse(dir) || time.Now().After(end) {
			return ErrStillNeeded
		}
	}
}

// Prune deletes the old data in dir, and returns the deleted subdirectories. The node may be running, and
// must pass [checkReplaced].
func Prune(dir string) (deleted []string, err error) {
	if err := checkReplaced(dir); err != nil {
		return nil, err
	}
	return DeleteOldData(dir)
}

// DeleteOldData is like [Prune], but deletes the old data even if the node has no other.
func DeleteOldData(dir string) (deleted []string, err error) {
	if swapping(dir) {
		return nil, fmt.Errorf("%s: %w", dir, ErrUnfinished)
	}
	for _, path := range oldPaths(dir) {
		if inUse(path) {
			return deleted, fmt.Errorf("another process uses %s: stop it first", path)
		}
		if err := os.RemoveAll(path); err != nil {
			return deleted, err
		}
		deleted = append(deleted, path)
	}
	return deleted, nil
}
