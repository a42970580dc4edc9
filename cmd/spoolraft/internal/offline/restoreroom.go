package offline

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

// startBytes is the disk space that a restored node needs besides its data.
const startBytes = 64 << 20

var errNoRoom = errors.New("there is no space left for the backup")

// checkRoom fails if a backup of this size does not fit on the disk of dir, which need not exist yet.
func checkRoom(dir string, size uint64) error {
	if !storage.Exists(dir) {
		dir = filepath.Dir(dir)
	}
	if free, _, err := storage.DiskSpace(dir); err == nil && free < size {
		return fmt.Errorf("%w, because only %d MiB are free", errNoRoom, free>>20)
	}
	return nil
}

// withWaysToRoom adds the commands that free disk space to the error of a restore that lacked it.
func withWaysToRoom(err error, dir string, size uint64) error {
	if !errors.Is(err, errNoRoom) && !storage.IsNoSpace(err) {
		return err
	}
	if size > 0 {
		err = fmt.Errorf("%w. This backup needs about %d MiB of free space", err, mebibytes(size+startBytes))
	}
	if !storage.Exists(filepath.Join(dir, storage.IdentityFile)) {
		return fmt.Errorf("%w. Enlarge the disk, or choose another one", err)
	}
	if old := storage.OldBytes(dir); old > 0 {
		err = fmt.Errorf("%w. Old data takes %d MiB, which spoolraft cluster prune --force --data %s frees", err, mebibytes(old), dir)
	}
	return fmt.Errorf("%w. If you cannot enlarge the disk, check the backup with spoolraft backup verify. Then delete this node's data for good with "+
		"spoolraft cluster reset --data %[2]s and spoolraft cluster prune --force --data %[2]s, and restore again with --force. %s", err, dir, storage.SeeRecovery)
}
