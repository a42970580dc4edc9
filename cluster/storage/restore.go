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

// Restoration says where a backup becomes a cluster.
type Restoration struct {
	NodeID   string // of the cluster's first node
	DataDir  string // to be made for it, or there and empty
	LogStore string // as in [Config]
	Replace  bool   // a data directory that is there is moved aside
}

// Restore founds a cluster of one node that goes on from a backup. What was given
// out since, or by the cluster that it was taken of, means nothing in this one: see
// [fsm.Machine.Succeed]. aside is where an older directory went, "" where there was
// none. After an error everything is as before.
func (r Restoration) Restore(m *fsm.Machine) (clusterID, aside string, err error) {
	return r.RestoreFrom(context.Background(), func(func(*fsm.Machine) error) (*fsm.Machine, error) { return m, nil })
}

// RestoreFrom is [Restoration.Restore] for a backup of any size. It calls load once it knows that
// the directory is usable. Messages whose payloads the backup left out are discarded.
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

// checkMovable refuses a mount point before anything is built beside it. A link from a directory
// to its parent then fails as a rename would. Any other failure is left to the restore.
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

// mounted explains why a directory cannot be replaced.
func mounted(err error, dir string) error {
	if errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EXDEV) {
		return fmt.Errorf("%s is a mount point and cannot be moved aside: choose a new directory inside it, or move its contents elsewhere first", dir)
	}
	return err
}
