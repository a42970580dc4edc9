package raftview

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// Identity is what the data directory records about this node. All changes to that record must use this
// type.
type Identity struct {
	save func(*storage.Identity) error
	life *lifecycle.Lifecycle
	log  *slog.Logger

	writing sync.Mutex
	saved   atomic.Pointer[storage.Identity] // never changed in place
	retired atomic.Pointer[error]            // why the node has permanently left the cluster; nil if it has not
}

// NewIdentity returns the identity that was loaded from the data directory, to which save writes.
func NewIdentity(save func(*storage.Identity) error, loaded storage.Identity, life *lifecycle.Lifecycle, log *slog.Logger) *Identity {
	i := &Identity{save: save, life: life, log: log}
	i.saved.Store(&loaded)
	return i
}

// Current returns the identity as it was last saved. The caller must not change it.
func (i *Identity) Current() *storage.Identity { return i.saved.Load() }

// Update applies change to the identity and saves the result. If saving fails, the identity stays as it
// was.
func (i *Identity) Update(change func(*storage.Identity)) error {
	i.writing.Lock()
	defer i.writing.Unlock()
	next := *i.Current()
	change(&next)
	if err := i.save(&next); err != nil {
		return err
	}
	i.saved.Store(&next)
	return nil
}

// ClusterID is "" until the node has bootstrapped or joined a cluster.
func (i *Identity) ClusterID() string { return i.Current().ClusterID }

// Joining reports whether the node has asked to join and has not recorded its membership yet.
func (i *Identity) Joining() bool { return i.Current().Joining }

// Retired returns why the node has left the cluster permanently, or nil if it has not.
func (i *Identity) Retired() error {
	if why := i.retired.Load(); why != nil {
		return *why
	}
	return nil
}

// OnRemoved halts the node and marks its data directory so that the node cannot start on it again. It is
// called after the leader has confirmed that the node is no longer a member. It does nothing if the node
// is still joining, because such a node has never been a member and keeps asking to join.
func (i *Identity) OnRemoved(by member.ID) {
	if !i.Joining() {
		i.leave(storage.ErrRemoved, by, func(id *storage.Identity) { id.Removed = true })
	}
}

// Retire marks the data directory as retired and halts the node, because the node could harm the cluster's
// data. For example, it may be running on an outdated copy of its directory.
func (i *Identity) Retire(why storage.Retirement, by member.ID) {
	i.leave(why, by, func(id *storage.Identity) { id.Retired = why })
}

// leave marks the data directory and halts the node. The mark prevents the node from starting on that
// directory again.
func (i *Identity) leave(why error, by member.ID, mark func(*storage.Identity)) {
	if !i.retired.CompareAndSwap(nil, &why) {
		return
	}
	i.life.Tasks().Go(func() {
		i.log.Warn(why.Error(), "by", by)
		if err := i.Update(mark); err != nil {
			i.log.Warn("cannot mark the data directory as retired; if the node starts again, its peers will check it again", "error", err)
		}
		i.life.Halt(fmt.Errorf("node %s: %w", i.Current().NodeID, why))
	})
}
