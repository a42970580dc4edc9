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
	// maxOvertaking is how many entries of express commands may be in flight ahead of ordinary commands
	// that arrived earlier. These entries do not count toward the limit on the bytes in flight.
	maxOvertaking    = 3
	maxBytesInFlight = 16 << 20

	// If the round-trip time is at least slowRoundTrip, proposing another entry is cheaper than
	// waiting for the entry in flight.
	slowRoundTrip = 700 * time.Microsecond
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

// next returns the entry to propose now, or nil. The caller holds the lock and must propose the returned entry.
func (b *Batcher) next() *proposal {
	if !b.mayPropose() {
		return nil
	}
	slow := b.queue.limiter.limits()
	windowFull := b.windowFull()
	queueFull := b.queue.bytes >= MaxBatchBytes
	backedUp := queueFull && b.queue.hasOrdinary()

	// Three situations hold back both lanes. On slow hardware, an entry of a few express commands costs as much as a
	// full one, so they wait for room in the window too.
	waitsForRoom := slow && windowFull
	waitsForOvertakers := !windowFull && b.yields()
	waitsForReceive := backedUp && b.turns.awaitsReceive(b.networkDelay)
	if waitsForRoom || waitsForOvertakers || waitsForReceive {
		return nil
	}

	// The express lane goes on its turn, and whenever the window stops the ordinary lane.
	expressIsDue := windowFull || b.turns.isExpress(backedUp)
	if expressIsDue && b.overtaking() < maxOvertaking {
		express := b.queue.takeExpress()
		if len(express.items) > 0 {
			return b.beginExpress(express, slow)
		}
	}

	// Otherwise the oldest commands go, whatever their lane.
	oldestAreDue := queueFull || b.worthAnEntry()
	if windowFull || !oldestAreDue {
		return nil
	}
	return b.beginOrdinary(b.queue.take(), slow)
}

// mayPropose reports whether Raft can take another entry now. Only an idle log may get one without commands.
func (b *Batcher) mayPropose() bool {
	if !b.running || b.proposing {
		return false
	}
	idle := len(b.inFlight) == 0
	return idle || len(b.queue.items) > 0 && b.mayAddEntry()
}

// beginExpress begins an entry of express commands. On slow hardware, the oldest other commands fill the entry,
// which then counts as an ordinary one.
func (b *Batcher) beginExpress(commands batch, slow bool) *proposal {
	filled := false
	if slow {
		filled = b.queue.fill(&commands)
	}
	return b.begin(&proposal{batch: commands, overtakes: !filled}, slow)
}

// beginOrdinary begins an entry of the oldest commands. Without any, it returns nil, unless an idle log needs an
// entry to advance its time.
func (b *Batcher) beginOrdinary(commands batch, slow bool) *proposal {
	advancesTime := b.tick && len(b.inFlight) == 0
	if len(commands.items) == 0 && !advancesTime {
		b.stopTimer()
		return nil
	}
	return b.begin(&proposal{batch: commands}, slow)
}

// begin records an entry as in flight, and returns it.
func (b *Batcher) begin(p *proposal, slow bool) *proposal {
	b.stopTimer()
	p.begun = time.Now()
	b.inFlight = append(b.inFlight, p)
	if !slow { // Slow hardware may refuse a send or let a receive overtake it, so no poll should be woken ahead.
		b.bulk.note(p)
	}
	b.proposing = true
	b.storing = true
	b.tick = false
	b.turns.overtook = p.overtakes
	b.turns.expedited = false
	return p
}

// mayAddEntry reports whether the batcher may propose an entry while others are in flight. Fewer than
// maxEntriesInFlight may be in flight, and there are two further conditions:
//
//   - No fsync is in progress. The new entry would otherwise block Raft's main goroutine, which also
//     commits entries.
//   - The oldest entry in flight is at most [fsm.MaxOverlapMs] old. After an outage, the clients of all
//     entries in flight may retry, so [fsm.OpResume] restarts their deduplication windows. It does so only
//     for entries within MaxOverlapMs of the last entry. If an entry in flight were older than that, a new
//     entry would put it out of range, and retries of its commands could be stored as duplicates.
func (b *Batcher) mayAddEntry() bool {
	return !b.storing && len(b.inFlight) < maxEntriesInFlight && b.cfg.NowMs()-b.inFlight[0].stampMs <= fsm.MaxOverlapMs
}

// yields reports whether the next queued command should wait. It should if it is larger than MaxBatchBytes
// and express commands that have just overtaken it are still in flight. Proposing the large command now
// would delay those commands on every node. On a slow network the command does not wait, because the
// network would be idle in the meantime.
func (b *Batcher) yields() bool {
	justOvertaken := b.turns.overtook && b.overtaking() > 0
	exceedsAnEntry := len(b.queue.items) > 0 && b.queue.items[0].bytes() > MaxBatchBytes
	return justOvertaken && exceedsAnEntry && b.networkDelay < slowRoundTrip
}

// overlapsSmallEntries reports whether the batcher may propose even a small entry while an earlier one is
// in flight. That requires a slow network.
func (b *Batcher) overlapsSmallEntries() bool { return b.networkDelay >= slowRoundTrip }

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
	return bytes >= min(window, maxBytesInFlight, b.maxQueuedBytes, b.queue.limiter.window())
}

// worthAnEntry reports whether to propose the queued commands although they do not fill an entry. An idle log waits
// only for the callers of its last entry; see [Batcher.onEntryEnded].
//
// Behind entries in flight on a fast network, at least overlapBytes must be queued. On any network, the number of
// queued commands must exceed a fraction of the commands in flight, so that a busy cluster makes larger entries
// instead of more entries. The batcher checks again when a command arrives or an entry completes.
func (b *Batcher) worthAnEntry() bool {
	if len(b.inFlight) == 0 {
		return len(b.queue.items) >= b.wanted
	}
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
// with a single call, so a lone caller never waits.
func (b *Batcher) onEntryEnded(commands int, hasSeveralCalls bool) {
	b.networkDelay = b.cfg.RoundTrip()
	b.turns.receiveFollows = false
	if len(b.inFlight) == 0 && hasSeveralCalls && !b.overlapsSmallEntries() {
		b.awaitCallers(commands - commands/8)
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

// awaitCallers holds the next entry back until so many commands are queued, for at most holdTime.
func (b *Batcher) awaitCallers(commands int) {
	if b.wanted == 0 {
		b.timer.Reset(holdTime)
	}
	b.wanted = commands
}

func (b *Batcher) stopTimer() {
	if b.wanted > 0 {
		b.timer.Stop()
	}
	b.wanted = 0
}

func (b *Batcher) onTimer() {
	b.mu.Lock()
	b.stopTimer()
	b.mu.Unlock()
	b.step()
}
