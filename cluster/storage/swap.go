package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// A swap replaces the data in a directory with the data that was built in its subdirectory buildingDir, and
// keeps the old data in another subdirectory. Meanwhile the identity file records the progress, so that no
// node starts on a mixture and any process can finish the swap. The caller holds the directory's lock.
const (
	buildingDir     = "new.tmp"
	asidePrefix     = "replaced-"
	oldIdentityFile = "old.json" // in buildingDir; it becomes the identity file of the old data
)

// dataFiles lists all that a node keeps in its directory, apart from [IdentityFile] and lockFile. A swap
// leaves other files alone, because they are the operator's. The JSON files belong to discovery and the mesh.
var dataFiles = []string{votesFile, VotesMarkFile, walDir, BoltFile, MarkFile, SnapshotsDir, BacklogDir, "peers.json", "members.json"}

func holdsData(dir string) bool {
	return slices.ContainsFunc(dataFiles, func(name string) bool { return Exists(filepath.Join(dir, name)) })
}

// ErrUnfinished says that the new data of a restore, a recovery or a reset has not been moved into place yet.
var ErrUnfinished = errors.New("the new data is complete and the old data is kept, but they were not moved into place. Fix the cause and start the node, which finishes the move")

func swapping(dir string) bool {
	id, err := readIdentity(dir)
	return err == nil && id.Swapping
}

// beginSwap commits dir to its new data. It returns where the old data will be, or "" if there is none.
func beginSwap(dir string) (aside string, err error) {
	progress := &Identity{Format: FirstFormat, Swapping: true}
	if holdsData(dir) {
		for at := time.Now().UTC(); aside == "" || Exists(aside); at = at.Add(time.Second) {
			progress.Aside = asidePrefix + at.Format("20060102T150405Z")
			aside = filepath.Join(dir, progress.Aside)
		}
		if err := keepIdentity(dir); err != nil {
			return "", err
		}
	}
	return aside, progress.saveForOwner(dir)
}

// keepIdentity copies the identity of the old data, marked as replaced. An invalid identity is copied as it
// is, because it keeps nodes from starting anyway.
func keepIdentity(dir string) error {
	data, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	if id, invalid := readIdentity(dir); invalid == nil {
		id.Retired = RetiredReplaced
		data, err = id.encode()
	}
	if isLost(err) {
		return nil
	}
	if err == nil {
		err = durable.WriteFile(filepath.Join(dir, buildingDir, oldIdentityFile), data)
	}
	if err != nil {
		return err
	}
	return ownerOf(dir).take(filepath.Join(dir, buildingDir), oldIdentityFile)
}

// finishSwap completes the swap that dir is committed to, if there is one.
func finishSwap(dir string) error {
	progress, err := readIdentity(dir)
	noSwap := errors.Is(err, os.ErrNotExist) || isLost(err) && !Exists(filepath.Join(dir, buildingDir))
	if _, failed := errors.AsType[*os.PathError](err); failed && !noSwap {
		return err
	}
	if err != nil || !progress.Swapping {
		return nil
	}
	for _, step := range swapSteps(dir, progress) {
		if err := step(); err != nil {
			return fmt.Errorf("%w: %w", err, ErrUnfinished)
		}
	}
	return nil
}

// swapSteps returns what remains to be done of a swap. Each step is safe to repeat.
func swapSteps(dir string, progress *Identity) (steps []func() error) {
	building := filepath.Join(dir, buildingDir)
	then := func(step func() error) { steps = append(steps, step) }
	moveData := func(from, to string) {
		for _, name := range dataFiles {
			then(func() error { return moveIfPresent(filepath.Join(from, name), filepath.Join(to, name)) })
		}
		then(func() error { return errors.Join(durable.SyncDir(to), durable.SyncDir(from)) })
	}
	then(func() error { return durable.SyncDir(dir) }) // The process that recorded the progress may have died before its fsync.
	then(func() error {
		next, err := readIdentity(building)
		if err != nil {
			return err
		}
		for inside, id := range dataInside(dir) {
			if next.wasReset() || next.NodeID == id.NodeID {
				err = errors.Join(err, retire(inside))
			}
		}
		return err
	})
	if progress.Aside != "" {
		aside := filepath.Join(dir, filepath.Base(progress.Aside))
		then(func() error { return durable.MakeDir(aside) })
		then(func() error { return ownerOf(dir).take(dir, filepath.Base(aside)) })
		then(func() error {
			return moveIfPresent(filepath.Join(building, oldIdentityFile), filepath.Join(aside, IdentityFile))
		})
		moveData(dir, aside)
		then(func() error { return (&Identity{Format: FirstFormat, Swapping: true}).saveForOwner(dir) })
	}
	moveData(building, dir)
	then(func() error {
		return os.Rename(filepath.Join(building, IdentityFile), filepath.Join(dir, IdentityFile))
	})
	then(func() error { return durable.SyncDir(dir) })
	then(func() error { return os.RemoveAll(building) })
	return steps
}

func moveIfPresent(from, to string) error {
	if _, err := os.Lstat(from); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return os.Rename(from, to)
}
