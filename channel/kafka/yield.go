package kafka

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// storedBytes is about the most memory that a stored message needs, with its deduplication key.
	storedBytes = 256
	// yieldPause is how long a channel that yields waits before it counts the messages in its queues again.
	yieldPause = 250 * time.Millisecond
)

var errNoHeadroom = errors.New("the records stay in Kafka, and reading resumes by itself; consume or purge messages, or raise --memory")

// exhausted reports whether the node has no memory to spare for a channel with the given number of unread
// records. A node can lack headroom for good, so a backlog then waits only while its consumers have other work.
func (m *memory) exhausted(unread, unconsumed func() int64) bool {
	if m.budget.Critical() {
		return true
	}
	return m.budget.Headroom() <= 0 && unread() > m.backlog() && unconsumed() > m.supply()
}

// backlog returns the number of records that would take a hundredth of the budget.
func (m *memory) backlog() int64 { return m.budget.Share(100, math.MaxInt64) / storedBytes }

// supply returns how many messages a channel keeps ready for its consumers without headroom.
func (m *memory) supply() int64 { return m.backlog() / 4 }

// queueCount is the latest result of [channel.Intake.Unconsumed].
type queueCount struct {
	unconsumed atomic.Int64

	mu     sync.Mutex
	at     time.Time
	passed uint64 // [ingress.passed] at that time
}

// mustYield reports whether the channel must wait for memory before it reads any of its unread records.
func (i *ingress) mustYield(ctx context.Context, unread func() int64) bool {
	return i.memory.exhausted(unread, func() int64 { return i.countUnconsumed(ctx) })
}

// countUnconsumed returns a recent count of the messages in the channel's queues. If the cluster does not
// answer, it assumes that there are many.
func (i *ingress) countUnconsumed(ctx context.Context) int64 {
	q := &i.queues
	q.mu.Lock()
	defer q.mu.Unlock()
	passed := i.passed.Load()
	if outdated := time.Since(q.at) >= yieldPause || int64(passed-q.passed) > i.memory.supply(); outdated {
		ctx, cancel := context.WithTimeout(ctx, outageWait)
		defer cancel()
		n, err := i.in.Unconsumed(ctx)
		if err != nil {
			n = math.MaxInt64
		}
		q.unconsumed.Store(n)
		q.at, q.passed = time.Now(), passed
	}
	return q.unconsumed.Load()
}

// unread returns how many records are left in this node's partitions.
func (s *session) unread() (records int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.partitions {
		if p.log != nil {
			records += max(p.end-p.position.Offset, 0)
		}
	}
	return records
}
