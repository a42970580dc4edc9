package storage

import (
	"os"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// lastWrite is what [Directory.FindLastWrite] has found among the entries up to an index.
type lastWrite struct {
	searched uint64
	atMs     atomic.Int64
}

// LastWriteMs returns the log time that [Directory.FindLastWrite] has found, or 0.
func (s *Directory) LastWriteMs() int64 { return s.written.atMs.Load() }

// FindLastWrite looks for the last entry that a client caused. If the log no longer has one, it takes the
// snapshot's time, which is no earlier. It reads the files, because a node without a leader does not apply its
// log. It must not be called concurrently.
func (s *Directory) FindLastWrite() {
	first, errFirst := s.Log.FirstIndex()
	last, errLast := s.Log.LastIndex()
	if errFirst != nil || errLast != nil {
		return
	}
	searched := s.written.searched
	s.written.searched = last
	for index := last; index >= first && index > searched; index-- {
		if atMs, ok := s.writeAt(index); ok {
			s.written.atMs.Store(atMs)
			return
		}
	}
	if hasMissedEntries := first == 0 || first > searched+1; hasMissedEntries {
		s.written.atMs.Store(max(s.LastWriteMs(), s.snapshotTimeMs()))
	}
}

// writeAt returns the time of an entry, if it is readable and a client caused it.
func (s *Directory) writeAt(index uint64) (atMs int64, ok bool) {
	var entry raft.Log
	var batch fsm.Batch
	if s.Log.Read(index, &entry) != nil || entry.Type != raft.LogCommand || batch.Decode(entry.Data, "") != nil {
		return 0, false
	}
	return batch.NowMs, slices.ContainsFunc(batch.Commands, isFromAClient)
}

func isFromAClient(c fsm.Command) bool {
	switch c.Op {
	case fsm.OpInit, fsm.OpAdoptRules, fsm.OpResume, fsm.OpWork, fsm.OpDeadLetter:
		return false
	case fsm.OpRenew: // A node renews a lease of no queue when it needs an entry for a snapshot.
		return c.Token.Queue != 0
	}
	return true
}

// snapshotTimeMs returns 0 if there is no readable snapshot.
func (s *Directory) snapshotTimeMs() int64 {
	metas, err := readSnapshots(s.Snapshots.Dir, func(string, error) {})
	if err != nil || len(metas) == 0 {
		return 0
	}
	f, err := os.Open(StatePath(s.Snapshots.Dir, metas[0].ID))
	if err != nil {
		return 0
	}
	defer f.Close()
	header, err := snapshot.ReadHeader(f, new(backlog.Files))
	if err != nil {
		return 0
	}
	return header.NowMs
}
