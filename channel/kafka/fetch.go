package kafka

import (
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// fetchWait is how long a broker may hold a fetch. It is short, because a partition whose run ends is not
	// fetched until the current fetch returns. After a run has begun on a backlog, it starts at backlogWait.
	fetchWait   = 100 * time.Millisecond
	backlogWait = 5 * time.Millisecond
	// minFetchBytes is the size of a fetch from idle partitions.
	minFetchBytes = 64 << 10
	// maxPartitionBytes limits one partition's share of a fetch.
	maxPartitionBytes = 1 << 20
)

// fetcher fetches the partitions that one broker leads, and starts their runs. The Kafka client's own
// consumer cannot do that, because it expands each response in full before its caller can refuse it.
type fetcher struct {
	*session
	broker int32
	ready  chan struct{} // signals that a partition can be fetched

	maxBytes int64 // of the next fetch
	wait     time.Duration
}

// offer tells the fetcher of a partition's leader that the partition can be fetched. The caller holds the
// session's mutex.
func (s *session) offer(p *partition) {
	f := s.fetchers[p.log.leader]
	if f == nil {
		f = &fetcher{session: s, broker: p.log.leader, ready: make(chan struct{}, 1), maxBytes: minFetchBytes, wait: backlogWait}
		s.fetchers[f.broker] = f
		s.background.Go(f.keepFetching)
	}
	select {
	case f.ready <- struct{}{}:
	default:
	}
}

func (f *fetcher) keepFetching() {
	for f.active.Err() == nil {
		switch asks := f.asks(); {
		case len(asks) == 0:
			select {
			case <-f.ready:
			case <-f.active.Done():
			}
		case f.mustYield(f.active, f.unread):
			if f.pauses.Allow(reportEvery) {
				f.warn(errNoHeadroom, "this node is short of memory, so it has paused reading from Kafka")
			}
			sleep.For(f.active, yieldPause)
		case f.crowdsOut(asks[0]):
			sleep.For(f.active, backlogWait)
		default:
			f.fetch(asks)
		}
	}
}

// asks returns the broker's partitions that have no run, starting with the one that was served longest ago.
func (f *fetcher) asks() (all []*ask) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.partitions {
		if p.idle() && p.log != nil && p.log.leader == f.broker {
			all = append(all, &ask{
				partition: p, log: p.log, offset: max(p.position.Offset, p.emptyUpTo), once: f.readsOnce(p.mark),
				maxBytes: min(max(p.fetchBytes, minFetchBytes), maxPartitionBytes),
			})
		}
	}
	slices.SortFunc(all, func(a, b *ask) int { return a.partition.served.Compare(b.partition.served) })
	return all
}

// fetch reserves memory for one response, fetches it and hands it to the partitions.
func (f *fetcher) fetch(asks []*ask) {
	responses, reserved := f.memory.responses, f.maxBytes
	if !responses.take(f.active, reserved) {
		return
	}
	size := fetchFrom(f.active, f.member.Broker(int(f.broker)), asks, reserved, f.wait)
	responses.resize(reserved, size)
	defer responses.give(size)
	if overdrawn := size > reserved && responses.used.Load()-size >= responses.size(); overdrawn {
		f.maxBytes = size // Drop the response, and wait for that much memory.
		return
	}
	f.maxBytes, f.wait = max(min(4*size, responses.size()/8), minFetchBytes), min(2*f.wait, fetchWait)
	for _, a := range asks {
		hasBatches := a.err == nil && len(a.answer.RecordBatches) > 0
		if f.crowdsOut(a) || hasBatches && f.mustYield(f.active, f.unread) {
			return
		}
		e := expansion{next: a.offset, err: a.err}
		expand := func() int64 {
			e = f.expandShare(a)
			return e.bytes
		}
		if hasBatches && !f.memory.records.admit(f.active, expand) {
			return
		}
		if e.next > a.offset && e.next < a.answer.LastStableOffset {
			f.wait = backlogWait
		}
		if !f.dispatch(a, e) {
			e.drop(f.ingress)
		}
	}
}

// crowdsOut reports whether the channel's steps must release records before it expands more. A step keeps its
// record, even if that exceeds the partition's allowance. Once the steps of all channels have filled their part
// of the pool, each channel is still entitled to a small share, so that none waits for another's steps.
func (f *fetcher) crowdsOut(a *ask) bool {
	size := f.memory.records.size()
	crowded := f.memory.records.slow.Load() > slowPart(size)
	hasItsShare := f.holding.Load() > size/4/max(f.memory.channels.Load(), 1)
	return !a.once && crowded && hasItsShare
}

// expandShare expands as much of a partition's answer as the partition may hold.
func (f *fetcher) expandShare(a *ask) expansion {
	if a.once {
		return f.expand(a.log.at, a.offset, a.answer, f.memory.runBytes())
	}
	if f.crowdsOut(a) { // Another fetcher of the channel was admitted first.
		return expansion{next: a.offset}
	}
	allowance := f.memory.allowance(0)
	e := f.expand(a.log.at, a.offset, a.answer, min(f.memory.runBytes(), allowance))
	e.held = e.within(allowance, 1)
	e.slow = true
	f.holdSlowly(e.bytes)
	return e
}

// dispatch applies the result of a fetch to its partition. It reports whether a run has taken over the records.
func (s *session) dispatch(a *ask, e expansion) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := a.partition
	if outdated := !p.idle() || p.log != a.log || s.active.Err() != nil; outdated {
		return false
	}
	if a.answer.LastStableOffset > 0 {
		p.end = a.answer.LastStableOffset
	}
	if e.err != nil {
		failure, fetched := e.err, a.err == nil
		s.begin(p, held{}, func(r *run) bool { return s.recoverFetch(r, failure, fetched) })
		return false
	}
	p.outOfRange.Store(false)
	p.failedFetches.Store(0)
	if e.next > a.offset {
		p.served, p.fetchBytes = time.Now(), e.fetchBytes
	}
	switch {
	case len(e.records) == 0:
		p.emptyUpTo = e.next
		return false
	case e.records[0].LeaderEpoch < p.position.Epoch && e.records[0].Offset != p.rechecked:
		// The record's leader epoch is below that of the read position, so Kafka was rolled back, for example to a
		// disk snapshot.
		p.rechecked = e.records[0].Offset
		s.relocate(p)
		return false
	}
	s.begin(p, e.held, s.processAll)
	return true
}
