package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/tree"

// dedupLog is a FIFO list of claims, each of which records one use of a key. The claims are stored in
// chunks, at 24 bytes each. Copies of a dedupLog share its chunks. Sharing is safe because each copy reads
// only up to its own tail, and only one copy may append.
type dedupLog struct {
	chunks     tree.Map[uint64, *dedupChunk] // keyed by the log position of each chunk's first claim
	last       *dedupChunk
	head, tail uint64 // the positions of the oldest claim and of the next one to be added
}

// dedupChunk stores consecutive claims of a [dedupLog]. Each has a deduplication key, the message's number
// and the time of the send. The numbers and times are stored as offsets from those of the chunk's first
// claim.
type dedupChunk struct {
	place    uint64
	message  uint64
	atMs     int64
	groups   *[chunkClaims]uint32 // nil in a chunk that takes only claims without a group
	keys     [chunkClaims]Fingerprint
	messages [chunkClaims]uint32
	millis   [chunkClaims]uint32
}

const chunkClaims = 169 // With this many deduplication keys, a dedupChunk fills 4 KiB.

// put stores x, which records one use of a deduplication key, at the position "place" in the log of keys.
// It reports false if the position is outside the chunk, or if x's message number or time cannot be stored
// as a 32-bit offset from the chunk's base values, or if the chunk has no room for x's group.
func (k *dedupChunk) put(place uint64, x dedupClaim) bool {
	i, message, millis := place-k.place, x.message-k.message, uint64(x.atMs-k.atMs)
	if i >= chunkClaims || message != uint64(uint32(message)) || millis != uint64(uint32(millis)) {
		return false
	}
	if k.groups != nil {
		k.groups[i] = x.group
	} else if x.group != 0 {
		return false
	}
	k.keys[i], k.messages[i], k.millis[i] = x.key, uint32(message), uint32(millis)
	return true
}

func (k *dedupChunk) at(place uint64) dedupClaim {
	i := place - k.place
	x := dedupClaim{key: k.keys[i], message: k.message + uint64(k.messages[i]), atMs: k.atMs + int64(k.millis[i])}
	if k.groups != nil {
		x.group = k.groups[i]
	}
	return x
}

func (l *dedupLog) push(x dedupClaim) {
	if l.last == nil || !l.last.put(l.tail, x) {
		// Once a log has groups, its chunks keep room for them. Mixed claims would otherwise leave chunks almost empty.
		hasGroups := x.group != 0 || l.last != nil && l.last.groups != nil
		l.last = &dedupChunk{place: l.tail, message: x.message, atMs: x.atMs}
		if hasGroups {
			l.last.groups = new([chunkClaims]uint32)
		}
		l.last.put(l.tail, x)
		l.chunks.Set(l.tail, l.last)
	}
	l.tail++
}

// cut removes the claim (one recorded use of a deduplication key) at the given position, and all later
// claims. It does not modify any chunk, because copies of this dedupLog share the chunks and may still
// read them.
func (l *dedupLog) cut(place uint64) {
	l.tail, l.last = place, nil
	for last, _, ok := l.chunks.Max(); ok && last >= place; last, _, ok = l.chunks.Max() {
		l.chunks.Delete(last)
	}
}

// chunk returns the chunk that holds the claim at the given position in l.
func (l *dedupLog) chunk(place uint64) *dedupChunk {
	_, chunk, _ := l.chunks.Floor(place)
	return chunk
}

func (l *dedupLog) at(place uint64) dedupClaim { return l.chunk(place).at(place) }

// near returns the claim at a position in l. The argument holds only the lower 32 bits of that position.
// near infers the upper bits from l.head, the position of the oldest claim.
func (l *dedupLog) near(place uint32) dedupClaim { return l.at(l.whole(place)) }

func (l *dedupLog) whole(place uint32) uint64 { return l.head + uint64(place-uint32(l.head)) }

func (l *dedupLog) pop() {
	l.head++
	if first, _, _ := l.chunks.Min(); l.chunk(l.head).place != first {
		l.chunks.PopMin()
	}
}

// span returns the chunk that holds a position, and the first position after that chunk.
func (l *dedupLog) span(place uint64) (k *dedupChunk, end uint64) {
	end = l.tail
	if next, _, ok := l.chunks.Ceiling(place + 1); ok {
		end = min(end, next)
	}
	return l.chunk(place), end
}

// all yields the recorded uses of deduplication keys, oldest first.
func (l *dedupLog) all(yield func(dedupClaim) bool) {
	for place := l.head; place < l.tail; {
		for k, end := l.span(place); place < end; place++ {
			if !yield(k.at(place)) {
				return
			}
		}
	}
}
