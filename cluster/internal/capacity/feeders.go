package capacity

import (
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// feeders remembers what queues have passed on to large holders while the cluster is full. Their own sends stop before
// that uses up the margin, so that their moves can go on. The zero value is ready for use.
type feeders struct {
	mu  sync.Mutex
	all map[feeder]feed
}

type feeder struct {
	resource Resource
	holder   fsm.Holder
}

type feed struct {
	bytes int64
	into  fsm.Holding // the large holder in which the latest of them end
}

// FeedsLargeHolder reports whether a command would pass messages on to a holder that may take no more.
func (c *Monitor) FeedsLargeHolder(cmd *fsm.Command) bool {
	recipients := c.cfg.Replica.Recipients(cmd)
	return slices.ContainsFunc(c.Shortages(), func(s Shortage) bool { return s.largeHolderBehind(recipients) != nil })
}

// NoteOutflow must be called for each ack-and-send and each move that a full cluster accepts.
func (c *Monitor) NoteOutflow(cmd *fsm.Command) {
	out, passesOn := c.cfg.Replica.Outflow(cmd)
	if !passesOn {
		return
	}
	recipients := c.cfg.Replica.Recipients(cmd)
	for _, s := range c.Shortages() {
		if large := s.largeHolderBehind(recipients); large != nil {
			c.feeders.add(feeder{s.Resource, out.Holder}, feed{s.Resource.Of(&out), *large})
		}
	}
}

// largeHolderBehind returns a recipient that is large, or else the result of [Shortage.overfedBy].
func (s *Shortage) largeHolderBehind(recipients []fsm.Holding) *fsm.Holding {
	switch largest := s.largestOf(recipients); {
	case s.Resource == KeyMemory, largest == nil:
		return nil
	case s.isLarge(s.Resource.Of(largest)):
		return largest
	}
	return s.overfedBy(recipients)
}

// overfedBy returns a large holder to which one of the queues has passed on more than its share, or nil.
func (s *Shortage) overfedBy(queues []fsm.Holding) *fsm.Holding {
	s.feeders.mu.Lock()
	defer s.feeders.mu.Unlock()
	for i := range queues {
		if f := s.feeders.all[feeder{s.Resource, queues[i].Holder}]; f.bytes > s.feedLimit {
			return &f.into
		}
	}
	return nil
}

func (f *feeders) add(from feeder, more feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.all == nil {
		f.all = make(map[feeder]feed)
	}
	f.all[from] = feed{f.all[from].bytes + more.bytes, more.into}
}

// targets returns the holders that are fed, with empty holdings.
func (f *feeders) targets() map[fsm.Holder]fsm.Holding {
	f.mu.Lock()
	defer f.mu.Unlock()
	targets := make(map[fsm.Holder]fsm.Holding)
	for _, fed := range f.all {
		targets[fed.into.Holder] = fsm.Holding{}
	}
	return targets
}

// update takes new measurements of the targets, and forgets what went to those that are no longer large. It returns what
// each remaining feeder has passed on, sorted.
func (f *feeders) update(s *Shortage, targets map[fsm.Holder]fsm.Holding) (sizes []int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for from, fed := range f.all {
		switch target, measured := targets[fed.into.Holder]; {
		case from.resource != s.Resource, !measured:
		case s.isLarge(s.Resource.Of(&target)):
			f.all[from] = feed{fed.bytes, target}
			sizes = append(sizes, fed.bytes)
		default:
			delete(f.all, from)
		}
	}
	slices.Sort(sizes)
	return sizes
}

func (f *feeders) forgetAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = nil
}
