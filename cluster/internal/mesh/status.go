package mesh

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/fsm"
)

// Status is what nodes report to each other in pings and pongs, twice a second. It travels as
// JSON, so the names of its fields, including nested ones, are part of the peer protocol.
type Status struct {
	Applied uint64 // index of the last entry applied
	Commit  uint64 // index of the last entry that the sender knows to be committed
	Last    uint64 // index of the last entry in the log
	ClockMs int64
	Full    bool                 `json:",omitempty"` // the sender's disk is too full for any write
	Saving  bool                 `json:",omitempty"` // the sender is taking a snapshot
	Settled bool                 `json:",omitempty"` // the sender has recorded in its data directory that it is a member
	Removed bool                 `json:",omitempty"` // set by the leader if the receiver is no longer a member
	Hashes  []replica.HashSample `json:",omitempty"`

	Obstacle Obstacle `json:",omitzero"` // why the sender cannot keep up with the log, if it knows

	Health health.Report `json:",omitzero"`

	ManualUpgrade bool `json:",omitempty"` // the sender holds upgrades until an operator finishes them

	Resources
	CopyStatus
	PayloadStatus
	AddressStatus

	Knows     fsm.Version    `json:"LastOp,omitempty"` // the latest log version that the sender supports
	Floor     fsm.Version    `json:",omitempty"`       // the earliest log version at which the sender serves, or 0 if it serves at any
	Noted     fsm.Version    `json:",omitempty"`       // the log version that the sender's data directory records
	Adopted   fsm.Version    `json:",omitempty"`       // the log version that the cluster has switched to, according to the sender's state
	LastFrame peer.FrameType `json:",omitempty"`       // the highest type of peer request or response that the sender supports
	LogTimeMs int64          `json:",omitempty"`       // the time with which the sender would stamp log entries, or 0 if it does not trust that time
	Version   string         `json:",omitempty"`
	API       string         `json:",omitempty"` // API and Gossip are the sender's listen addresses. An empty host stands for the host of its peer address.
	Gossip    string         `json:",omitempty"`
	Note      string         `json:",omitempty"` // a short text that the sender shares with the other members; see Config.Note in package cluster
}

// ServesBelow reports whether the sender keeps its cluster running at a log version before floor.
func (v *Status) ServesBelow(floor fsm.Version) bool { return max(v.Floor, v.Noted) < floor }

// Serves reports whether the sender, which must be the leader, serves requests. One that has applied nothing has
// restarted since its election.
func (v *Status) Serves() bool { return !v.Health.Preparing && v.Applied > 0 }

func (v *Status) process() peer.Process {
	return peer.Process{Started: v.start(), LastFrame: v.LastFrame, LogVersion: v.Knows}
}

// Resources is a node's memory and disk use, as it reports them to its peers.
type Resources struct {
	Lacks      string `json:",omitempty"` // the exhausted resource, if any; see [fsm.FullNode]
	Memory     int64  `json:",omitempty"` // the limit, in bytes
	MemoryUsed int64  `json:",omitempty"`
	Disk       uint64 `json:",omitempty"` // the size of the data disk, in bytes
	DiskFree   uint64 `json:",omitempty"`
	DiskOld    uint64 `json:",omitempty"` // the space that old data takes; see [storage.OldData]

	MemoryClients int64 `json:",omitempty"` // the memory of connections and requests

	DiskRefuses bool `json:",omitempty"` // the disk refuses writes, although it reports free bytes

	DiskReserve  uint64 `json:",omitempty"`
	DiskSnapshot int64  `json:",omitempty"` // the expected size of the node's next snapshot
	DiskWritten  int64  `json:",omitempty"` // the part of that snapshot that is on the disk already
}

// PayloadStatus is what a node reports about the payloads that it lacks; see [backlog.Health].
type PayloadStatus struct {
	MissingBytes        int64 `json:",omitempty"`
	PartialPayloads     bool  `json:",omitempty"`
	UnavailablePayloads int   `json:",omitempty"`
	RepairFails         bool  `json:",omitempty"` // whether the node has payloads that it can neither read nor replace
}

// View is a peer's last status, with what this node derives from it.
type View struct {
	Status
	At      time.Time     // when the status arrived
	RTT     time.Duration // the ping's round-trip time
	Lag     uint64        // how many entries the peer is behind this node
	Behind  Obstacle      // why the peer does not keep up with the log, as this node judges it; Status.Obstacle is the peer's own report
	Offset  time.Duration // how far the peer's clock is ahead of this node's
	Differs bool          // whether the peer's state differs from this node's at the same index
}

// Lags reports whether a member is too far behind to count as healthy.
func (v View) Lags() bool { return v.Behind.Reason != "" }

// Now estimates the current time on the peer's wall clock.
func (v *View) Now() time.Time { return time.UnixMilli(v.ClockMs).Add(v.RTT/2 + time.Since(v.At)) }

// LogTime estimates the time with which the peer would stamp a log entry now. It returns zero if the peer
// reported no such time.
func (v *View) LogTime() time.Time {
	if v.LogTimeMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(v.LogTimeMs).Add(v.RTT/2 + time.Since(v.At))
}

// SupportsVersion reports whether the process at the other end of a link supports the log version v. If
// so, it also understands the queries and administrative requests that v introduced.
func SupportsVersion(l *peer.Link, v fsm.Version) bool { return v <= l.Process().LogVersion }
