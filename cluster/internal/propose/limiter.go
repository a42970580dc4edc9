package propose

import (
	"math"
	"time"
)

const (
	// targetDelay is how long an accepted command should take at most. A forwarded command passes two queues,
	// and both must fit into its request's timeout with time to spare.
	targetDelay = 3 * time.Second
	// overloadDelay is the backlog from which a queue is overloaded. Refusing a shorter one would only make busy
	// clients repeat their requests.
	overloadDelay = 5 * time.Second
	// slowCommand is the time from which a command counts as slow.
	slowCommand = 500 * time.Millisecond
	// rateLife is how long a measurement limits a queue.
	rateLife = 10 * time.Second
)

// byteLimiter limits the bytes that are queued or in flight to what the disks and links complete within
// targetDelay. The zero value sets no limit.
type byteLimiter struct {
	open       int     // the bytes that are queued or in flight
	express    int     // the part of them in the express lane
	large      int     // the part of them of the kind [kindLarge]
	completed  int     // the bytes that have had a result so far
	rate       float64 // in bytes per second
	measured   time.Time
	slowSince  arrival // the end of the first slow command, or zero while commands are quick
	overloaded bool    // whether the backlog has reached overloadDelay since then
}

// arrival records when a command arrived, and its size. For a batch, it has the oldest command's time and the bytes of all.
type arrival struct {
	bytes, express, large int
	at                    time.Time
	completed             int
}

// limitedBytes returns how much an item counts toward the limit. Commands that store nothing are exempt,
// because refusing receives and acks would only add to the backlog.
func limitedBytes(i *Item) int {
	if !i.cmd.Stores() {
		return 0
	}
	return i.bytes()
}

// limits reports whether commands are slow enough for the limit to apply.
func (p *byteLimiter) limits() bool {
	if p.slowSince.at.IsZero() {
		return false
	}
	mayBeHiccup := time.Since(p.slowSince.at) < slowCommand // Fast hardware clears its backlog in that time.
	outdated := time.Since(p.measured) > rateLife
	return !mayBeHiccup && !outdated
}

// limit returns the bytes that complete within targetDelay.
func (p *byteLimiter) limit() int {
	if !p.limits() {
		return math.MaxInt32
	}
	return int(min(p.rate*targetDelay.Seconds(), math.MaxInt32))
}

// refuses reports whether further commands must be refused, and notes the start of an overload.
func (p *byteLimiter) refuses() bool {
	if p.open < p.limit() {
		return false
	}
	rateIsKnown := time.Since(p.slowSince.at) >= targetDelay/2 // The start of a burst understates it.
	if rateIsKnown && float64(p.open) >= p.rate*overloadDelay.Seconds() {
		p.overloaded = true
	}
	return p.overloaded
}

// window returns how many bytes may be in flight. The rest stays in the queue, where consumers can overtake it.
func (p *byteLimiter) window() int { return p.limit() / 2 }

func (p *byteLimiter) enter(i *Item) arrival {
	bytes := limitedBytes(i)
	if bytes == 0 {
		return arrival{}
	}
	m := arrival{bytes: bytes, at: time.Now(), completed: p.completed}
	if i.lane == laneExpress {
		m.express = bytes
	}
	if i.kind == kindLarge {
		m.large = bytes
	}
	p.open += m.bytes
	p.express += m.express
	p.large += m.large
	return m
}

func (m *arrival) add(next arrival) {
	if m.bytes == 0 || next.bytes > 0 && next.at.Before(m.at) {
		m.at, m.completed = next.at, next.completed
	}
	m.bytes += next.bytes
	m.express += next.express
	m.large += next.large
}

// abandon removes commands whose time says nothing about the hardware.
func (p *byteLimiter) abandon(m arrival) {
	p.open -= m.bytes
	p.express -= m.express
	p.large -= m.large
}

// complete removes commands that have their outcomes, and measures the rate since their arrival. Only the stored
// bytes count, because a refusal is quick on any hardware.
func (p *byteLimiter) complete(m arrival, stored int) {
	p.abandon(m)
	p.completed += stored
	// Commands that may have overtaken a backlog do not show how long it takes.
	mayHaveOvertaken := m.express == m.bytes && p.open > p.express
	if stored == 0 || mayHaveOvertaken {
		return
	}
	wasHiccup := p.open == 0 && !p.limits() // The backlog has cleared without a limit.
	p.measured = time.Now()
	took := p.measured.Sub(m.at)
	if took < slowCommand || wasHiccup {
		p.slowSince, p.overloaded = arrival{}, false
		return
	}
	if p.slowSince.at.IsZero() {
		p.slowSince = arrival{at: p.measured, completed: p.completed}
	}
	p.overloaded = p.overloaded || took > overloadDelay
	// Light traffic does not show the capacity. A full entry, behind another, might have taken no longer.
	p.rate = float64(max(p.completed-m.completed, 2*MaxBatchBytes)) / took.Seconds()
	if m.at.Before(p.slowSince.at) {
		// These commands may have waited through a hiccup, so the rate since its end can be far higher.
		since := max(p.measured.Sub(p.slowSince.at), slowCommand)
		p.rate = max(p.rate, float64(p.completed-p.slowSince.completed)/since.Seconds())
	}
}
