package health

import (
	"fmt"
	"time"
)

// WriteTime is how long a write takes under some leader. It leaves out the time in queues and on busy links,
// because load would add that under any leader.
type WriteTime struct {
	Local   time.Duration // to store or apply an entry
	Network time.Duration // the round trip to a quorum
}

// LeastWriteTime returns the time that this node's writes certainly take. The arguments are [Meter.Lasting], the
// round trip to a quorum, and how long a goroutine waits for a CPU.
func (r Report) LeastWriteTime(work, roundTrip, cpuWait time.Duration) WriteTime {
	// A leader needs more CPU time than a follower, so its successor would wait as long.
	busy := wakeupsPerCommit * cpuWait
	return WriteTime{Local: max(work-busy, r.slowFsync()), Network: max(roundTrip-busy, 0)}
}

// slowFsync returns the time of an fsync, or 0 if it is harmless. It shows within seconds, and without any traffic.
func (r Report) slowFsync() time.Duration {
	if r.FsyncLow < harmlessFsync {
		return 0
	}
	return r.FsyncLow
}

// String describes the time of a leader to an operator.
func (t WriteTime) String() string {
	return fmt.Sprintf("it needs %v to store or apply an entry, and %v to reach a quorum", t.Local.Round(time.Millisecond), t.Network.Round(time.Millisecond))
}

// Harmless reports whether no other leader could save enough time to be worth an election.
func (t WriteTime) Harmless() bool { return t.total() < harmlessFsync/2 }

func (t WriteTime) total() time.Duration { return t.Local + t.Network }

// farLongerThan requires a margin for both parts, because jitter makes equal nodes differ. The margin for the network
// is the smaller one, since the shortest round trip varies far less than the local time.
func (t WriteTime) farLongerThan(offer WriteTime) bool {
	saving := WriteTime{t.Local - offer.Local, t.Network - offer.Network}
	withMargin := WriteTime{noiseFactor(t.Local) * offer.Local, offer.Network * 3 / 2}
	beyondNoise := t.total() >= withMargin.total()
	tooDistant := excessive(t.Network) // That is no noise, however slow the disks are.
	return (beyondNoise || tooDistant) && !saving.Harmless()
}
