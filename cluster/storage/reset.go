package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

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

// Prune deletes the old data that restores, recoveries and resets have kept in dir, and returns the deleted
// subdirectories. The node may be running, and must have become a member of a cluster.
func Prune(dir string) (deleted []string, err error) {
	id, err := readIdentity(dir)
	if err != nil {
		return nil, err
	}
	if !id.Bootstrapped || id.Unstarted || id.Ended(dir) != nil {
		return nil, fmt.Errorf("the node in %s is not a member of a cluster, so its old data may still be needed: start the node and wait until it votes", dir)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); e.IsDir() && strings.HasPrefix(e.Name(), asidePrefix) {
			if inUse(path) {
				return deleted, fmt.Errorf("another process uses %s: stop it first", path)
			}
			if err := os.RemoveAll(path); err != nil {
				return deleted, err
			}
			deleted = append(deleted, path)
		}
	}
	return deleted, err
}
