package cluster

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file decides when the batcher proposes an entry. DESIGN.md gives the reasons.

const (
	// holdTime is how long an entry may wait for the callers of the last one.
	holdTime = time.Millisecond
	// maxEntriesInFlight is below the 128 batches that Raft queues for the state machine.
	maxEntriesInFlight = 32
	// maxOvertaking is how many of them may consist of small commands beyond the window.
	maxOvertaking    = 3
	maxBytesInFlight = 16 << 20

	// slowRoundTrip is the network delay from which waiting for an entry costs more than another entry.
	slowRoundTrip = 700 * time.Microsecond
	// overlapBytes is the size from which that is so on any network.
	overlapBytes = 128 << 10
	// The commands in flight are divided into about minEntryShares entries, plus one for each
	// entryShareTime of the round trip.
	minEntryShares = 2
	entryShareTime = 4 * time.Millisecond
	// The window of bytes in flight keeps the network, the disks and the state machine busy. It is no
	// larger, because every later command waits behind it.
	baseWindowBytes  = 2 * maxBatchBytes
	windowBytesPerMs = 512 << 10
)

// next returns the entry to propose now, or nil. The caller holds the lock and must propose it.
// Small commands take turns with a backlog of large ones, and need no room in the window.
func (b *batcher) next() *proposal {
	if !b.running || b.proposing {
		return nil
	}
	idle, full := len(b.flying) == 0, b.queue.bytes >= maxBatchBytes
	if !idle && (len(b.queue.items) == 0 || !b.mayAddEntry()) {
		return nil
	}
	blocked := b.windowFull()
	if !blocked && b.yields() {
		return nil
	}
	var commands batch
	if (blocked || full && b.queue.hasLarge() && !b.overtook) && b.overtaking() < maxOvertaking {
		commands = b.queue.takeSmall()
	}
	overtakes := len(commands.items) > 0
	if !overtakes {
		if due := !blocked && (full || idle && len(b.queue.items) >= b.wanted || !idle && b.worthAnEntry()); !due {
			return nil
		}
		commands = b.queue.take()
	}
	b.stopTimer()
	if len(commands.items) == 0 && (!b.tick || !idle) {
		return nil
	}
	p := &proposal{batch: commands, overtakes: overtakes, begun: time.Now()}
	b.flying = append(b.flying, p)
	b.proposing, b.storing, b.overtook, b.tick = true, true, overtakes, false
	return p
}

// mayAddEntry reports whether an entry may follow those in flight. During an fsync it would block
// Raft's main goroutine, which also commits. If the entries are old, the cluster may be in an
// outage, and [fsm.OpResume] would not cover them all.
func (b *batcher) mayAddEntry() bool {
	return !b.storing && len(b.flying) < maxEntriesInFlight && b.mayOverlap() && b.nowMs()-b.flying[0].stampMs <= fsm.MaxOverlapMs
}

// yields reports whether the next command is larger than an entry should be, and waits for the small
// ones that overtook it. It would delay them in every disk and processor. On a slow network, waiting
// would leave the window empty.
func (b *batcher) yields() bool {
	return b.overtook && b.overtaking() > 0 && b.networkDelay < slowRoundTrip &&
		len(b.queue.items) > 0 && b.queue.items[0].bytes() > maxBatchBytes
}

// worthTickets reports whether followers should answer an entry's commands themselves. For a lone
// command on a fast network, the commit notices would take longer than the leader's response.
func (b *batcher) worthTickets(p *proposal) bool {
	return b.mayOverlap() && (len(p.items) > 1 || b.networkDelay >= slowRoundTrip)
}

// overlapsSmallEntries reports whether the network is slow and the cluster's version can make up for it.
func (b *batcher) overlapsSmallEntries() bool {
	return b.networkDelay >= slowRoundTrip && b.mayOverlap()
}

func (b *batcher) overtaking() (entries int) {
	for _, p := range b.flying {
		if p.overtakes {
			entries++
		}
	}
	return entries
}

// windowFull reports whether as many bytes are in flight as can be of use.
func (b *batcher) windowFull() bool {
	bytes := 0
	for _, p := range b.flying {
		if !p.overtakes {
			bytes += p.bytes
		}
	}
	window := baseWindowBytes + int(b.networkDelay.Microseconds())*(windowBytesPerMs/1000)
	return bytes >= min(window, maxBytesInFlight, b.mostBytes)
}

// worthAnEntry reports whether the queue should follow the entries in flight instead of waiting
// for them. It must be a fair share of their commands, so that a busy cluster makes larger entries
// and not more of them. If it is not, a new command or the end of an entry changes that.
func (b *batcher) worthAnEntry() bool {
	if b.networkDelay < slowRoundTrip && b.queue.bytes < overlapBytes {
		return false
	}
	commands := 0
	for _, p := range b.flying {
		commands += len(p.items)
	}
	return len(b.queue.items) > commands/(minEntryShares+int(b.networkDelay/entryShareTime))
}

// learn notes the end of an entry with so many commands. On a fast network it then holds the next
// entry until about as many have arrived, so that the callers share one again. A lone caller is
// never held.
func (b *batcher) learn(commands int) {
	b.networkDelay = b.roundTrip()
	if len(b.flying) == 0 && commands > 1 && !b.overlapsSmallEntries() {
		b.wanted = commands - commands/8
		b.setTimer(holdTime)
	}
}

func (n *Node) onLogWritten(took time.Duration) {
	n.metrics.fsynced(took)
	n.batcher.onStored()
}

// onStored is told of the end of each write to the log. It may run in Raft's main goroutine, so it
// must not propose.
func (b *batcher) onStored() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.storing = false
	if p := b.next(); p != nil {
		go b.proposeAll(p)
	}
}

func (b *batcher) setTimer(d time.Duration) {
	if !b.timerSet {
		b.timerSet = true
		b.timer.Reset(d)
	}
}

func (b *batcher) stopTimer() {
	if b.timerSet {
		b.timer.Stop()
	}
	b.wanted, b.timerSet = 0, false
}

func (b *batcher) onTimer() {
	b.mu.Lock()
	b.stopTimer()
	b.mu.Unlock()
	b.step()
}
