package fsm

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

// TestClaimsAreLikeAMap compares a queue's index of deduplication keys with a map. The index grows until
// it splits into shards, and then shrinks again. Some keys repeat, some have the same 32-bit hash, and
// some hash to neighboring slots.
func TestClaimsAreLikeAMap(t *testing.T) {
	const inverse = 0x0e8b2f51 // the inverse of the factor in partOf, modulo 2^32, so that the test can make a key with a chosen hash
	random := rand.New(rand.NewPCG(1, 2))
	c, newest := newDedupClaims(), map[Fingerprint]uint64{}
	var keys []Fingerprint
	check := func(key Fingerprint) {
		if got, ok := c.get(key); got.message != newest[key] || ok != (newest[key] != 0) {
			t.Fatalf("key %x belongs to message %d, want %d", key, got.message, newest[key])
		}
	}
	crowded := 0
	for _, size := range []int{3, 0, 2 * splitAt, 100, splitAt, 0} {
		for c.len() != size {
			if c.len() > size {
				if x := c.pop(); newest[x.key] == x.message {
					delete(newest, x.key)
				}
			} else {
				var key Fingerprint
				binary.BigEndian.PutUint64(key[:], random.Uint64())
				switch kind := random.IntN(50); {
				case kind == 0:
					binary.BigEndian.PutUint32(key[:], (random.Uint32N(4096)-2048)<<8*inverse)
				case kind == 1 && len(keys) > 0:
					copy(key[:4], keys[random.IntN(len(keys))][:])
				case kind == 2 && len(keys) > 0:
					key = keys[random.IntN(len(keys))]
				}
				keys = append(keys, key)
				c.add(dedupClaim{key: key, message: uint64(len(keys))})
				newest[key] = uint64(len(keys))
			}
			check(keys[random.IntN(len(keys))])
			crowded = max(crowded, len(c.positions.others))
		}
		for _, key := range keys {
			check(key)
		}
	}
	if len(c.positions.others) > 0 || crowded < splitAt/25 {
		t.Errorf("%d keys had no slot, and %d of them remain", crowded, len(c.positions.others))
	}
}

// Stored hashes describe states from which one key was popped at a time.
func TestPopSimultaneousIsLikeSinglePops(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	together, singly := newDedupClaims(), newDedupClaims()
	var next dedupClaim
	most := 0
	for range 500 {
		for range random.IntN(400) {
			binary.BigEndian.PutUint64(next.key[:], random.Uint64())
			if next.message++; random.IntN(100) == 0 {
				next.atMs++
			}
			together.add(next)
			singly.add(next)
		}
		if random.IntN(5) == 0 {
			next.atMs++
			together.restamp(next.atMs-2, next.atMs)
			singly.restamp(next.atMs-2, next.atMs)
		}
		for pops := random.IntN(10); pops > 0 && singly.len() > 0; pops-- {
			limit, oldestMs := 1+random.IntN(300), singly.oldestMs
			n := together.popSimultaneous(limit)
			most = max(most, n)
			for range n {
				x := singly.pop()
				if _, kept := together.get(x.key); kept || x.atMs != oldestMs {
					t.Fatalf("among the keys of time %d, one has time %d; still indexed: %v", oldestMs, x.atMs, kept)
				}
			}
			if n > limit || together.len() != singly.len() || together.content != singly.content || together.oldestMs != singly.oldestMs {
				t.Fatalf("after %d of at most %d pops, the keys are %+v, want %+v", n, limit, together, singly)
			}
			if got, want := together.log.chunks.Len(), singly.log.chunks.Len(); got > want+1 {
				t.Fatalf("%d chunks remain, want about %d", got, want)
			}
		}
	}
	if most != chunkClaims {
		t.Errorf("at most %d keys went together, want a whole chunk", most)
	}
}
