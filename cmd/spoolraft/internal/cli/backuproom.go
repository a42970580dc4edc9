package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
)

// measureDisk returns the free space and the size of a disk. Tests replace it.
var measureDisk = diskspace.Measure

const (
	// minDiskReserve is the reserve of a node on a disk of 4 GiB or more, unless its snapshots are large.
	minDiskReserve = 1 << 30
	// roomStep is how much a backup writes between two measurements of the disk.
	roomStep = 1 << 20
)

var errNoRoom = errors.New("there is no space left for it")

// backupRoom keeps backups from taking the disk space that a node needs. A command in a container cannot tell whether a
// node uses the same disk, so it assumes that. It leaves twice the node's reserve, so that the node's data can grow too.
type backupRoom struct {
	dir       string
	reserve   func() uint64 // returns the reserve that a node has reported, or 0
	mayRemove bool          // whether the backups in dir may give way, apart from the newest
	notes     io.Writer
}

// makeFor returns once the disk has room for this many more bytes, if need be without the oldest backups.
func (r backupRoom) makeFor(bytes uint64) error {
	for {
		free, size, err := measureDisk(r.dir)
		kept := min(2*max(r.reserve(), minDiskReserve), size/2)
		isUnknown := err != nil || size == 0 // Some network file systems report no size.
		if isUnknown || free >= kept+bytes {
			return nil
		}
		backups, err := backupsIn(r.dir)
		removalsSuffice := len(backups) > 1 && free+sizeOf(backups[:len(backups)-1]) >= kept+bytes
		if err != nil || !r.mayRemove || !removalsSuffice {
			return fmt.Errorf("%w, because a backup leaves %d MiB free for a node that may use it. Use another disk, or stream the backup with -", errNoRoom, kept>>20)
		}
		oldest := filepath.Join(r.dir, backups[0].Name())
		if err := os.Remove(oldest); err != nil {
			return fmt.Errorf("%w: %w", errNoRoom, err)
		}
		term.Notef(r.notes, "removed %s to keep %d MiB of the disk free", oldest, kept>>20)
	}
}

func sizeOf(files []fs.DirEntry) (bytes uint64) {
	for _, f := range files {
		if info, err := f.Info(); err == nil { // A file that has vanished frees nothing.
			bytes += uint64(info.Size())
		}
	}
	return bytes
}

// roomWriter makes room for all that it writes.
type roomWriter struct {
	w    io.Writer
	room backupRoom
	left int // the bytes for which there is room
}

func (w *roomWriter) Write(b []byte) (int, error) {
	if len(b) > w.left {
		w.left = max(len(b), roomStep)
		if err := w.room.makeFor(uint64(w.left)); err != nil {
			return 0, err
		}
	}
	w.left -= len(b)
	return w.w.Write(b)
}

// backupsIn returns the files in dir that the backup command has named, oldest first.
func backupsIn(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir) // ReadDir sorts by name, which is also chronological order.
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !isBackupName(e.Name()) }), err
}

// untilDue returns how long it is until the backups in dir need a successor. It ignores backups from the
// future, which a wrong clock has named.
func untilDue(dir string, every time.Duration, now time.Time) time.Duration {
	backups, _ := backupsIn(dir) // The backup itself reports an unusable directory.
	for _, e := range slices.Backward(backups) {
		taken, _ := time.Parse(backupName, e.Name())
		if !taken.After(now) {
			return max(every-now.Sub(taken), 0)
		}
	}
	return 0
}
