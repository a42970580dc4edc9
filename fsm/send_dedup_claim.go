package fsm

import (
	"slices"
	"sort"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// dedupClaim records the use of a deduplication key, with the number of the message and the time of the send.
type dedupClaim struct {
	key     Fingerprint
	message uint64
	atMs    int64
	group   uint32 // see [Command.groupMark]
}

func (c dedupClaim) digest() uint64 {
	d := digest(2).fingerprint(&c.key).word(c.message).word(uint64(c.atMs))
	if c.group != 0 {
		d = d.word(uint64(c.group))
	}
	return uint64(d)
}

// dedupClaims holds the deduplication keys of a queue. All keys of a queue have the same window, so they expire
// in the order in which they were claimed. A FIFO log is therefore enough to store them. The live machine
// also keeps an index from each key to its position in that log. An [Image], which is a point-in-time copy
// of the machine, has no index.
type dedupClaims struct {
	log       dedupLog
	positions *dedupIndex // the index from keys to log positions; nil in an Image, and while a [Builder] adds keys
	// oldestMs and newestMs are the times at which the oldest and the newest deduplication key in c.log were
	// used.
	oldestMs, newestMs int64
	content            uint64 // the sum of the digests of the stored deduplication keys
}

func newDedupClaims() dedupClaims {
	return dedupClaims{log: dedupLog{chunks: tree.NewMap[uint64, *dedupChunk]()}, positions: newDedupIndex(0)}
}

// fork returns a copy whose log of deduplication keys can be changed without affecting the original. If
// image is true, the copy is for a read-only [Image] and has no index from keys to log positions.
// Otherwise it shares the original's index.
func (c *dedupClaims) fork(image bool) dedupClaims {
	d := *c
	d.log.chunks = c.log.chunks.Copy()
	if image {
		d.positions = nil
	}
	return d
}

func (c *dedupClaims) len() int { return int(c.log.tail - c.log.head) }

// reaches reports whether c holds a key that was stored at atMs or later.
func (c *dedupClaims) reaches(atMs int64) bool { return c.len() > 0 && c.newestMs >= atMs }

func (c *dedupClaims) get(key Fingerprint) (dedupClaim, bool) { return c.positions.find(key, &c.log) }

func (c *dedupClaims) add(x dedupClaim) {
	if c.len() == 0 {
		c.oldestMs = x.atMs
	}
	c.newestMs = x.atMs
	if c.positions != nil {
		c.positions.add(x.key, c.log.tail, &c.log)
	}
	c.log.push(x)
	c.content += x.digest()
}

// index builds the lookup index for deduplication keys that were added without one. It reports false if
// the same key was added twice within windowMs.
func (c *dedupClaims) index(windowMs int64) bool {
	if c.positions != nil {
		return true
	}
	c.positions = newDedupIndex(c.len())
	for place := c.log.head; place < c.log.tail; {
		k, end := c.log.span(place)
		c.positions.prefetch(k.keys[place-k.place : end-k.place]...)
		for ; place < end; place++ {
			x := k.at(place)
			if was, twice := c.get(x.key); twice && x.atMs-was.atMs < windowMs {
				return false
			}
			c.positions.add(x.key, place, &c.log)
		}
	}
	return true
}

// pop forgets the oldest recorded use of a deduplication key, and returns it.
func (c *dedupClaims) pop() dedupClaim {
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
func (c *dedupClaims) popSimultaneous(limit int) int {
	k, end := c.log.span(c.log.head)
	from, to := c.log.head-k.place, end-k.place
	keys, millis, n := k.keys[from:to], k.millis[from:to], 1
	for n < min(limit, len(keys)) && millis[n] == millis[0] {
		n++
	}
	if c.positions != nil {
		c.positions.prefetch(keys[:n]...)
	}
	for range n - 1 {
		c.forget(k.at(c.log.head))
		c.log.head++
	}
	c.pop()
	return n
}

// forget takes x, the claim at the log's head, out of the index and the digest.
func (c *dedupClaims) forget(x dedupClaim) {
	if c.positions != nil {
		c.positions.remove(x.key, c.log.head, &c.log)
	}
	c.content -= x.digest()
}

// restamp sets the recorded time to toMs for every deduplication key that was used at fromMs or later. The
// deduplication windows of those keys then count from toMs.
func (c *dedupClaims) restamp(fromMs, toMs int64) {
	var again []dedupClaim
	for c.reaches(fromMs) {
		x := c.log.at(c.log.tail - 1)
		c.log.cut(c.log.tail - 1)
		c.content -= x.digest()
		again = append(again, x)
		if c.len() > 0 {
			c.newestMs = c.log.at(c.log.tail - 1).atMs
		}
	}
	for _, x := range slices.Backward(again) { // Each entry returns to its old position in c.log, so the index c.positions stays valid.
		x.atMs = toMs
		if c.len() == 0 {
			c.oldestMs = toMs
		}
		c.newestMs = toMs
		c.log.push(x)
		c.content += x.digest()
	}
}

// countAfter returns the number of deduplication keys that were stored after atMs.
func (c *dedupClaims) countAfter(atMs int64) uint64 {
	return uint64(c.len() - sort.Search(c.len(), func(i int) bool { return c.log.at(c.log.head+uint64(i)).atMs > atMs }))
}
