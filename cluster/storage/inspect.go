package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/durable"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Inspection is the data directory of a stopped node, open to be looked at.
// Nothing in it is changed, and nothing of it needs to be whole: what is damaged
// is told, and the rest is read.
type Inspection struct {
	NodeID, InstanceID, ClusterID string
	Progress                      Progress // may be set before a replay

	dir       string
	lock      *os.File // nil: the directory has none
	log       logReader
	Snapshots []raft.SnapshotMeta // by index
	damages   []Damage
	later     bool           // a later version wrote to the log
	files     *backlog.Files // that snapshots refer to
}

// Damage is something in a data directory that is not as a node left it, or that
// only a later version can read.
type Damage struct {
	Path, What string
	Later      bool // nothing is wrong with it: a later version wrote it
	Unreadable bool // the system returned an I/O error, so the file itself may be intact
}

func (d Damage) String() string { return d.Path + ": " + d.What }

// Inspect opens the data directory of a node that does not run.
func Inspect(dir string) (*Inspection, error) {
	i := &Inspection{dir: dir}
	err := i.open()
	if err != nil {
		i.Close()
		return nil, err
	}
	return i, nil
}

func (i *Inspection) open() (err error) {
	if i.lock, err = lockToRead(i.dir); err != nil {
		return err
	}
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

// newestSnapshot is the last entry that the newest snapshot covers.
func (i *Inspection) newestSnapshot() uint64 {
	if n := len(i.Snapshots); n > 0 {
		return i.Snapshots[n-1].Index
	}
	return 0
}

// checkBase: what the log does not hold any more is in a snapshot.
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

// lockToRead keeps nodes out of dir while it is read.
func lockToRead(dir string) (*os.File, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("%s is not a readable directory", dir)
	}
	f, err := os.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // a copy of what matters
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

// readIdentity reports whether there is one.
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

// damaged notes what is wrong with a file.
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

// OfLaterVersion reports whether bytes are whole, and of a version that is not known
// here.
func OfLaterVersion(err error) bool {
	entry, state := fsm.LaterError{}, new(snapshot.VersionError)
	return errors.As(err, &entry) || errors.As(err, &state)
}

// Damages is what was found damaged so far.
func (i *Inspection) Damages() []Damage { return i.damages }

// Bounds are the first and the last entry of the log, 0 where there is none.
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
