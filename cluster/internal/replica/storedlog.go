package replica

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// StoredLog reads the Raft log. Its Read method returns an error for a damaged entry instead of stopping
// the node.
type StoredLog interface {
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	Read(index uint64, l *raft.Log) error
}

// BatchesOf returns a reader for all entries that are currently in the log.
func BatchesOf(log StoredLog) (backlog.Log, error) {
	first, errFirst := log.FirstIndex()
	last, errLast := log.LastIndex()
	return BatchesBetween(log, first, last), errors.Join(errFirst, errLast)
}

// BatchesBetween returns a reader for the log entries from first to last. The reader returns a nil batch
// for an entry that is damaged or has no commands.
func BatchesBetween(log StoredLog, first, last uint64) backlog.Log {
	return backlog.Log{First: first, Last: last, Read: func(index uint64) (*fsm.Batch, error) {
		var l raft.Log
		var batch fsm.Batch
		switch err := log.Read(index, &l); {
		case errors.As(err, new(storage.DiskError)) && !rawdisk.Unreadable(err):
			return nil, err
		case err != nil || l.Type != raft.LogCommand || batch.Decode(l.Data, asString(l.Data)) != nil:
			return nil, nil
		}
		return &batch, nil
	}}
}
