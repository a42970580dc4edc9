package kafka

import (
	"context"
	"sync/atomic"
	"time"
)

// Budget is the memory budget of a node.
type Budget interface {
	// Share returns the budget divided by part, but no more than most.
	Share(part, most int64) int64
	// Headroom returns how many more bytes may be used by work that can wait. It can be negative.
	Headroom() int64
	// Critical reports whether the node is about to run out of memory.
	Critical() bool
}

// headroomPause is how long ingest waits before it looks at the node's headroom again.
const headroomPause = time.Second

// memory bounds what all Kafka channels of a node hold together. Records pass through its pools in the
// order of the fields, and nothing waits for an earlier pool while it holds a later one.
type memory struct {
	budget Budget

	responses *pool // fetches in progress, and their responses until they are expanded
	records   *pool // expanded records
	storing   *pool // records on their way into the Raft log, whose queue they share with all sends

	maxBatch   int64        // the most that one batch may expand to
	partitions atomic.Int64 // the partitions that are assigned to the node
	channels   atomic.Int64 // the running ingresses
}

func newMemory(b Budget) *memory {
	// Without headroom, a pool keeps an eighth of its size, because the node may stay in that state for good.
	shrinking := func(size, partOfHeadroom int64) *pool {
		return newPool(func() int64 {
			if b.Critical() {
				return 0
			}
			return max(min(size, b.Headroom()/partOfHeadroom), size/8)
		})
	}
	return &memory{
		budget:    b,
		responses: shrinking(b.Share(32, 64<<20), 4),
		records:   shrinking(b.Share(16, 256<<20), 2),
		storing:   newPool(func() int64 { return b.Share(256, 8<<20) }),
		maxBatch:  b.Share(10, 1<<30),
	}
}

// runBytes returns how many bytes of one partition to expand at a time.
func (m *memory) runBytes() int64 { return min(m.records.size()/8, 4<<20) }

// allowance returns how many bytes of records a partition, which now holds the given number, may keep while
// it does something slow. All allowances together leave a quarter of the pool free.
func (m *memory) allowance(held int64) int64 {
	size, others := m.records.size(), m.records.used.Load()-held
	equalShare, unused := size/2/max(m.partitions.Load(), 1), size/4-others
	return max(equalShare, unused)
}

// pool admits allocations in the order of their arrival, while less than its size is in use. The size of
// an expanded batch is known only afterwards, so the last allocation may exceed the pool.
type pool struct {
	size  func() int64
	used  atomic.Int64
	slow  atomic.Int64 // the part of used that steps hold, for as long as they take
	turn  turns
	freed chan struct{}
}

// slowPart returns how much of a pool steps can occupy. What they hold beyond that keeps nobody else waiting,
// and [fetcher.crowdsOut] bounds it.
func slowPart(size int64) int64 { return size / 4 * 3 }

func newPool(size func() int64) *pool {
	return &pool{size: size, turn: newTurns(1), freed: make(chan struct{}, 1)}
}

// admit waits for room, calls allocate and charges the bytes that it returns. It reports false without
// calling allocate if ctx ends, or if the pool has shrunk to nothing.
func (p *pool) admit(ctx context.Context, allocate func() int64) bool {
	if !p.turn.take(ctx) {
		return false
	}
	defer p.turn.give()
	for size := p.size(); size > 0 && ctx.Err() == nil; size = p.size() {
		if excused := max(p.slow.Load()-slowPart(size), 0); p.used.Load()-excused < size {
			p.used.Add(allocate())
			return true
		}
		select {
		case <-p.freed:
		case <-time.After(headroomPause):
		case <-ctx.Done():
		}
	}
	return false
}

// take is like admit, for a known number of bytes.
func (p *pool) take(ctx context.Context, bytes int64) bool {
	return p.admit(ctx, func() int64 { return bytes })
}

// resize changes a charge without waiting.
func (p *pool) resize(from, to int64) {
	p.used.Add(to - from)
	select {
	case p.freed <- struct{}{}:
	default:
	}
}

func (p *pool) give(bytes int64) { p.resize(bytes, 0) }
