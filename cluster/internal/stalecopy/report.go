package stalecopy

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Standing says whether a process has taken part in the cluster since it started.
// The values are sent to peers.
type Standing uint8

const (
	Provisional Standing = 1 // The process restarted on existing data, and has not learned of a leader since.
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

// Objects reports whether the verdict forbids the process to act as a member, because its data directory
// is outdated or another process runs as that member.
func (v Verdict) Objects() bool { return v == Stale || v == Duplicate }

// Report is what a process tells other nodes about itself. They use it to detect a process that runs on an
// outdated data directory, or a second process that runs as the same member.
type Report struct {
	Member    member.ID
	Start     int64   // The start number, which identifies the process and grows with every restart.
	Starts    []int64 // The recent start numbers that the process's data directory records, oldest first.
	Standing  Standing
	HasLeader bool   // Whether it currently knows a leader.
	Base      uint64 // The process's last log index at the time the process started.
	Last      uint64 // The last log index now.
	Applied   uint64
	Memory    int64 // The process's memory limit in bytes, or 0 if unknown.
}

// Record is what a node remembers about a member across its own restarts.
type Record struct {
	Start   int64  `json:"start"`             // The start number of the member's latest process to take part in the cluster; see [Report.Start].
	Applied uint64 `json:"applied"`           // The highest log index that the member is known to have applied, and therefore had on its disk.
	Memory  int64  `json:"memory,omitempty"`  // The member's memory limit in bytes.
	Address string `json:"address,omitempty"` // The peer address of the process that Start identifies.
}

// lacks reports whether the process that sent r started on an outdated copy of a member's data directory.
// The argument known is what this node remembers about that member. The check normally uses the last log
// index from when the process started. The current index would prove nothing, because a process on an
// outdated copy can reach any index by writing entries of its own.
func (r Report) lacks(known Record) bool {
	switch {
	case len(r.Starts) == 0, r.Start == known.Start:
		return false
	case r.latestStart() == known.Start:
		// The latest start that the data directory records is the one in known, so the reporting process failed to
		// write its own start number to disk. The record in known may then describe this same process, and
		// known.Applied may include entries that it applied after it started. Compare known.Applied with the
		// process's current last index instead of its last index at startup.
		return r.Last < known.Applied
	}
	missedStart := known.Start >= r.Starts[0] && !slices.Contains(r.Starts, known.Start)
	return missedStart || r.Base < known.Applied
}

// latestStart returns the number of the most recent process start that is recorded in the reporting
// process's data directory. It equals r.Start, the number of that process's own start, unless the process
// could not write that number to disk.
func (r Report) latestStart() int64 { return r.Starts[len(r.Starts)-1] }

// outranks reports whether the process that sent r takes precedence over another process that claims to be
// the same member. Every node must choose the same process, so the order depends only on what the two
// processes report.
func (r Report) outranks(other Report) bool {
	switch {
	case (r.Standing == Provisional) != (other.Standing == Provisional):
		return other.Standing == Provisional
	case r.Base != other.Base:
		return r.Base > other.Base
	}
	return r.Start < other.Start
}
