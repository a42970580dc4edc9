package propose

import "time"

const (
	// targetDelay is how long an accepted command should take at most. It is half of a request's timeout.
	targetDelay = 5 * time.Second
	// paceLife is how long a measurement limits a queue.
	paceLife = 2 * targetDelay
)

// pace limits the bytes that are queued or in flight to what the disks and links complete within
// targetDelay. The zero value sets no limit.
type pace struct {
	open      int // the bytes that are queued or in flight
	completed int // the bytes that have had an outcome so far
	limit     int // 0 unless commands have recently been late
	measured  time.Time
}

// paceMark records a command's arrival. That of a batch has its first command's arrival, and the bytes of all.
type paceMark struct {
	bytes     int
	at        time.Time
	completed int
}

// pacedBytes returns how much an item counts toward the limit. Small commands are exempt, and so are those
// that store nothing: refusing acks would only cause more deliveries.
func pacedBytes(i *Item) int {
	if bytes := i.encodedBytes(); bytes > smallCommandBytes && i.cmd.Stores() {
		return bytes
	}
	return 0
}

func (p *pace) admits(i *Item) bool {
	return p.limit == 0 || p.open < p.limit || pacedBytes(i) == 0 || time.Since(p.measured) > paceLife
}

func (p *pace) enter(i *Item) paceMark {
	bytes := pacedBytes(i)
	if bytes == 0 {
		return paceMark{}
	}
	p.open += bytes
	return paceMark{bytes, time.Now(), p.completed}
}

func (m *paceMark) add(next paceMark) {
	if m.bytes == 0 {
		*m = next
	} else {
		m.bytes += next.bytes
	}
}

// abandon removes commands whose time says nothing about the hardware.
func (p *pace) abandon(m paceMark) { p.open -= m.bytes }

// complete removes commands that have their results, and measures the rate since their arrival.
func (p *pace) complete(m paceMark) {
	if m.bytes == 0 {
		return
	}
	p.open -= m.bytes
	p.completed += m.bytes
	switch took := time.Since(m.at); {
	case took < targetDelay/10:
		p.limit = 0
	case took > targetDelay || p.limit > 0:
		rate := float64(p.completed-m.completed) / took.Seconds()
		p.limit, p.measured = max(int(rate*targetDelay.Seconds()), MaxBatchBytes), time.Now()
	}
}
