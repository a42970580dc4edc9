package kafka

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
)

const (
	// maxTogether and maxBytesTogether limit the records that share one entry of the Raft log.
	maxTogether      = 1_000
	maxBytesTogether = 512 << 10
)

// partition is the state of a partition while it is assigned to this node.
type partition struct {
	at place

	// The session's mutex guards these fields. Only the partition's current background task (its [run])
	// changes the position field.
	position   position // where reading continues; [nowhere] until the partition is located, that is, until its starting position is chosen
	committed  position
	run        *run // the current background task; nil while the partition waits for records
	mustLocate bool // the position must be chosen again before the next fetch
	leaving    bool // the node is giving up the partition, so no further run may begin

	// The session's mutex also guards these fields.
	end         int64         // the last stable offset that a broker reported
	log         *partitionLog // the leader against which the position was checked; nil until the partition is located
	emptyUpTo   int64         // there are no committed records between the position and this offset
	served      time.Time     // when a fetch last returned a batch
	fetchBytes  int64         // see [expansion.fetchBytes]
	atLeastOnce bool          // steps can run twice for a record
	interrupted bool          // a run was canceled, perhaps during a delivery
	// rechecked is the offset of the last fetched record whose Kafka leader epoch was below that of the read
	// position. Such a record shows that Kafka was rolled back, so this node chooses its read position again.
	// Remembering the offset keeps the same record from triggering that twice.
	rechecked int64

	outOfRange    atomic.Bool  // the last fetch was outside the log
	failedFetches atomic.Int64 // how many fetches in a row have failed, or began with a batch that could not be expanded
	waiting       atomic.Bool  // the next record cannot be delivered or dead-lettered yet
	unlocated     atomic.Bool  // the last attempt to choose the offset from which to read the partition failed

	// Only the partition's current [run] uses these fields.
	mark         *mark // the position as stored in the Raft log; nil if Kafka has no topic IDs
	stalled      stalled
	reportedUpTo int64 // countDeleted has already reported the unread records that Kafka deleted below this offset
}

func (p *partition) moved() bool { return p.position != p.committed }

// idle reports whether a run may begin. The caller holds the session's mutex.
func (p *partition) idle() bool { return p.run == nil && !p.leaving }

// run is a background task for one partition. It processes the records of one fetch, or locates the
// partition (chooses the position at which reading continues), or does both. The partition is not
// fetched during a run.
type run struct {
	*partition
	held
	working    context.Context // when it ends, the task starts no further record and stops waiting
	delivering context.Context // when it ends, the delivery in progress is canceled
	leave, cut context.CancelFunc
	done       chan struct{}
}

// begin starts a [run] that owns the given records and calls work. If work reports false, the run then
// chooses the position at which reading continues. The caller holds the session's mutex.
func (s *session) begin(p *partition, records held, work func(*run) bool) {
	r := &run{partition: p, held: records, done: make(chan struct{})}
	r.delivering, r.cut = context.WithCancel(context.Background())
	r.working, r.leave = context.WithCancel(s.active)
	p.run = r
	go func() {
		defer close(r.done)
		defer r.cut()
		defer r.leave()
		finished := work(r)
		r.drop(s.ingress)
		for !s.conclude(r, finished) {
			s.locate(r)
			finished = true
		}
	}()
}

// conclude ends r, the background task that works on a partition, and arranges for the partition to be
// fetched again. If the partition's read position must be chosen again first, conclude reports false and
// leaves r active.
func (s *session) conclude(r *run, finished bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.working.Err() != nil:
		r.interrupted = r.delivering.Err() != nil
	case !finished || r.mustLocate:
		r.mustLocate = false
		return false
	default:
		s.offer(r.partition)
	}
	r.run = nil
	return true
}

// relocate causes the partition's read position to be chosen again. If a background task (a [run]) is
// working on the partition, the position is chosen when that task ends. The caller holds the session's
// mutex.
func (s *session) relocate(p *partition) {
	if p.mustLocate = true; p.idle() {
		s.begin(p, held{}, func(*run) bool { return false })
	}
}

// processAll processes the run's records, until each has an outcome or was dropped to save memory. It
// reports whether reading can continue at the partition's position.
func (s *session) processAll(r *run) bool {
	for saved := time.Now(); len(r.records) > 0; {
		if !s.processSome(r) {
			return false
		}
		// Store the partition's read position in the Raft log. For a record that was enqueued exactly once, the
		// position is already stored together with the message. For every other record, including a dead-lettered
		// record or a transaction marker, only the moveTo call below stores it.
		if len(r.records) == 0 || time.Since(saved) >= commitEvery {
			if !s.stored(r, r.mark.moveTo(r.working, r.position)) {
				return false
			}
			saved = time.Now()
		}
	}
	return true
}

// processSome makes one attempt at the run's first record, and at those that can be stored with it. It
// reports false if the run must end.
func (s *session) processSome(r *run) bool {
	var results []error
	switch first := r.records[0]; {
	case first.Attrs.IsControl():
		s.pass(r)
		return true
	case r.isStalled() && r.stalled.failure != nil:
		return s.deadLetter(r)
	case s.readsOnce(r.mark):
		results = s.store(r)
	default:
		results = s.deliver(r)
	}
	for _, err := range results {
		if !s.finish(r, err) {
			return false
		}
	}
	return len(results) > 0
}

// pass moves the position past the run's first record.
func (s *session) pass(r *run) {
	s.advance(r.partition, after(r.records[0]))
	r.records = r.records[1:]
	s.passed.Add(1)
}

// stored reports whether the read position of a Kafka partition was written to the Raft log, given the
// write's error. It logs an unexpected error.
func (s *session) stored(r *run, err error) bool {
	if err != nil && r.working.Err() == nil && !errors.Is(err, channel.ErrReplaced) {
		s.warn(err, "cannot store the position of a Kafka partition; retrying", "topic", r.at.topic, "partition", r.at.partition)
	}
	return err == nil
}

// advance sets the partition's read position, which the next offset commit sends to Kafka.
func (s *session) advance(p *partition, to position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to.Offset != p.position.Offset {
		p.waiting.Store(false)
	}
	p.position = to
}

// readsOnce reports whether a mark's partition is read exactly once. That is the case if one Raft log entry
// stores both a record's message and the new read position.
func (i *ingress) readsOnce(m *mark) bool { return i.in.Read != nil && m != nil }

// together returns the leading records of a batch that fit into one Raft log entry and have the same
// leader epoch.
func together(batch []*kgo.Record) []*kgo.Record {
	bytes := 0
	for n, record := range batch {
		bytes += len(record.Value)
		entryIsFull := n == maxTogether || bytes > maxBytesTogether
		standsApart := record.Attrs.IsControl() || record.LeaderEpoch != batch[0].LeaderEpoch
		if n > 0 && (entryIsFull || standsApart) {
			return batch[:n]
		}
	}
	return batch
}

// deliver passes the run's first record to the channel's steps, and returns the one result. It returns nil
// if the run is stopped while it waits for the concurrency limit.
func (s *session) deliver(r *run) []error {
	r.shrink(s.ingress, 1) // A step can take long.
	if !s.turns.take(r.working) {
		return nil
	}
	defer s.turns.give()
	_, err := s.in.Deliver(r.delivering, s.deliveries(s.cluster, s.config.Group, r.records[0])[0])
	return []error{err}
}

// store passes the run's first records to an exactly-once channel, and returns their results up to the
// first failure. It returns nil if the run must end.
func (s *session) store(r *run) []error {
	records := r.records[:1]
	if !r.isStalled() {
		records = together(r.records)
	}
	if !s.stored(r, r.mark.enter(r.working, records[0].LeaderEpoch)) || !s.turns.take(r.working) {
		return nil
	}
	defer s.turns.give()
	size := sizeOf(records...)
	if !s.memory.storing.take(r.working, size) {
		return nil
	}
	defer s.memory.storing.give(size)
	return s.in.DeliverAll(r.delivering, r.mark.offset, s.deliveries(s.cluster, s.config.Group, records...))
}
