package fsm

import "encoding/binary"

// dedupIndex maps each deduplication key of a [dedupLog] to its position in that log. It is a hash table with
// linear probing. A slot holds a 32-bit hash of the key, which the code calls a "part", and the lower 32
// bits of the position. Probing compares only the hashes in adjacent slots, so it usually costs one cache
// miss. That matters most when a node restores millions of keys.
type dedupIndex struct {
	shards []shard // a small index has one shard; a large one has manyShards, so that resizing a shard stays fast
	// others holds the keys that have the same 32-bit hash as another key, or that found no free slot nearby.
	others  map[Fingerprint]uint64
	fetched slot // stores what [dedupIndex.prefetch] reads, so that the compiler does not optimize those reads away
}

type shard struct {
	slots []slot
	used  int
}

// slot is an entry of the hash table [dedupIndex]. Its upper half holds a deduplication key's hash, which is
// never 0. Its lower half holds the lower 32 bits of the key's position in the [dedupLog], the FIFO list
// of keys.
type slot uint64

func (s slot) part() uint32 { return uint32(s >> 32) }

const (
	manyShards = 256
	splitAt    = 1 << 15 // the number of keys at which a single shard is split
	maxProbes  = 128     // bounds a lookup, even among keys that were chosen to collide
)

func partOf(key Fingerprint) uint32 { return max(binary.BigEndian.Uint32(key[:4])*0x9e3779b1, 1) }

// newDedupIndex returns an index with capacity for the given number of keys.
func newDedupIndex(keys int) *dedupIndex {
	p := &dedupIndex{shards: make([]shard, 1)}
	if keys > splitAt {
		p.shards = make([]shard, manyShards)
	}
	for i := range p.shards {
		p.shards[i].slots = make([]slot, slotsFor(keys/len(p.shards)))
	}
	return p
}

// slotsFor returns the size of a new shard, which starts a little more than half full.
func slotsFor(keys int) int { return keys*7/4 + 2 }

func (p *dedupIndex) shard(part uint32) *shard { return &p.shards[int(uint8(part))&(len(p.shards)-1)] }

func (s *shard) home(part uint32) int { return int(uint64(part) * uint64(len(s.slots)) >> 32) }

// probe returns the slot that holds the given hash, or else the free slot where that hash belongs. It returns
// nil if it finds neither within maxProbes slots.
func (s *shard) probe(part uint32) (found *slot, i int) {
	i = s.home(part)
	for range maxProbes {
		if at := &s.slots[i]; *at == 0 || at.part() == part {
			return at, i
		}
		if i++; i == len(s.slots) {
			i = 0
		}
	}
	return nil, 0
}

// prefetch warms the processor's cache with the slots of keys that the caller is about to add or remove. The reads
// do not depend on each other, so their cache misses overlap.
func (p *dedupIndex) prefetch(keys ...Fingerprint) {
	for i := range keys {
		part := partOf(keys[i])
		s := p.shard(part)
		p.fetched |= s.slots[s.home(part)]
	}
}

func (p *dedupIndex) find(key Fingerprint, log *dedupLog) (dedupClaim, bool) {
	part := partOf(key)
	if at, _ := p.shard(part).probe(part); at != nil && *at != 0 {
		if x := log.near(uint32(*at)); x.key == key {
			return x, true
		}
	}
	// Look in p.others even if no slot has this hash. The key may have collided with another key that has
	// since been removed from its slot.
	if len(p.others) == 0 {
		return dedupClaim{}, false
	}
	if place, ok := p.others[key]; ok {
		return log.at(place), true
	}
	return dedupClaim{}, false
}

// add maps a deduplication key to its position in the given [dedupLog], replacing any earlier position.
func (p *dedupIndex) add(key Fingerprint, place uint64, log *dedupLog) {
	part := partOf(key)
	s := p.shard(part)
	if s.used*4 >= len(s.slots)*3 {
		p.resize(s, log)
		s = p.shard(part)
	}
	switch at, _ := s.probe(part); {
	case at == nil, *at != 0 && log.near(uint32(*at)).key != key:
		p.addOther(key, place)
	case *at == 0:
		s.used++
		fallthrough
	default:
		*at = slot(part)<<32 | slot(uint32(place))
	}
}

func (p *dedupIndex) addOther(key Fingerprint, place uint64) {
	if p.others == nil {
		p.others = make(map[Fingerprint]uint64)
	}
	p.others[key] = place
}

// resize rebuilds a shard with a size that fits its number of keys. If the index has only one shard and
// that shard has grown too large, resize splits it.
func (p *dedupIndex) resize(s *shard, log *dedupLog) {
	old := s.slots
	if len(p.shards) == 1 && s.used > splitAt {
		p.shards = newDedupIndex(s.used).shards
	} else {
		*s = shard{slots: make([]slot, slotsFor(s.used))}
	}
	for _, x := range old {
		if x == 0 {
			continue
		}
		s = p.shard(x.part())
		if at, _ := s.probe(x.part()); at != nil {
			*at = x
			s.used++
		} else {
			place := log.whole(uint32(x))
			p.addOther(log.at(place).key, place)
		}
	}
}

func (p *dedupIndex) remove(key Fingerprint, place uint64, log *dedupLog) {
	part := partOf(key)
	s := p.shard(part)
	at, hole := s.probe(part)
	if at == nil || *at == 0 || uint32(*at) != uint32(place) {
		if p.others[key] == place {
			delete(p.others, key)
		}
		return
	}
	// Move a later entry into the freed slot, so that lookups do not stop at the gap. An entry must never move
	// to a slot before the one where its lookup starts.
	n := len(s.slots)
	*at = 0
	for i, gap := hole, 1; gap < maxProbes; gap++ {
		if i++; i == n {
			i = 0
		}
		x := s.slots[i]
		if x == 0 {
			break
		}
		if away := i - s.home(x.part()); away >= gap || away < 0 && away+n >= gap {
			s.slots[hole], s.slots[i], hole, gap = x, 0, i, 0
		}
	}
	if s.used--; s.used < n/8 {
		p.resize(s, log)
	}
}
