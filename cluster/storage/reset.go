package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spoolraft/spoolraft/durable"
)

// Reset moves the data of a stopped node into a subdirectory, which it returns. The result is "" if there
// was no data. The node then joins a cluster as a new instance, and bootstraps one only on request.
func Reset(dir string) (aside string, err error) {
	if empty, _ := isEmpty(dir); !empty && !Exists(filepath.Join(dir, IdentityFile)) && !Exists(filepath.Join(dir, votesFile)) {
		return "", fmt.Errorf("%s is not the data directory of a node: it holds neither %s nor %s", dir, IdentityFile, votesFile)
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
	if err := (&Identity{Strict: true, JoinOnly: true}).Save(to.building); err != nil {
		return "", err
	}
	if err := ownerOf(dir, filepath.Dir(to.dir)).take(to.building, "."); err != nil {
		return "", err
	}
	return to.settle()
}

// bringBack undoes the reset, restore or recovery that dir has had last, if there is one to undo. The
// identity that it brings back is still retired.
func bringBack(dir string) error {
	now, err := readIdentity(dir)
	if err != nil {
		return err
	}
	wasReset := now.JoinOnly && now.ClusterID == ""
	var from string
	for _, path := range oldPaths(dir) {
		if old, err := readIdentity(path); err == nil && old.ClusterID != "" && (wasReset || now.Unstarted && !old.Unstarted) {
			from = path
		}
	}
	if from == "" {
		return nil
	}
	to, err := openSite(dir, true)
	if err != nil {
		return err
	}
	defer to.close()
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
	if wasReset {
		err = os.RemoveAll(aside) // A node without a cluster has stored nothing.
	}
	return errors.Join(err, os.RemoveAll(from))
}
