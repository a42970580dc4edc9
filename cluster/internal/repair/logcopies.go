package repair

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
)

// This file looks for other local copies of a payload, such as in the Raft log, when the node cannot read
// the payload from its payload file.

// NeedsEntries reports whether the entries from first to last must stay in the log, because they may
// contain the last good copy of a payload.
func (r *Repairer) NeedsEntries(first, last uint64) bool {
	if r.cfg.Replica.Shared().PayloadSizes().Placed == 0 {
		return false
	}
	pace := diskspace.PaceRead(r.cfg.Store.Log.Path, r.cfg.Tasks.Stopping())
	needed := replica.BatchesBetween(r.cfg.Store.Log, first, last).Needed(r.cfg.Replica.Shared().Image(), pace)
	if needed && r.keptLog.Allow(time.Minute) {
		r.cfg.Log.Warn("keeping old log entries until a damaged payload file has been repaired from them")
	}
	return needed
}

// spares looks for a local replacement for each payload that this node could not read from its file. It
// prefers a copy in the log, and otherwise reads the file again. The file may hold only a guess: bytes
// that match the payload's length and checksum, but are not known to belong to the message. spares returns
// such bytes with the code copyGuessed.
func (r *Repairer) spares(want []fsm.Stored) []copyResponse {
	state, identities := r.cfg.Replica.Shared().Image(), make([]backlog.Identity, len(want))
	responses := make([]copyResponse, len(want))
	for i, s := range want {
		birth, exists := state.BirthOf(s.ID)
		if responses[i].code = copyBad; !exists {
			responses[i].code = copyGone
		}
		identities[i] = backlog.Identity{BornMs: birth.AtMs, Bytes: s.Bytes, Sum: s.Sum}
	}
	log, errRange := replica.BatchesOf(r.cfg.Store.Log)
	found, errFind := log.Find(identities)
	for i := range want {
		if found[i] != nil {
			responses[i] = copyResponse{copyFollows, found[i]}
		} else if errRange != nil || errFind != nil {
			responses[i].code = copyFailed
		} else if b, guessed := backlog.Reread(&want[i].Placed); guessed {
			responses[i] = copyResponse{copyGuessed, b}
		} else if b != nil {
			responses[i] = copyResponse{copyFollows, b}
		}
	}
	return responses
}
