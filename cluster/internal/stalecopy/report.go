package stalecopy

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Standing says whether a process has taken part in the cluster since it started.
// The values are sent to peers.
type Standing uint8

const (
	Unreported  Standing = 0 // The process runs a release that does not report its standing.
	Provisional Standing = 1 // The process restarted and has not known a leader yet.
	Established Standing = 2 // The process has known a leader, or it started without data.
)

// Verdict is one node's answer to the question whether a process may act as a member.
type Verdict uint8

const (
	Accept    Verdict = iota + 1
	Wait              // Another process may take precedence. The caller should ask again.
	Stale             // The process's data directory lacks log entries or a restart that this node has recorded for the member.
	Duplicate         // Another process is running as this member.
)

// Objects reports whether the verdict rejects the process.
func (v Verdict) Objects() bool { return v == Stale || v == Duplicate }

// Report is what a process says about itself.
type Report struct {
	Member    member.ID
	Start     int64   // The start number, which identifies the process and grows with every restart. The first release sends 0, so its processes cannot be checked.
	Starts    []int64 // The recent start numbers that the process's data directory records, oldest first.
	Standing  Standing
	HasLeader bool   // Whether it currently knows a leader.
	Base      uint64 // The last log index when it started.
	Last      uint64 // The last log index now.
	Applied   uint64
	Memory    int64 // Its memory limit in bytes, or 0 if unknown.
}

// Record is what a node remembers about a member across its own restarts.
type Record struct {
	Start   int64  `json:"start"`             // The start number of the member's latest process that took part in the cluster.
	Applied uint64 `json:"applied"`           // The highest index that the member applied. That entry was on the member's disk.
	Memory  int64  `json:"memory,omitempty"`  // Its memory limit in bytes.
	Address string `json:"address,omitempty"` // The peer address of the process that Start identifies.
}

// lacks reports whether the process started on a directory that is older than the given record of its
// member. It compares the last log index at the start of the process and not the current one, because a
// stale copy can reach any index by writing entries of its own.
func (r Report) lacks(known Record) bool {
	switch {
	case len(r.Starts) == 0, r.Start == known.Start:
		return false
	case r.latestStart() == known.Start:
		// The process could not write its start number to disk, so it is indistinguishable from the recorded
		// process. The record may therefore include progress that this process made after it started. Compare its
		// current log instead of its log at the start.
		return r.Last < known.Applied
	}
	missedStart := known.Start >= r.Starts[0] && !slices.Contains(r.Starts, known.Start)
	return missedStart || r.Base < known.Applied
}

// latestStart returns the last start number that the process's directory records. It equals r.Start unless
// the process could not write its start to disk.
func (r Report) latestStart() int64 { return r.Starts[len(r.Starts)-1] }

// outranks reports whether r takes precedence over another process of the same member. Every node must
// choose the same process, so the order depends only on what the two report.
func (r Report) outranks(other Report) bool {
	switch {
	case (r.Standing == Provisional) != (other.Standing == Provisional):
		return other.Standing == Provisional
	case r.Base != other.Base:
		return r.Base > other.Base
	}
	return r.Start < other.Start
}
