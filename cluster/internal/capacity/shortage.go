package capacity

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
)

// Resource is something that holders take.
type Resource string

// The resources.
const (
	Memory    Resource = fsm.OnMemory
	DiskSpace Resource = fsm.OnDisk
	KeyMemory Resource = "keys" // the part of the memory that deduplication keys may take
)

// Of returns how many bytes of the resource a holder takes.
func (r Resource) Of(h *fsm.Holding) int64 {
	switch r {
	case DiskSpace:
		return h.Disk
	case KeyMemory:
		return h.KeyMemory
	}
	return h.Memory
}

// in returns how much of a cost is this resource. Keys are so small that they count only once they are stored.
func (r Resource) in(c propose.Cost) int64 {
	return r.Of(&fsm.Holding{Memory: c.Memory, Disk: c.Disk})
}

// Shortage describes a resource that is full.
type Shortage struct {
	Resource Resource
	Node     string
	Refused  int           // the number of holders that may take no more
	Largest  []fsm.Holding // up to maxNamed of them, the largest first
	// Receipts is the memory of the receipts if sends are slowed down because of them, and otherwise 0.
	Receipts int64

	margin  margin
	share   share
	feeders *feeders
	// feedLimit is how much a queue may pass on to large holders.
	feedLimit int64
	// queues is what the queues would take if they were empty.
	queues int64
	// transient says that the receipts take more than any holder, so that the shortage passes by itself.
	transient bool
	// hasCause says that some holder is not small, and that draining the holders would make room.
	hasCause bool
}

// RejectsAll reports whether even an empty queue gets no message.
func (s *Shortage) RejectsAll() bool { return s.Resource != KeyMemory && s.margin.left <= 0 }

// isLarge reports whether a holder of the given size may take no more, and is a cause of the shortage.
func (s *Shortage) isLarge(size int64) bool { return size > max(s.share.limit, s.share.small) }

// maxNamed bounds the holders that a status and the metrics name.
const maxNamed = 10

// census is the result of measuring all holders.
type census struct {
	shortages []Shortage
	limits    *limits // the measurement of the nodes that it rests on
	keysFull  bool
	until     int64 // the value of [Disk.spent] at which the holders may have grown too much
}

// The holders are measured again after this many bytes of commands, so the work per command does not grow with their number.
const (
	censusBytes          = 64 << 10
	censusBytesPerHolder = 256
)

// Shortages returns the resources that are full, with the memory for keys last. The caller must not change them.
func (c *Monitor) Shortages() []Shortage {
	l, keys := c.limits.Load(), c.keyBytes.Load()
	keysFull := keys >= keysFullAt(l.keys.bytes)
	if len(l.full) == 0 && !keysFull {
		return nil
	}
	c.censusMu.Lock()
	defer c.censusMu.Unlock()
	spent := c.cfg.Disk.spent.Load()
	if was := &c.census; was.limits == l && was.keysFull == keysFull && spent < was.until {
		return was.shortages
	}
	var all []Shortage
	for _, full := range l.full {
		m := l.memoryMargin
		if full.On == fsm.OnDisk {
			m = l.disk.marginAt(spent)
		}
		all = append(all, Shortage{Resource: Resource(full.On), Node: full.Name, margin: m})
	}
	if keysFull {
		all = append(all, Shortage{Resource: KeyMemory, Node: l.keys.member.Node(), margin: keysMargin(l.keys.bytes, keys)})
	}
	holders := 0
	for i := range all {
		holders = max(holders, c.measure(&all[i]))
	}
	c.census = census{all, l, keysFull, spent + censusBytes + int64(holders)*censusBytesPerHolder}
	return all
}

// measure completes a shortage that has its margin, and returns the number of holders.
func (c *Monitor) measure(s *Shortage) int {
	var sizes []int64
	var total int64
	fed := c.feeders.targets()
	overhead := c.cfg.Replica.Holdings(func(h fsm.Holding) {
		if _, isFed := fed[h.Holder]; isFed {
			fed[h.Holder] = h
		}
		if size := s.Resource.Of(&h); size > 0 {
			sizes = append(sizes, size)
			total += size
			s.rank(h)
		}
	})
	s.share = shareOf(s.margin, sizes)
	s.feeders = &c.feeders
	s.feedLimit = equalShare(s.margin.shared(), s.feeders.update(s, fed))
	var largest int64
	if len(sizes) > 0 {
		largest = sizes[len(sizes)-1]
	}
	s.hasCause = largest > s.share.small && s.margin.left+total > 0
	if fitting := slices.IndexFunc(sizes, s.isLarge); fitting >= 0 {
		s.Refused = len(sizes) - fitting
	}
	s.Largest = s.Largest[:min(s.Refused, len(s.Largest))]
	if s.Resource != Memory {
		return len(sizes)
	}
	s.queues = overhead.Queues
	if overhead.Receipts > max(s.margin.left, s.margin.size/smallPart) {
		s.Receipts = overhead.Receipts
		s.transient = overhead.Receipts > largest
	}
	return len(sizes)
}

// rank adds a holder to s.Largest if it belongs there.
func (s *Shortage) rank(h fsm.Holding) {
	size := s.Resource.Of(&h)
	if len(s.Largest) == maxNamed && size <= s.Resource.Of(&s.Largest[maxNamed-1]) {
		return
	}
	s.Largest = append(s.Largest, h)
	slices.SortStableFunc(s.Largest, func(a, b fsm.Holding) int { return cmp.Compare(s.Resource.Of(&b), s.Resource.Of(&a)) })
	s.Largest = s.Largest[:min(len(s.Largest), maxNamed)]
}

// recountBytes is how much the state may grow before the keys are counted again.
const recountBytes = 64 << 10

// keysShare returns how much of a memory budget deduplication keys may take. It keeps a node that holds
// nothing else below the level at which a full node accepts sends again.
func keysShare(limit int64) int64 { return max(limit/5*3-20<<20, 16<<20) }

// keysFullAt returns the level at which the memory for keys is full.
func keysFullAt(share int64) int64 { return share / 17 * 16 }

// keysMargin returns a margin whose graded part ends with the memory for keys.
func keysMargin(share, used int64) margin {
	full := keysFullAt(share)
	size := (share - full) * gradedPart
	return newMargin(size, full+size-used)
}

// KeyLimit returns the memory that all deduplication keys may take, or 0 if there is no limit.
func (c *Monitor) KeyLimit() int64 {
	if keys := c.limits.Load().keys; keys != unlimited {
		return keys.bytes
	}
	return 0
}

func (c *Monitor) countKeys() {
	c.uncounted.Store(0)
	c.keyBytes.Store(c.cfg.Replica.KeyBytes())
}
