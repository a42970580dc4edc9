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
	seeking    bool // the Kafka client must still seek to the position field's offset

	// The session's mutex also guards these fields.
	end         int64 // the last stable offset that a broker reported
	fetchFailed bool  // no records have arrived since a fetch failed
	// rechecked is the offset of the last fetched record whose Kafka leader epoch was below that of the read
	// position. Such a record shows that Kafka was rolled back, so this node chooses its read position again.
	// Remembering the offset keeps the same record from triggering that twice.
	rechecked int64

	outOfRange atomic.Bool // the last fetch was outside the log
	waiting    atomic.Bool // the next record cannot be delivered or dead-lettered yet
	unlocated  atomic.Bool // the last attempt to choose the offset from which to read the partition failed

	// Only the partition's current [run] uses these fields.
	mark         *mark // the position as stored in the Raft log; nil if Kafka has no topic IDs, or the spoolraft cluster is too old to store positions
	reportedUpTo int64 // countDeleted has already reported the unread records that Kafka deleted below this offset
}

func (p *partition) moved() bool { return p.position != p.committed }

// run is a background task for one partition. It processes the records of one poll, or locates the
// partition (chooses the position at which reading continues), or does both. The Kafka client does not
// fetch the partition during a run.
type run struct {
	*partition
	working    context.Context // when it ends, the task starts no further record and stops waiting
	delivering context.Context // when it ends, the delivery in progress is canceled
	leave, cut context.CancelFunc
	done       chan struct{}
}

// begin pauses fetching for a partition and starts a [run] that processes the given records. If necessary,
// the run then chooses the position at which reading continues. The caller holds the session's mutex.
func (s *session) begin(p *partition, records []*kgo.Record) {
	s.member.PauseFetchPartitions(named(p.at))
	r := &run{partition: p, done: make(chan struct{})}
	r.delivering, r.cut = context.WithCancel(context.Background())
	r.working, r.leave = context.WithCancel(s.active)
	p.run, p.seeking = r, false
	go func() {
		defer close(r.done)
		defer r.cut()
		defer r.leave()
		finished, located := s.processAll(r, records), false
		for !s.conclude(r, finished, located) {
			s.locate(r)
			finished, located = true, true
		}
	}()
}

// conclude ends r, the background task that works on a partition, and arranges for the partition to be
// fetched again. If the partition's read position must be chosen again first, conclude reports false and
// leaves r active.
func (s *session) conclude(r *run, finished, located bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.working.Err() != nil:
	case !finished || r.mustLocate:
		r.mustLocate = false
		return false
	case located:
		r.seeking = true
		s.wake()
	default:
		s.member.ResumeFetchPartitions(named(r.at))
	}
	r.run = nil
	return true
}

// relocate causes the partition's read position to be chosen again. If a background task (a [run]) is
// working on the partition, the position is chosen when that task ends. The caller holds the session's
// mutex.
func (s *session) relocate(p *partition) {
	if p.mustLocate = true; p.run == nil {
		s.begin(p, nil)
	}
}

// processAll processes a batch of records. It reports whether reading can continue after the batch. That
// requires that every record was delivered, skipped or dead-lettered, and that the position was stored.
func (s *session) processAll(r *run, batch []*kgo.Record) bool {
	for saved := time.Now(); len(batch) > 0; {
		n, finished := s.processSome(r, batch)
		if n > 0 && batch[n-1].Offset >= r.position.Offset {
			s.advance(r.partition, after(batch[n-1]))
		}
		if !finished {
			return false
		}
		// Store the partition's read position in the Raft log. For a record that was enqueued exactly once, the
		// position is already stored together with the message. For every other record, including a dead-lettered
		// record or a transaction marker, only the moveTo call below stores it.
		if batch = batch[n:]; len(batch) == 0 || time.Since(saved) >= commitEvery {
			if !s.stored(r, r.mark.moveTo(r.working, r.position)) {
				return false
			}
			saved = time.Now()
		}
	}
	return true
}

// processSome processes one or more records from the start of a batch. The result n is the number of
// records that were delivered, skipped or dead-lettered. The result finished is false if processing
// stopped at a record that must be tried again.
func (s *session) processSome(r *run, batch []*kgo.Record) (n int, finished bool) {
	if batch[0].Attrs.IsControl() || batch[0].Offset < r.position.Offset {
		return 1, true
	}
	records := batch[:1]
	if s.readsOnce(r) {
		if records = together(batch); !s.stored(r, r.mark.enter(r.working, batch[0].LeaderEpoch)) {
			return 0, false
		}
	}
	for _, err := range s.deliver(r, records) {
		if !s.finish(r, batch[n], err) {
			return n, false
		}
		n++
	}
	return n, n > 0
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

// readsOnce reports whether the partition is read exactly once. That is the case if one Raft log entry
// stores both a record's message and the new read position.
func (s *session) readsOnce(r *run) bool { return s.in.Read != nil && r.mark != nil }

// together returns the leading records of a batch that fit into one Raft log entry and have the same
// leader epoch.
func together(batch []*kgo.Record) []*kgo.Record {
	bytes := 0
	for n, record := range batch {
		bytes += len(record.Value)
		if n == maxTogether || n > 0 && (bytes > maxBytesTogether || record.Attrs.IsControl() || record.LeaderEpoch != batch[0].LeaderEpoch) {
			return batch[:n]
		}
	}
	return batch
}

// deliver passes Kafka records to the channel and returns their results, up to the first failure. It
// returns nil if the partition's task r is stopped while it waits for the concurrency limit.
func (s *session) deliver(r *run, records []*kgo.Record) []error {
	if !s.turns.take(r.working) {
		return nil
	}
	defer s.turns.give()
	if !s.readsOnce(r) {
		_, err := s.in.Deliver(r.delivering, s.delivery(records[0]))
		return []error{err}
	}
	all := make([]*channel.Delivery, len(records))
	for n, record := range records {
		all[n] = s.delivery(record)
	}
	return s.in.DeliverAll(r.delivering, r.mark.offset, all)
}
