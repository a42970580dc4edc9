package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Restoration configures how a backup is restored into a new cluster.
type Restoration struct {
	NodeID   string // the id of the cluster's first node
	DataDir  string // must be absent or empty, unless Replace is set
	LogStore string // as in [Config]
	Replace  bool   // move an existing data directory aside
}

// Restore bootstraps a single-node cluster from a backup. The leases and message handles that the old
// cluster issued are invalid in the new cluster, and its queue and message ids are not reused; see
// [fsm.Machine.Succeed]. If Restore moves an existing directory aside, it returns that directory's new
// path as the second result. After an error, nothing has changed.
func (r Restoration) Restore(m *fsm.Machine) (clusterID, aside string, err error) {
	return r.RestoreFrom(context.Background(), func(func(*fsm.Machine) error) (*fsm.Machine, error) { return m, nil })
}

// RestoreFrom is like [Restoration.Restore], but the backup need not fit into memory. It calls load once
// it knows that the directory is usable. If the backup left out a damaged payload, that message is
// discarded.
func (r Restoration) RestoreFrom(ctx context.Context, load Loader) (clusterID, aside string, err error) {
	if err := (&Config{NodeID: r.NodeID, Dir: r.DataDir, LogStore: r.LogStore}).complete(); err != nil {
		return "", "", err
	}
	to, err := findSite(r.DataDir)
	replaces := errors.As(err, new(notEmptyError)) && r.Replace
	if replaces {
		lock, err := lockDir(r.DataDir)
		if err != nil {
			return "", "", err
		}
		defer lock.Close()
		if err := checkMovable(filepath.Clean(r.DataDir)); err != nil {
			return "", "", err
		}
		to, err = siteBeside(filepath.Clean(r.DataDir))
		if err != nil {
			return "", "", err
		}
	} else if err != nil {
		return "", "", err
	}
	defer to.abandon()
	m, err := loadInto(ctx, to.building, load, nil)
	if err != nil {
		return "", "", err
	}
	if m.ClusterID() == "" {
		return "", "", errors.New("the backup has no cluster ID")
	}
	s := succession{m: m, nodeID: r.NodeID, logStore: r.LogStore, lastIndex: m.AppliedIndex(), lastTerm: 1}
	if clusterID, err = s.Found(to.building); err != nil {
		return "", "", err
	}
	if err := ownerOf(r.DataDir, filepath.Dir(to.dir)).take(to.building, "."); err != nil {
		return "", "", err
	}
	if replaces {
		aside = to.dir + time.Now().UTC().Format(".20060102T150405.000Z")
		if err := os.Rename(to.dir, aside); err != nil {
			return "", "", mounted(err, to.dir)
		}
	}
	if err := to.settle(); err != nil {
		if replaces {
			err = errors.Join(err, os.Rename(aside, to.dir))
		}
		return "", "", err
	}
	return clusterID, aside, nil
}

// checkMovable returns an error if dir is a mount point, because a mount point cannot be renamed. The
// restore calls it before building anything beside dir. It detects a mount point by hard-linking a file
// into the parent directory, which fails across file systems. It ignores any other failure of the link,
// because the restore itself reports those.
func checkMovable(dir string) error {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return err
	}
	probe := dir + ".probe.tmp"
	switch err := os.Link(filepath.Join(dir, lockFile), probe); {
	case err == nil:
		return os.Remove(probe)
	case errors.Is(err, syscall.EXDEV):
		return mounted(err, dir)
	}
	return nil
}

// mounted replaces an error that shows dir to be a mount point with advice for the operator. It returns
// any other error unchanged.
func mounted(err error, dir string) error {
	if errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EXDEV) {
		return fmt.Errorf("%s is a mount point and cannot be moved aside: move its contents elsewhere first, or choose a new directory inside it and start the node with that as --data", dir)
	}
	return err
}
