package stalecopy

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Standing says whether a process has taken part in the cluster since it started.
// The values are sent to peers.
type Standing uint8

const (
	Unreported  Standing = 0 // It runs a release that does not report its standing.
	Provisional Standing = 1 // It restarted and has not known a leader yet.
	Established Standing = 2 // It has known a leader, or it started without data.
)

// Verdict is one node's answer to the question whether a process may act as a member.
type Verdict uint8

const (
	Accept    Verdict = iota + 1
	Wait              // Another process may take precedence. The caller should ask again.
	Stale             // Its directory lacks entries or a start that the member had.
	Duplicate         // Another process is running as this member.
)

// Objects reports whether the verdict rejects the process.
func (v Verdict) Objects() bool { return v == Stale || v == Duplicate }

// Report is what a process says about itself.
type Report struct {
	Member    member.ID
	Start     int64   // Identifies the process. It is 0 for the first release, which cannot be checked.
	Starts    []int64 // The recent starts that its directory remembers, oldest first.
	Standing  Standing
	HasLeader bool   // Whether it currently knows a leader.
	Base      uint64 // The last log index when it started.
	Last      uint64 // The last log index now.
	Applied   uint64
	Memory    int64 // Its memory limit in bytes, or 0 if unknown.
}

// Record is what a node remembers about a member across its own restarts.
type Record struct {
	Start   int64  `json:"start"`             // The latest start that took part in the cluster.
	Applied uint64 `json:"applied"`           // The highest index it applied, which was on its disk.
	Memory  int64  `json:"memory,omitempty"`  // Its memory limit in bytes.
	Address string `json:"address,omitempty"` // The peer address of that start.
}

// lacks reports whether the process started on a directory that is older than what this node remembers
// of the member. It compares the log as it was when the process started, because a stale copy that has
// written entries of its own since then can reach any index.
func (r Report) lacks(known Record) bool {
	switch {
	case len(r.Starts) == 0, r.Start == known.Start:
		return false
	case r.latestStart() == known.Start:
		// The process could not save its start, so the record may include this very process's
		// progress. Compare its current log instead.
		return r.Last < known.Applied
	}
	missedStart := known.Start >= r.Starts[0] && !slices.Contains(r.Starts, known.Start)
	return missedStart || r.Base < known.Applied
}

// latestStart equals Start unless the process could not write its start to disk.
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
