package health

import (
	"sync"
	"time"
)

// meterSeconds is how far a [Meter] looks back.
const meterSeconds = 40

// Meter sums up recent work: a node's share of each write, which is the same on a leader and on its followers, or
// the transfers on one link. The zero value is ready to use.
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

// Record notes how long it took to store, apply or transfer entries, and how many bytes of messages crossed the network.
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

// BytesPerSecond returns the rate of the last 30 seconds' transfers, or 0 if they were too brief to rule out a hiccup.
func (m *Meter) BytesPerSecond(now time.Time) int {
	sum := m.sum(now, 0, meterSeconds*3/4)
	took := time.Duration(sum.took)
	if took < Patience {
		return 0
	}
	return int(float64(sum.bytes) / took.Seconds())
}
