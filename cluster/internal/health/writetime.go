package health

import (
	"fmt"
	"sync"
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

// farLongerThan requires a margin only for the local time, which varies far more than the shortest round trip.
func (t WriteTime) farLongerThan(offer WriteTime) bool {
	saving := WriteTime{t.Local - offer.Local, t.Network - offer.Network}
	beyondNoise := t.total() >= noiseFactor(t.Local)*offer.Local+offer.Network
	tooDistant := excessive(t.Network) // That is no noise, however slow the disks are.
	return (beyondNoise || tooDistant) && !saving.Harmless()
}

// meterSeconds is how far a [Meter] looks back.
const meterSeconds = 40

// Meter measures a node's share of the work for each write, which is the same on a leader and on its followers.
// The zero value is ready to use.
type Meter struct {
	mu      sync.Mutex
	origin  time.Time
	seconds [meterSeconds]tally
}

// tally sums up the work that ended in one second, or in several.
type tally struct {
	second       int
	took, square float64
	bytes        int
}

// mean weights each time by its length, because a long one holds up all the writes that arrive meanwhile.
func (t tally) mean() time.Duration { return time.Duration(t.square / max(t.took, 1)) }

// Record notes how long it took to store or apply entries, and how many bytes of messages crossed the network.
func (m *Meter) Record(now time.Time, took time.Duration, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.origin.IsZero() {
		m.origin = now
	}
	second := m.secondOf(now)
	t := &m.seconds[second%meterSeconds]
	if t.second != second {
		*t = tally{second: second}
	}
	t.took += float64(took)
	t.square += float64(took) * float64(took)
	t.bytes += bytes
}

func (m *Meter) secondOf(t time.Time) int { return max(int(t.Sub(m.origin)/time.Second), 0) }

// sum adds up the seconds whose age is at least from and less than to.
func (m *Meter) sum(now time.Time, from, to int) (sum tally) {
	m.mu.Lock()
	defer m.mu.Unlock()
	current := m.secondOf(now)
	for _, t := range m.seconds {
		if age := current - t.second; from <= age && age < to {
			sum.took += t.took
			sum.square += t.square
			sum.bytes += t.bytes
		}
	}
	return sum
}

// Recent returns the mean time of the last ten seconds.
func (m *Meter) Recent(now time.Time) time.Duration { return m.sum(now, 0, meterSeconds/4).mean() }

// Lasting returns the shortest mean time of three periods, so that neither a hiccup nor a spell that has ended
// counts. It skips the latest two seconds, which the other nodes may not have reported yet.
func (m *Meter) Lasting(now time.Time) time.Duration {
	latest, earlier, earliest := m.sum(now, 2, 4), m.sum(now, 4, meterSeconds/2), m.sum(now, meterSeconds/2, meterSeconds)
	return min(latest.mean(), earlier.mean(), earliest.mean())
}

// Distance returns the part of a recent round trip that load cannot explain. If the traffic could fill a slow link,
// pings may have queued behind it, and only the link's shortest round trip is certain.
func (m *Meter) Distance(now time.Time, recent, shortest time.Duration) time.Duration {
	loaded := m.sum(now, 0, meterSeconds/4).bytes >= minBytesPerSecond
	if loaded && !excessive(recent) {
		return min(recent, shortest)
	}
	return recent
}
