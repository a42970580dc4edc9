package health

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Report is what a node measures about itself. It travels as JSON in pings, so the names of its fields
// never change.
type Report struct {
	// Most of the time, the node's fsyncs have recently taken at least FsyncLow and at most FsyncHigh. Both are
	// zero if the node has not measured them.
	FsyncLow  time.Duration `json:",omitempty"`
	FsyncHigh time.Duration `json:",omitempty"`

	Work      time.Duration `json:",omitempty"` // how long the node has recently taken to store or apply an entry; see [Meter.Recent]
	RoundTrip time.Duration `json:",omitempty"` // the time in which it reaches enough followers for a quorum

	// Preparing is true if the node is elected, but does not serve yet. It first has to commit an entry.
	// It is also true if the node cannot write to its log: a leader then steps down without telling its followers.
	Preparing bool `json:",omitempty"`

	Unreached []member.ID   `json:",omitempty"` // the voters that the node has failed to connect to, or to send a large request to
	SlowLinks []Link        `json:",omitempty"` // the node's links to voters that exceed a supported limit
	Stalled   time.Duration `json:",omitempty"` // how long the node, as the leader, has been overdue with a write
	Resting   bool          `json:",omitempty"` // whether the node has recently given way, so that no leader should give way to it

	Lossy       []member.ID `json:",omitempty"` // those of Unreached that accept a connection, on which a large request then gets lost
	StillLinked []member.ID `json:",omitempty"` // the others of Unreached, if an old connection to them still works
	Rejections  []Rejection `json:",omitempty"` // those of Unreached for which a certificate is to blame

	Damaged []string `json:",omitempty"` // the files that would keep the node from starting again
}

// Rejection is a connection to a peer that fails because one side rejects the other's certificate.
type Rejection struct {
	Peer member.ID
	Text string // describes the problem and its remedy to an operator
}

const (
	// These are the limits of the supported hardware.
	maxFsync     = time.Second
	maxRoundTrip = 300 * time.Millisecond

	// harmlessFsync is the time below which a disk is never slow, however fast the others are.
	harmlessFsync = 100 * time.Millisecond
)

// beyond reports whether a time clearly exceeds a supported limit. A measurement also includes other work, such as
// the write before an fsync.
func beyond(limit, measured time.Duration) bool { return measured > limit+limit/4 }

// measured reports whether the node has measured its disk.
func (r Report) measured() bool { return r.FsyncHigh > 0 }

func (r Report) exceedsLimit() bool { return beyond(maxFsync, r.FsyncLow) }

// FarSlowerThan compares the best case of one disk with the worst case of another, so that noise does not
// make either look slower.
func (r Report) FarSlowerThan(other Report) bool {
	otherWorks := other.measured() && !other.exceedsLimit()
	beyondNoise := r.FsyncLow >= noiseFactor(r.FsyncLow)*other.FsyncHigh
	return r.FsyncLow >= harmlessFsync && otherWorks && beyondNoise
}

// OftenFarSlowerThan compares the worst cases of two disks, so it also sees one that is slow only at times.
func (r Report) OftenFarSlowerThan(other Report) bool {
	return Report{FsyncLow: r.FsyncHigh}.FarSlowerThan(other)
}

// noiseFactor returns how many times as fast as a slow node another must be to count as faster.
func noiseFactor(slow time.Duration) time.Duration {
	if beyond(maxFsync, slow) {
		return 2 // Beyond the supported limit, a smaller gain is worth having.
	}
	return 4
}

// StepTime returns the time of a request with one fsync on the given hardware, up to the supported limits.
func StepTime(fsync, roundTrip time.Duration) time.Duration {
	return min(fsync, maxFsync) + min(roundTrip, maxRoundTrip)
}
