package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Inspection gives read-only access to the data directory of a stopped node. The directory may
// be damaged: an Inspection records the damage and reads the rest.
type Inspection struct {
	NodeID, InstanceID, ClusterID string
	Progress                      Progress // optional; the caller sets it to receive progress reports while snapshots, the log and payloads are read

	dir       string
	lock      *os.File // nil if the directory has no lock file, or a restore holds the lock
	log       logReader
	Snapshots []raft.SnapshotMeta // sorted by index
	damages   []Damage
	later     bool           // a later version wrote to the log
	files     *backlog.Files // the payload files that snapshots refer to
}

// Damage describes data that differs from what the node wrote, or that only a later version can
// read.
type Damage struct {
	Path, What string
	Later      bool // the data is intact, but a later version wrote it
	Unreadable bool // the system returned an I/O error, so the file itself may be intact
}

func (d Damage) String() string { return d.Path + ": " + d.What }

// Inspect opens the data directory of a stopped node.
func Inspect(dir string) (*Inspection, error) {
	lock, err := lockToRead(dir)
	if err != nil {
		return nil, err
	}
	return inspect(dir, lock)
}

// inspect opens a directory that is already locked. It takes over the lock, if it is given one.
func inspect(dir string, lock *os.File) (*Inspection, error) {
	i := &Inspection{dir: dir, lock: lock}
	if err := i.open(); err != nil {
		i.Close()
		return nil, err
	}
	return i, nil
}

func (i *Inspection) open() (err error) {
	if i.files, err = backlog.Left(filepath.Join(i.dir, BacklogDir)); err != nil {
		return err
	}
	found := i.readIdentity()
	if err := i.findSnapshots(); err != nil {
		return err
	}
	wal, bolt := filepath.Join(i.dir, walDir), filepath.Join(i.dir, BoltFile)
	switch {
	case Exists(wal):
		i.log, err = readWAL(wal, i.newestSnapshot(), i.damaged)
	case Exists(bolt):
		i.log, err = readBolt(bolt, i.newestSnapshot(), i.damaged)
	case found || len(i.Snapshots) > 0:
		i.damaged(i.dir, fmt.Errorf("the log is missing: there is neither %s nor %s", walDir, BoltFile))
	default:
		err = fmt.Errorf("%s is not the data directory of a node: it holds neither %s nor a log", i.dir, IdentityFile)
	}
	if err != nil {
		return err
	}
	if !found {
		i.damaged(filepath.Join(i.dir, IdentityFile), errors.New("it is missing"))
	}
	i.checkBase()
	return nil
}

// newestSnapshot returns the index of the last entry that the newest snapshot covers.
func (i *Inspection) newestSnapshot() uint64 {
	if n := len(i.Snapshots); n > 0 {
		return i.Snapshots[n-1].Index
	}
	return 0
}

// checkBase records damage if no snapshot covers the entries before the start of the log.
func (i *Inspection) checkBase() {
	first, _ := i.Bounds()
	reaches := func(s raft.SnapshotMeta) bool { return s.Index+1 >= first }
	if first > 1 && !slices.ContainsFunc(i.Snapshots, reaches) {
		i.damaged(filepath.Join(i.dir, SnapshotsDir), fmt.Errorf("the log begins with entry %d, and no snapshot covers the entries before it", first))
	}
}

func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// lockToRead locks dir, so that no node can start on the directory while it is being read.
func lockToRead(dir string) (*os.File, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("%s is not a readable directory", dir)
	}
	f, err := os.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // The directory may be a copy without the lock file.
	}
	if err != nil {
		return nil, err
	}
	if err := durable.Lock(f, true); err != nil {
		f.Close()
		return nil, fmt.Errorf("a node is running on %s: stop the node first, then read the directory or a copy of it", dir)
	}
	return f, nil
}

// readIdentity loads the identity, and reports whether its file exists.
func (i *Inspection) readIdentity() bool {
	path := filepath.Join(i.dir, IdentityFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return false
	}
	var id Identity
	if err == nil {
		err = UnsealJSON(path, data, &id)
	}
	if err != nil {
		i.damaged(path, err)
	}
	i.NodeID, i.InstanceID, i.ClusterID = id.NodeID, id.InstanceID, id.ClusterID
	i.later = id.LogVersion > fsm.LastVersion
	return true
}

// findSnapshots lists the snapshots that were finished.
func (i *Inspection) findSnapshots() error {
	dir := filepath.Join(i.dir, SnapshotsDir)
	metas, err := readSnapshots(dir, func(name string, err error) {
		i.damaged(filepath.Join(dir, name, snapshotMetaFile), err)
	})
	for _, m := range slices.Backward(metas) {
		i.Snapshots = append(i.Snapshots, *m)
	}
	return err
}

// damaged classifies an error from reading a file, and records it for [Inspection.Damages].
func (i *Inspection) damaged(path string, err error) Damage {
	d, known := Damage{Path: path, What: err.Error()}, DamagedError{}
	i.later = i.later || OfLaterVersion(err)
	switch {
	case OfLaterVersion(err), i.later && errors.Is(err, fsm.ErrMalformed):
		d.Later = true
	case fromDisk(err):
		d.Unreadable = true
		if failing := (DiskError{}); errors.As(err, &failing) {
			d.Path, d.What = failing.path, failing.err.Error()
		}
	case errors.As(err, &known):
		d = Damage{Path: known.Path, What: known.What}
		if known.Err != nil {
			d.What += fmt.Sprintf(" (%v)", known.Err)
		}
	}
	i.damages = append(i.damages, d)
	return d
}

// OfLaterVersion reports whether err means that data is intact but needs a later version.
func OfLaterVersion(err error) bool {
	entry, state := fsm.LaterError{}, new(snapshot.VersionError)
	return errors.As(err, &entry) || errors.As(err, &state)
}

// Damages returns the damage found so far.
func (i *Inspection) Damages() []Damage { return i.damages }

// Bounds returns the first and the last index of the log, or zeros if there is no log.
func (i *Inspection) Bounds() (first, last uint64) {
	if i.log == nil {
		return 0, 0
	}
	return i.log.bounds()
}

// Close lets a node use the directory again.
func (i *Inspection) Close() {
	if i.log != nil {
		i.log.Close()
	}
	if i.lock != nil {
		i.lock.Close()
	}
}
