package cluster

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file looks for other local copies of a payload that the node cannot read from its file.

// storedLog reads the Raft log without stopping the node over a damaged entry.
type storedLog interface {
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	Read(index uint64, l *raft.Log) error
}

// batchesOf returns all entries that the log has now.
func batchesOf(log storedLog) (backlog.Log, error) {
	first, errFirst := log.FirstIndex()
	last, errLast := log.LastIndex()
	return batchesBetween(log, first, last), errors.Join(errFirst, errLast)
}

func batchesBetween(log storedLog, first, last uint64) backlog.Log {
	return backlog.Log{First: first, Last: last, Read: func(index uint64) (*fsm.Batch, error) {
		var l raft.Log
		var batch fsm.Batch
		switch err := log.Read(index, &l); {
		case errors.As(err, new(storage.DiskError)):
			return nil, err
		case err != nil || l.Type != raft.LogCommand || batch.DecodeShared(l.Data, asString(l.Data)) != nil:
			return nil, nil
		}
		return &batch, nil
	}}
}

// needsEntries reports whether old entries must stay in the log, because they may have the last
// good copy of a payload.
func (n *Node) needsEntries(first, last uint64) bool {
	if n.replica == nil || n.replica.shared().PayloadSizes().Placed == 0 { // There is no replica while the directory is opened.
		return false
	}
	needed := batchesBetween(n.store.Log, first, last).Needed(n.replica.shared().Image())
	if needed && n.repair.keptLog.allow() {
		n.log.Warn("keeping old log entries until a damaged payload file has been repaired from them")
	}
	return needed
}

// spares returns this node's fallback for each payload that it could not read: a copy in the
// log, or a guess.
func (r *repairer) spares(want []fsm.Stored) []copyAnswer {
	state, identities := r.replica.shared().Image(), make([]backlog.Identity, len(want))
	answers := make([]copyAnswer, len(want))
	for i, s := range want {
		birth, exists := state.BirthOf(s.ID)
		if answers[i].code = copyBad; !exists {
			answers[i].code = copyGone
		}
		identities[i] = backlog.Identity{BornMs: birth.AtMs, Bytes: s.Bytes, Sum: s.Sum}
	}
	log, errRange := batchesOf(r.store.Log)
	found, errFind := log.Find(identities)
	for i := range want {
		if found[i] != nil {
			answers[i] = copyAnswer{copyFollows, found[i]}
		} else if errRange != nil || errFind != nil {
			answers[i].code = copyFailed
		} else if b, guessed := backlog.Reread(&want[i].Placed); guessed {
			answers[i] = copyAnswer{copyGuessed, b}
		} else if b != nil {
			answers[i] = copyAnswer{copyFollows, b}
		}
	}
	return answers
}
