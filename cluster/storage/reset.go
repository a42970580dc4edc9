package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft-wal/metadb"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// Reset moves the data of a stopped node into a subdirectory, which it returns. The result is "" if there
// was no data. The node then joins a cluster as a new instance, and bootstraps one only on request.
func Reset(dir string) (aside string, err error) {
	if empty, _ := isEmpty(dir); !empty && !holdsNodeFiles(dir) {
		return "", fmt.Errorf("%s is not the data directory of a node: it holds neither %s nor %s, and no log or snapshot", dir, IdentityFile, votesFile)
	}
	to, err := openSite(dir, true)
	if err != nil {
		return "", err
	}
	defer to.close()
	to.useSpareRoom()
	if err := durable.MakeDir(to.building); err != nil {
		return "", err
	}
	next := &Identity{Format: FirstFormat, Strict: true, JoinOnly: true, NeedsOld: true}
	if old, err := readIdentity(dir); err == nil && old.NodeID != "" {
		next.NodeID, next.InstanceID = old.NodeID, member.NewInstance()
	}
	if err := next.Save(to.building); err != nil {
		return "", err
	}
	if err := ownerOf(dir, filepath.Dir(to.dir)).take(to.building, "."); err != nil {
		return "", err
	}
	return to.settle()
}

// holdsNodeFiles reports whether dir has a file that only a node writes. A name such as log does not prove that.
func holdsNodeFiles(dir string) bool {
	patterns := []string{IdentityFile, votesFile, VotesMarkFile, MarkFile, BoltFile, walDir + "/" + metadb.FileName, walDir + "/0*-*.wal", SnapshotsDir + "/*/state.bin"}
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // The patterns are valid.
		return len(names) > 0
	})
}

// bringBack undoes the reset, restore or recovery that dir has had last, if there is one to undo. The
// identity that it brings back is still retired.
func bringBack(dir string) error {
	to, err := openSite(dir, true)
	if err != nil {
		return err
	}
	defer to.close()
	now, err := readIdentity(dir)
	if err != nil {
		return err
	}
	from, old := beforeLastSwap(dir, now)
	if from == "" {
		return nil
	}
	old.Retired = ""
	if err := old.Ended(from); err != nil {
		return err
	}
	to.useSpareRoom()
	if inUse(from) {
		return fmt.Errorf("another process uses %s: stop it first", from)
	}
	// The swap takes the files through a link, because a crash before it commits deletes the building directory.
	if err := os.Symlink(filepath.Base(from), to.building); err != nil {
		return err
	}
	aside, err := to.settle()
	if err != nil {
		return err
	}
	if now.wasReset() {
		err = os.RemoveAll(aside) // A node without a cluster has stored nothing.
	}
	return errors.Join(err, os.RemoveAll(from))
}

// beforeLastSwap returns the newest old data that may take the place of the data with the identity now, or "".
func beforeLastSwap(dir string, now *Identity) (string, *Identity) {
	for _, path := range slices.Backward(oldPaths(dir)) {
		old, err := readIdentity(path)
		if err != nil {
			break // The data that was moved last is damaged, and what came before it is outdated.
		}
		if old.ClusterID == "" {
			continue
		}
		if undoesRestore := now.Unstarted && !old.Unstarted; undoesRestore || now.wasReset() {
			return path, old
		}
	}
	return "", nil
}
