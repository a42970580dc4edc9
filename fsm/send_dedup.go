package fsm

import "slices"

// claim records the use of a deduplication key, with the number of the message and the time of the send.
type claim struct {
	key     Fingerprint
	message uint64
	atMs    int64
	group   uint32 // see [Command.groupMark]
}

func (c claim) digest() uint64 {
	d := digest(2).fingerprint(&c.key).word(c.message).word(uint64(c.atMs))
	if c.group != 0 {
		d = d.word(uint64(c.group))
	}
	return uint64(d)
}

// claims holds the deduplication keys of a queue. All keys of a queue have the same window, so they expire
// in the order in which they were claimed. A FIFO log is therefore enough to store them. The live machine
// also keeps an index from each key to its position in that log. An [Image], which is a point-in-time copy
// of the machine, has no index.
type claims struct {
	log    claimLog
	places *places // the index from keys to log positions; nil in an Image, and while a [Builder] adds keys
	// oldestMs and newestMs are the times at which the oldest and the newest deduplication key in c.log were
	// used.
	oldestMs, newestMs int64
	content            uint64 // the sum of the digests of the stored deduplication keys
}

func newClaims() claims {
	return claims{log: claimLog{chunks: newTreeMap[uint64, *claimChunk]()}, places: newPlaces(0)}
}

// fork returns a copy whose log of deduplication keys can be changed without affecting the original. If
// image is true, the copy is for a read-only [Image] and has no index from keys to log positions.
// Otherwise it shares the original's index.
func (c *claims) fork(image bool) claims {
	d := *c
	d.log.chunks = c.log.chunks.Copy()
	if image {
		d.places = nil
	}
	return d
}

func (c *claims) len() int { return int(c.log.tail - c.log.head) }

// reaches reports whether c holds a key that was stored at atMs or later.
func (c *claims) reaches(atMs int64) bool { return c.len() > 0 && c.newestMs >= atMs }

func (c *claims) get(key Fingerprint) (claim, bool) { return c.places.find(key, &c.log) }

func (c *claims) add(x claim) {
	if c.len() == 0 {
		c.oldestMs = x.atMs
	}
	c.newestMs = x.atMs
	if c.places != nil {
		c.places.add(x.key, c.log.tail, &c.log)
	}
	c.log.push(x)
	c.content += x.digest()
}

// index builds the lookup index for deduplication keys that were added without one. It reports false if
// the same key was added twice within windowMs.
func (c *claims) index(windowMs int64) bool {
	if c.places != nil {
		return true
	}
	c.places = newPlaces(c.len())
	for place := c.log.head; place < c.log.tail; {
		k, end := c.log.span(place)
		c.places.prefetch(k.keys[place-k.place : end-k.place]...)
		for ; place < end; place++ {
			x := k.at(place)
			if was, twice := c.get(x.key); twice && x.atMs-was.atMs < windowMs {
				return false
			}
			c.places.add(x.key, place, &c.log)
		}
	}
	return true
}

// pop forgets the oldest recorded use of a deduplication key, and returns it.
func (c *claims) pop() claim {
	x := c.log.at(c.log.head)
	c.forget(x)
	c.log.pop()
	if c.len() > 0 {
		c.oldestMs = c.log.at(c.log.head).atMs
	}
	return x
}

// popSimultaneous forgets the oldest key, and following ones of the same time and chunk, up to limit in all.
// It returns their number. That costs less than as many pops, because their cache misses overlap.
func (c *claims) popSimultaneous(limit int) int {
	k, end := c.log.span(c.log.head)
	from, to := c.log.head-k.place, end-k.place
	keys, millis, n := k.keys[from:to], k.millis[from:to], 1
	for n < min(limit, len(keys)) && millis[n] == millis[0] {
		n++
	}
	if c.places != nil {
		c.places.prefetch(keys[:n]...)
	}
	for range n - 1 {
		c.forget(k.at(c.log.head))
		c.log.head++
	}
	c.pop()
	return n
}

// forget takes x, the claim at the log's head, out of the index and the digest.
func (c *claims) forget(x claim) {
	if c.places != nil {
		c.places.remove(x.key, c.log.head, &c.log)
	}
	c.content -= x.digest()
}

// restamp sets the recorded time to toMs for every deduplication key that was used at fromMs or later. The
// deduplication windows of those keys then count from toMs.
func (c *claims) restamp(fromMs, toMs int64) {
	var again []claim
	for c.reaches(fromMs) {
		x := c.log.at(c.log.tail - 1)
		c.log.cut(c.log.tail - 1)
		c.content -= x.digest()
		again = append(again, x)
		if c.len() > 0 {
			c.newestMs = c.log.at(c.log.tail - 1).atMs
		}
	}
	for _, x := range slices.Backward(again) { // Each entry returns to its old position in c.log, so the index c.places stays valid.
		x.atMs = toMs
		if c.len() == 0 {
			c.oldestMs = toMs
		}
		c.newestMs = toMs
		c.log.push(x)
		c.content += x.digest()
	}
}

// claimLog is a FIFO list of claims, each of which records one use of a key. The claims are stored in
// chunks, at 24 bytes each. Copies of a claimLog share its chunks. Sharing is safe because each copy reads
// only up to its own tail, and only one copy may append.
type claimLog struct {
	chunks     treeMap[uint64, *claimChunk] // keyed by the log position of each chunk's first claim
	last       *claimChunk
	head, tail uint64 // the positions of the oldest claim and of the next one to be added
}

// claimChunk stores consecutive claims of a [claimLog]. Each has a deduplication key, the message's number
// and the time of the send. The numbers and times are stored as offsets from those of the chunk's first
// claim.
type claimChunk struct {
	place    uint64
	message  uint64
	atMs     int64
	groups   *[chunkClaims]uint32 // nil in a chunk that takes only claims without a group
	keys     [chunkClaims]Fingerprint
	messages [chunkClaims]uint32
	millis   [chunkClaims]uint32
}

const chunkClaims = 169 // With this many deduplication keys, a claimChunk fills 4 KiB.

// put stores x, which records one use of a deduplication key, at the position "place" in the log of keys.
// It reports false if the position is outside the chunk, or if x's message number or time cannot be stored
// as a 32-bit offset from the chunk's base values, or if the chunk has no room for x's group.
func (k *claimChunk) put(place uint64, x claim) bool {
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

func (k *claimChunk) at(place uint64) claim {
	i := place - k.place
	x := claim{key: k.keys[i], message: k.message + uint64(k.messages[i]), atMs: k.atMs + int64(k.millis[i])}
	if k.groups != nil {
		x.group = k.groups[i]
	}
	return x
}

func (l *claimLog) push(x claim) {
	if l.last == nil || !l.last.put(l.tail, x) {
		// Once a log has groups, its chunks keep room for them. Mixed claims would otherwise leave chunks almost empty.
		hasGroups := x.group != 0 || l.last != nil && l.last.groups != nil
		l.last = &claimChunk{place: l.tail, message: x.message, atMs: x.atMs}
		if hasGroups {
			l.last.groups = new([chunkClaims]uint32)
		}
		l.last.put(l.tail, x)
		l.chunks.Set(l.tail, l.last)
	}
	l.tail++
}

// cut removes the claim (one recorded use of a deduplication key) at the given position, and all later
// claims. It does not modify any chunk, because copies of this claimLog share the chunks and may still
// read them.
func (l *claimLog) cut(place uint64) {
	l.tail, l.last = place, nil
	for last, _, ok := l.chunks.Max(); ok && last >= place; last, _, ok = l.chunks.Max() {
		l.chunks.Delete(last)
	}
}

// chunk returns the chunk that holds the claim at the given position in l.
func (l *claimLog) chunk(place uint64) *claimChunk {
	_, chunk, _ := l.chunks.Floor(place)
	return chunk
}

func (l *claimLog) at(place uint64) claim { return l.chunk(place).at(place) }

// near returns the claim at a position in l. The argument holds only the lower 32 bits of that position.
// near infers the upper bits from l.head, the position of the oldest claim.
func (l *claimLog) near(place uint32) claim { return l.at(l.whole(place)) }

func (l *claimLog) whole(place uint32) uint64 { return l.head + uint64(place-uint32(l.head)) }

func (l *claimLog) pop() {
	l.head++
	if first, _, _ := l.chunks.Min(); l.chunk(l.head).place != first {
		l.chunks.PopMin()
	}
}

// span returns the chunk that holds a position, and the first position after that chunk.
func (l *claimLog) span(place uint64) (k *claimChunk, end uint64) {
	end = l.tail
	if next, _, ok := l.chunks.Ceiling(place + 1); ok {
		end = min(end, next)
	}
	return l.chunk(place), end
}

// all yields the recorded uses of deduplication keys, oldest first.
func (l *claimLog) all(yield func(claim) bool) {
	for place := l.head; place < l.tail; {
		for k, end := l.span(place); place < end; place++ {
			if !yield(k.at(place)) {
				return
			}
		}
	}
}
