package cluster

import (
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// This file keeps the names that the first release exported from this package.

// Discovery finds other nodes.
//
// Deprecated: Use [discovery.Service].
type Discovery = discovery.Service

// GossipConfig configures discovery by gossip.
//
// Deprecated: Use [discovery.GossipConfig].
type GossipConfig = discovery.GossipConfig

// Hub connects the nodes of one process.
//
// Deprecated: Use [discovery.Hub].
type Hub = discovery.Hub

// Peer is a node that discovery found.
//
// Deprecated: Use [discovery.Peer].
type Peer = discovery.Peer

// Damage describes a damaged file.
//
// Deprecated: Use [storage.Damage].
type Damage = storage.Damage

// Inspection reads a data directory.
//
// Deprecated: Use [storage.Inspection].
type Inspection = storage.Inspection

// LogEntry is an entry of the Raft log.
//
// Deprecated: Use [storage.LogEntry].
type LogEntry = storage.LogEntry

// Remains is a surviving data directory from which a lost cluster can be recovered.
//
// Deprecated: Use [storage.Remains].
type Remains = storage.Remains

// Restoration restores a backup.
//
// Deprecated: Use [storage.Restoration].
type Restoration = storage.Restoration

// The kinds of log entries.
//
// Deprecated: Use [storage.EntryBatch] and the constants beside it.
const (
	EntryBatch         = storage.EntryBatch
	EntryConfiguration = storage.EntryConfiguration
	EntryNoop          = storage.EntryNoop
	EntryOther         = storage.EntryOther
	EntryDamaged       = storage.EntryDamaged
)

// The log stores.
//
// Deprecated: Use [storage.WAL] and [storage.Bolt].
const (
	LogStoreWAL  = storage.WAL
	LogStoreBolt = storage.Bolt
)

// ErrRemoved says that this node was removed from its cluster.
//
// Deprecated: Use [storage.ErrRemoved].
var ErrRemoved = storage.ErrRemoved

// NewHub returns a hub without nodes.
//
// Deprecated: Use [discovery.NewHub].
func NewHub() *Hub { return discovery.NewHub() }

// Examine opens a data directory in order to recover a cluster from it.
//
// Deprecated: Use [storage.Examine].
func Examine(dir string) (*Remains, error) { return storage.Examine(dir) }

// Inspect opens a data directory for reading.
//
// Deprecated: Use [storage.Inspect].
func Inspect(dir string) (*Inspection, error) { return storage.Inspect(dir) }
