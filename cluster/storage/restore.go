package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spoolraft/spoolraft/fsm"
)

// Restoration configures how a backup is restored into a new cluster.
type Restoration struct {
	NodeID   string // the id of the cluster's first node
	DataDir  string // must be absent or empty, unless Replace is set
	LogStore string // as in [Config], but defaults to the store of the data that is replaced
	Replace  bool   // replace the old cluster, and move any existing data into a subdirectory
	Isolated bool   // make a copy for a drill, which replaces no cluster; see [Identity.Isolated]
}

// Restore bootstraps a single-node cluster from a backup. The leases and message handles that the old
// cluster issued are invalid in the new cluster, and its queue and message ids are not reused; see
// [fsm.Machine.Succeed]. If Restore moves existing data aside, it returns that data's new path as the
// second result. After an error other than [ErrUnfinished], nothing has changed.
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
	to, err := openSite(r.DataDir, r.Replace)
	if err != nil {
		return "", "", err
	}
	defer to.close()
	if r.Isolated && !fitsADrill(to.dir) {
		return "", "", fmt.Errorf("%s belongs to a real node, which an isolated copy must not replace: choose another directory", r.DataDir)
	}
	m, err := loadInto(ctx, to.building, load, nil)
	if err != nil {
		return "", "", err
	}
	if m.ClusterID() == "" {
		return "", "", errors.New("the backup has no cluster ID")
	}
	s := succession{m: m, nodeID: r.NodeID, logStore: r.LogStore, lastIndex: m.AppliedIndex(), lastTerm: 1, isolated: r.Isolated}
	if r.LogStore == "" && Exists(filepath.Join(to.dir, BoltFile)) {
		s.logStore = Bolt
	}
	if r.Replace && !r.Isolated {
		s.replaces = replacedIn(to.dir, r.NodeID, m.ClusterID())
	}
	if clusterID, err = s.bootstrap(to.building); err != nil {
		return "", "", err
	}
	if err := ownerOf(r.DataDir, filepath.Dir(to.dir)).take(to.building, "."); err != nil {
		return "", "", err
	}
	if aside, err = to.settle(); err != nil {
		return "", "", err
	}
	return clusterID, aside, nil
}

// InspectReplaced opens the data that the restore replaces, or returns nil if there is none. Only the loader of
// [Restoration.RestoreFrom] may call it. The restore has then locked the directory and finished any interrupted
// swap, so this is exactly the data that it moves aside.
func (r Restoration) InspectReplaced() (*Inspection, error) {
	if !holdsData(r.DataDir) {
		return nil, nil
	}
	return inspect(r.DataDir, nil)
}

// IsIsolated reports whether dir holds a copy for a drill; see [Restoration.Isolated].
func IsIsolated(dir string) bool {
	id, err := readIdentity(dir)
	return err == nil && id.Isolated
}

// IsUnstarted reports whether dir holds restored or recovered data that has never served.
func IsUnstarted(dir string) bool {
	id, err := readIdentity(dir)
	return err == nil && id.Unstarted
}

// fitsADrill reports whether dir is absent, empty or the directory of an earlier drill.
func fitsADrill(dir string) bool {
	empty, _ := isEmpty(dir)
	return empty || IsIsolated(dir)
}
