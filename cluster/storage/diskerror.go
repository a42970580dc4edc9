package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"

	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// DiskError reports a failed read or write. It does not imply that the file's content is
// damaged.
type DiskError struct {
	path    string
	writing bool
	err     error
}

func (e DiskError) Error() string {
	switch {
	case errors.Is(e.err, pinned.ErrMoved):
		return e.err.Error()
	case lacksResources(e.err):
		return fmt.Sprintf("%s cannot be used: the process lacks file descriptors or memory (%v). Raise that limit, then start the node again", e.path, e.err)
	case IsNoSpace(e.err):
		return fmt.Sprintf("%s cannot be written: the disk is full (%v). Free some space, then start the node again", e.path, e.err)
	case errors.Is(e.err, syscall.EACCES):
		return fmt.Sprintf("%s cannot be used: the user %d, as whom the node runs, lacks permission (%v). "+
			"Check that the right volume is mounted, make that user the owner of the data directory and its files, and then start the node again", e.path, os.Getuid(), e.err)
	case errors.Is(e.err, syscall.ENODEV):
		return fmt.Sprintf("%s cannot be used: its device is gone, or its file system does not support a shared mmap (%v). "+
			"Put the data directory on a local disk, then start the node again", e.path, e.err)
	case e.writing:
		return fmt.Sprintf("%s cannot be written: the disk rejects writes (%v). Check the disk and its mount, then start the node again", e.path, e.err)
	default:
		return fmt.Sprintf("%s cannot be read: the disk returned an error (%v). Check the disk, its mount and the permissions, "+
			"then start the node again. The file itself may be intact", e.path, e.err)
	}
}

func (e DiskError) Unwrap() error { return e.err }

func IsNoSpace(err error) bool {
	return errors.Is(err, diskFull) || errors.Is(err, syscall.EDQUOT)
}

// unclean is EUCLEAN, which Linux returns for a corrupt file system.
const unclean = syscall.Errno(117)

// diskErrnos are the errors that indicate a failing disk or mount.
var diskErrnos = []syscall.Errno{
	syscall.EIO, syscall.ENXIO, syscall.ENODEV, syscall.EROFS, syscall.ESTALE, syscall.EACCES, syscall.EPERM,
	diskFull, syscall.EDQUOT, syscall.ETIMEDOUT, unclean,
}

// fromDisk reports whether err comes from the disk or the system, rather than from what a file holds.
func fromDisk(err error) bool {
	var errno syscall.Errno
	return errors.As(err, &errno) && slices.Contains(diskErrnos, errno) || inconclusive(err)
}

func lacksResources(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// inconclusive reports whether a failed check says nothing about its file.
func inconclusive(err error) bool { return lacksResources(err) || errors.Is(err, pinned.ErrMoved) }

// isDamage reports whether a read has shown that data is missing, wrong or in an unreadable block.
func isDamage(err error) bool {
	return err != nil && (!fromDisk(err) || rawdisk.Unreadable(err))
}

// fsyncError is the error of an fsync. The write cannot be repeated, whatever the cause, because the page cache
// and the disk may now differ.
type fsyncError struct{ error }

func (e fsyncError) Unwrap() error { return e.error }

func ofFsync(err error) error {
	if err == nil {
		return nil
	}
	return fsyncError{err}
}

// ofBoltCommit marks the error of a transaction if its fsync has failed. Only then does Bolt return a bare errno.
func ofBoltCommit(err error) error {
	if _, bare := err.(syscall.Errno); bare {
		return ofFsync(err)
	}
	return err
}

// readThrough reads all files under path and returns the first I/O error. It is called after a fault in
// mapped memory, to find out whether the disk is bad or only a file is damaged.
func readThrough(path string) error {
	return filepath.WalkDir(path, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(io.Discard, f)
		return err
	})
}

// diskFault keeps disk errors away from Raft, which panics on some store errors and loops on
// others. It reports the error as fatal to the node, blocks the calling goroutine until the
// node stops, and then ends that goroutine.
type diskFault struct {
	fatal func(error)
	stop  <-chan struct{} // closed when the node stops

	once   sync.Once
	Struck chan struct{} // closed once Err is set
	Err    error
}

func newDiskFault(fatal func(error), stop <-chan struct{}) *diskFault {
	return &diskFault{fatal: fatal, stop: stop, Struck: make(chan struct{})}
}

// hold reports a fatal error and blocks until the node stops. It never returns.
func (d *diskFault) hold(err error) {
	d.once.Do(func() {
		d.Err = err
		close(d.Struck)
	})
	d.fatal(err)
	<-d.stop
	runtime.Goexit()
}
