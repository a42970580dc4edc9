package storage

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// A restore or a recovery may write to a subdirectory of the node's old data directory. Only the
// configuration then says which of the two is current, and a configuration can be rolled back. This file
// keeps a node from serving the wrong one.

// dataInside returns the identities of the subdirectories of dir that hold a cluster's data, by path. It
// skips drills, and whatever it cannot read.
func dataInside(dir string) map[string]*Identity {
	found := make(map[string]*Identity)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		inside := filepath.Join(dir, e.Name())
		if id, err := readIdentity(inside); err == nil && id.Bootstrapped && !id.Isolated && !isAuxiliary(inside) {
			found[inside] = id
		}
	}
	return found
}

// isAuxiliary reports whether dir holds data that is being built, or that a swap has moved aside.
func isAuxiliary(dir string) bool {
	return strings.HasSuffix(dir, ".tmp") || strings.HasPrefix(filepath.Base(dir), asidePrefix)
}

// otherData returns the node's other data directories inside dir. If dir is itself inside a data directory of
// the node, the result includes that one and the others in it.
func otherData(dir, nodeID string) map[string]*Identity {
	dir = filepath.Clean(dir)
	if isAuxiliary(dir) || IsIsolated(dir) {
		return nil
	}
	found, parent := dataInside(dir), filepath.Dir(dir)
	if id, err := readIdentity(parent); err == nil && id.NodeID == nodeID && !id.Isolated {
		maps.Copy(found, dataInside(parent))
		found[parent] = id
	}
	maps.DeleteFunc(found, func(path string, id *Identity) bool {
		return sameDir(dir, path) || id.NodeID != nodeID || !id.Bootstrapped
	})
	return found
}

// checkNothingRestoredNearby fails if dir, which holds no cluster's data, is next to restored or recovered data
// that has not served yet. The operator probably meant to start the node on that data.
func checkNothingRestoredNearby(dir, nodeID string) error {
	nearby := dataInside(dir)
	maps.Copy(nearby, otherData(dir, nodeID))
	for path, id := range nearby {
		if id.Unstarted && id.Ended(path) == nil {
			return fmt.Errorf("%s holds no cluster's data, but a restore or a recovery has written data to %s. "+
				"To use that data, start the node with --data %[2]s. To start empty, move that data elsewhere", dir, path)
		}
	}
	return nil
}

// hasNewerData reports whether the node has run on another of its directories since it last ran on dir.
func hasNewerData(dir string, own *Identity) bool {
	for path, id := range otherData(dir, own.NodeID) {
		if own.Bootstrapped && !own.Unstarted && !id.Unstarted && id.Started > own.Started && id.Ended(path) == nil && !inUse(path) {
			return true
		}
	}
	return false
}

// RetireOtherData marks the directories that the node ran on before this one, so that no node starts on them.
func (s *Directory) RetireOtherData() (err error) {
	if err := s.home.Check(); err != nil {
		return err
	}
	for path, id := range otherData(s.dir, s.ID.NodeID) {
		if !id.Unstarted {
			err = errors.Join(err, retire(path))
		}
	}
	return err
}

func retire(dir string) error {
	lock, err := lockToRead(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	id, err := readIdentity(dir)
	if err != nil || id.Ended(dir) != nil {
		return err
	}
	id.Retired = RetiredReplaced
	return id.saveForOwner(dir)
}

// inUse reports whether a node may be running on dir.
func inUse(dir string) bool {
	lock, err := lockToRead(dir)
	lock.Close()
	return err != nil
}
