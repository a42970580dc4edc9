package backlog

import (
	"iter"
	"math"

	"github.com/spoolraft/spoolraft/fsm"
)

// LiveMachine is a [Machine] that keeps applying commands while its payloads are written.
type LiveMachine interface {
	Machine
	Seal(first fsm.MessageID) (fsm.Run, bool)
}

// Full reports whether the payloads that the state machine m holds in memory exceed the store's limit, so
// that some should be moved to disk.
func (s *Store) Full(m Machine) bool { return s.excess(m) > 0 }

// MayBeFull is like [Store.Full], but does not measure the disk, and so never waits.
func (s *Store) MayBeFull(m Machine) bool {
	sizes := m.PayloadSizes()
	return sizes.InMemory > s.memoryLimit(sizes) || s.disk.mayBeExceededBy(sizes)
}

// workingBytes is how many bytes of payloads stay in memory beside a large backlog, so that the messages of
// queues whose consumers keep up are not written to files.
const workingBytes = 64 << 20

// memoryLimit returns how many bytes of payloads the memory allows. Memory speeds up a burst that fits into it, but
// not a backlog that reaches the disk anyway. So every two bytes on disk lower the limit by one.
func (s *Store) memoryLimit(sizes fsm.PayloadSizes) uint64 {
	return max(s.most-min(s.most, sizes.Placed/2), min(s.most, workingBytes))
}

// Swamped reports whether the payloads that m holds in memory exceed the hard limit of 1.5 times the
// memory limit, so that some must be moved to disk before m continues. This happens if payloads arrive
// faster than the disk can store them, for example while a node catches up. After a move to disk has
// failed, the hard limit does not apply until a move succeeds again.
func (s *Store) Swamped(m Machine) bool {
	return m.PayloadSizes().InMemory/3*2 > s.most && !s.failed.Load()
}

// Overflowed reports whether [Store.Spill] has had to write payloads since the last call. Those that are
// still in memory are then likely to follow.
func (s *Store) Overflowed() bool { return s.overflowed.Swap(false) }

// excess returns how many bytes to spill. If m is over the limit, that leaves three quarters of the limit
// in memory, so that the next spill is not due at once.
func (s *Store) excess(m Machine) int {
	sizes := m.PayloadSizes()
	if limit := min(s.memoryLimit(sizes), s.disk.limit(sizes)); sizes.InMemory > limit {
		return int(sizes.InMemory - limit/4*3)
	}
	return 0
}

// spill moves the runs that fill adds to disk. After an error, the payloads that were not moved stay in
// memory.
func (s *Store) spill(m Machine, fill func(*pile) error) error {
	s.spilling <- struct{}{}
	defer func() { <-s.spilling }()
	to := s.newPile(m)
	err := fill(to)
	if err == nil {
		err = to.finish()
	}
	s.failed.Store(err != nil)
	return err
}

// Relieve spills the oldest payloads to disk if the machine has too many in memory. It blocks until they
// are written. It suits a machine that does not change meanwhile, such as one that is being restored.
func (s *Store) Relieve(m Machine) error {
	if !s.Full(m) {
		return nil
	}
	return s.spill(m, func(to *pile) error {
		for run := range oldest(m, s.excess(m)) {
			if err := to.add(run); err != nil {
				return err
			}
		}
		return nil
	})
}

// oldest yields the oldest runs in memory, until they add up to the given bytes.
func oldest(m Machine, bytes int) iter.Seq[fsm.Run] {
	return func(yield func(fsm.Run) bool) {
		for run := range m.Image().Oldest() {
			if bytes <= 0 || !yield(run) {
				return
			}
			bytes -= run.Bytes
		}
	}
}

// Spill writes one file of the oldest payloads if the machine has too many in memory. A node that calls it
// whenever the store is full writes payloads as fast as they arrive, and stops once consumers catch up.
func (s *Store) Spill(m LiveMachine) error {
	return s.spill(m, func(to *pile) error {
		bytes := min(s.excess(m), fileBytes)
		if bytes > 0 {
			s.overflowed.Store(true)
		}
		return s.addOldest(to, m, bytes)
	})
}

// SpillEarly is like [Store.Spill], but does not wait for the limit.
func (s *Store) SpillEarly(m LiveMachine) error {
	return s.spill(m, func(to *pile) error {
		return s.addOldest(to, m, int(min(m.PayloadSizes().InMemory, fileBytes)))
	})
}

// addOldest adds about the given bytes of the oldest payloads to a pile. Finding those visits every queue,
// so one search serves many files. Each run is taken from the machine just before it is written, without the
// messages that have been removed since the search.
func (s *Store) addOldest(to *pile, m LiveMachine, bytes int) error {
	added := make(map[fsm.MessageID]bool) // These runs stay in memory until the file is complete, so a search finds them again.
	for searched := false; bytes > 0; *s.oldest = (*s.oldest)[1:] {
		if len(*s.oldest) == 0 && !searched {
			searched = true
			for run := range oldest(m, int(min(s.most/4, math.MaxInt32-fileBytes))+fileBytes) {
				*s.oldest = append(*s.oldest, run.First())
			}
		}
		if len(*s.oldest) == 0 {
			break
		}
		if run, ok := m.Seal((*s.oldest)[0]); ok && !added[run.First()] {
			if err := to.add(run); err != nil {
				return err
			}
			added[run.First()], bytes = true, bytes-run.Bytes
		}
	}
	return nil
}
