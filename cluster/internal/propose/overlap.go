package propose

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file decides when the [Batcher] proposes the queued commands as a Raft log entry. An entry is in
// flight from then until it has been applied or has failed. DESIGN.md gives the reasons.

const (
	// holdTime is how long the batcher may delay the next entry, so that the callers of the previous entry can
	// submit their next commands.
	holdTime = time.Millisecond
	// maxEntriesInFlight limits the entries in flight. It is chosen to be below the 128 batches that Raft can
	// queue for the state machine.
	maxEntriesInFlight = 32
	// maxOvertaking is how many entries of small commands may be in flight ahead of larger commands
	// that arrived earlier. These entries do not count toward the limit on the bytes in flight.
	maxOvertaking    = 3
	maxBytesInFlight = 16 << 20

	// If the round-trip time is at least slowRoundTrip, proposing another entry is cheaper than
	// waiting for the entry in flight.
	slowRoundTrip = 700 * time.Microsecond
	// If the round-trip time is at least distantRoundTrip, a send would lose too much by waiting for the next commit.
	distantRoundTrip = 4 * time.Millisecond
	// If at least overlapBytes are queued, proposing another entry is cheaper than waiting for the
	// entry in flight, even on a fast network.
	overlapBytes = 128 << 10
	// The batcher spreads the commands in flight over about minEntryShares entries, plus one more entry for
	// each entryShareTime in the round-trip time.
	minEntryShares = 2
	entryShareTime = 4 * time.Millisecond
	// The window limits the bytes in flight. Its size is baseWindowBytes, plus windowBytesPerMs for each
	// millisecond of round-trip time. That is just enough to keep the network, the disks and the state machine
	// busy. A larger window would add latency, because every later command must wait for the bytes in flight.
	baseWindowBytes  = MaxBatchBytes
	windowBytesPerMs = 512 << 10
)

// next returns the entry to propose now, or nil. The caller holds the lock and must propose the returned
// entry. If large commands are backed up in the queue, small commands may overtake them: next then
// alternates between entries of small commands and entries in queue order. The overtaking entries do not
// count toward the limit on the bytes in flight. [Batcher.Expedite] can request such an entry too.
func (b *Batcher) next() *proposal {
	if !b.running || b.proposing {
		return nil
	}
	idle, full := len(b.inFlight) == 0, b.queue.bytes >= MaxBatchBytes
	if !idle && (len(b.queue.items) == 0 || !b.mayAddEntry()) {
		return nil
	}
	blocked := b.windowFull()
	// On slow hardware, an entry of a few small commands costs as much as a full one. Small commands then
	// get no entry of their own. They wait for room in the window, and go at the front of the next ordinary entry.
	slow := b.queue.pace.limits()
	if blocked && slow || !blocked && b.yields() {
		return nil
	}
	behindQueued := full && b.queue.hasLarge()
	if behindQueued && b.savesTurnForJob() {
		return nil
	}
	turnOfTheSmall := behindQueued && !b.overtook || b.expedited
	var commands batch
	if (blocked || turnOfTheSmall) && b.overtaking() < maxOvertaking {
		commands = b.queue.takeSmall()
	}
	overtakes := len(commands.items) > 0
	if !overtakes {
		callersAreBack := idle && len(b.queue.items) >= b.wanted
		worthOverlapping := !idle && b.worthAnEntry()
		if due := full || callersAreBack || worthOverlapping; blocked || !due {
			return nil
		}
		commands = b.queue.take()
	} else if slow && b.queue.fill(&commands) {
		overtakes = false
	}
	b.stopTimer()
	if len(commands.items) == 0 && (!b.tick || !idle) {
		return nil
	}
	p := &proposal{batch: commands, overtakes: overtakes, begun: time.Now()}
	b.inFlight = append(b.inFlight, p)
	if !slow { // Slow hardware may refuse a send or let a receive overtake it, so no poll should be woken ahead.
		b.bulk.note(p)
	}
	b.proposing, b.storing, b.overtook = true, true, overtakes
	b.tick, b.expedited = false, false
	return p
}

// mayAddEntry reports whether the batcher may propose an entry while others are in flight. The cluster's
// log version must allow this, and fewer than maxEntriesInFlight may be in flight. There are two further
// conditions:
//
//   - No fsync is in progress. The new entry would otherwise block Raft's main goroutine, which also
//     commits entries.
//   - The oldest entry in flight is at most [fsm.MaxOverlapMs] old. After an outage, the clients of all
//     entries in flight may retry, so [fsm.OpResume] restarts their deduplication windows. It does so only
//     for entries within MaxOverlapMs of the last entry. If an entry in flight were older than that, a new
//     entry would put it out of range, and retries of its commands could be stored as duplicates.
func (b *Batcher) mayAddEntry() bool {
	return !b.storing && len(b.inFlight) < maxEntriesInFlight && b.cfg.MayOverlap() && b.cfg.NowMs()-b.inFlight[0].stampMs <= fsm.MaxOverlapMs
}

// yields reports whether the next queued command should wait. It should if it is larger than MaxBatchBytes
// and small commands that have just overtaken it are still in flight. Proposing the large command now
// would delay those small commands on every node. On a slow network the command does not wait, because the
// network would be idle in the meantime.
func (b *Batcher) yields() bool {
	return b.overtook && b.overtaking() > 0 && b.networkDelay < slowRoundTrip &&
		len(b.queue.items) > 0 && b.queue.items[0].bytes() > MaxBatchBytes
}

// savesTurnForJob reports whether the small commands should put off their turn until the next commit, and the larger ones
// should wait behind them. A job's send would otherwise take the turn alone, and its receive would need a second entry.
func (b *Batcher) savesTurnForJob() bool {
	return b.jobWaits && !b.overtook && b.networkDelay < distantRoundTrip
}

// overlapsSmallEntries reports whether the batcher may propose even a small entry while an earlier one is
// in flight. That requires a slow network, and a cluster log version that allows several entries in
// flight.
func (b *Batcher) overlapsSmallEntries() bool {
	return b.networkDelay >= slowRoundTrip && b.cfg.MayOverlap()
}

func (b *Batcher) overtaking() (entries int) {
	for _, p := range b.inFlight {
		if p.overtakes {
			entries++
		}
	}
	return entries
}

// windowFull reports whether the bytes in flight have reached their limit, which grows with the round-trip
// time. A saturated link lengthens that time too, so the measured pace bounds the limit.
func (b *Batcher) windowFull() bool {
	bytes := 0
	for _, p := range b.inFlight {
		if !p.overtakes {
			bytes += p.bytes
		}
	}
	window := baseWindowBytes + int(b.networkDelay.Microseconds())*(windowBytesPerMs/1000)
	return bytes >= min(window, maxBytesInFlight, b.maxQueuedBytes, b.queue.pace.window())
}

// worthAnEntry reports whether to propose the queued commands without waiting for the entries in flight.
// On a fast network, at least overlapBytes must be queued. On any network, the number of queued commands
// must exceed a fraction of the commands in flight, so that a busy cluster makes larger entries instead of
// more entries. The batcher checks again when a command arrives or an entry completes.
func (b *Batcher) worthAnEntry() bool {
	if b.networkDelay < slowRoundTrip && b.queue.bytes < overlapBytes {
		return false
	}
	commands := 0
	for _, p := range b.inFlight {
		commands += len(p.items)
	}
	return len(b.queue.items) > commands/(minEntryShares+int(b.networkDelay/entryShareTime))
}

// onEntryEnded is called when an entry with the given number of commands has been applied or has failed.
// If the network is fast and no other entry is in flight, it delays the next entry for up to holdTime,
// until about the same number of commands is queued. That gives the callers who just got their results
// time to submit their next commands, which can then share one entry. There is no delay after an entry
// with a single command, so a lone caller never waits.
func (b *Batcher) onEntryEnded(commands int) {
	b.networkDelay, b.jobWaits = b.cfg.RoundTrip(), false
	if len(b.inFlight) == 0 && commands > 1 && !b.overlapsSmallEntries() {
		b.wanted = commands - commands/8
		b.setTimer(holdTime)
	}
}

// OnStored must be called after each write to the log. It proposes the next entry from a new goroutine,
// because the caller may be Raft's main goroutine.
func (b *Batcher) OnStored() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.storing = false
	if p := b.next(); p != nil {
		go b.proposeAll(p)
	}
}

func (b *Batcher) setTimer(d time.Duration) {
	if !b.timerSet {
		b.timerSet = true
		b.timer.Reset(d)
	}
}

func (b *Batcher) stopTimer() {
	if b.timerSet {
		b.timer.Stop()
	}
	b.wanted, b.timerSet = 0, false
}

func (b *Batcher) onTimer() {
	b.mu.Lock()
	b.stopTimer()
	b.mu.Unlock()
	b.step()
}
