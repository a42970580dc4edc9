package capacity

import (
	"maps"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// weight is how much of a resource counts against a holder.
type weight struct {
	bytes int64
	cause fsm.Holding // the holder that stores most of them
}

type feeder struct {
	resource Resource
	holder   fsm.Holder
}

// feeders remembers what queues have passed on to large holders while the cluster is full. That counts against those
// queues, so their own sends stop before they use up the margin, and no accepted message has to wait. The zero value is
// ready for use.
type feeders struct {
	mu     sync.Mutex
	passed map[feeder]weight
}

// FeedsLargeHolder reports whether a command would pass messages on to a holder that may take no more.
func (c *Monitor) FeedsLargeHolder(cmd *fsm.Command) bool {
	recipients := c.cfg.Replica.Recipients(cmd)
	return slices.ContainsFunc(c.Shortages(), func(s Shortage) bool { return s.leadsToLargeHolder(s.heaviest(recipients)) })
}

// NoteOutflow must be called for each ack-and-send and dead-letter move that a full cluster accepts.
func (c *Monitor) NoteOutflow(cmd *fsm.Command) {
	out, passesOn := c.cfg.Replica.Outflow(cmd)
	if !passesOn {
		return
	}
	recipients := c.cfg.Replica.Recipients(cmd)
	for _, s := range c.Shortages() {
		if to := s.heaviest(recipients); s.leadsToLargeHolder(to) {
			c.feeders.add(feeder{s.Resource, out.Holder}, weight{s.Resource.Of(&out), to.cause})
		}
	}
}

// leadsToLargeHolder reports whether a holder of the given weight is large, or may take no more because it feeds a large one.
func (s *Shortage) leadsToLargeHolder(w weight) bool {
	return s.Resource != KeyMemory && w.bytes >= s.share.limit && s.isLarge(s.Resource.Of(&w.cause))
}

func (f *feeders) add(from feeder, w weight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.passed == nil {
		f.passed = make(map[feeder]weight)
	}
	w.bytes += f.passed[from].bytes
	f.passed[from] = w
}

// weigh adds what a holder has passed on to what it holds.
func (f *feeders) weigh(r Resource, h *fsm.Holding) weight {
	f.mu.Lock()
	defer f.mu.Unlock()
	own, passed := r.Of(h), f.passed[feeder{r, h.Holder}]
	if passed.bytes > own {
		return weight{own + passed.bytes, passed.cause}
	}
	return weight{own + passed.bytes, *h}
}

// causes returns the holders that are fed, with empty holdings.
func (f *feeders) causes() map[fsm.Holder]fsm.Holding {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make(map[fsm.Holder]fsm.Holding)
	for _, w := range f.passed {
		all[w.cause.Holder] = fsm.Holding{}
	}
	return all
}

// update takes new measurements of the causes, and forgets what went to those that are no longer large.
func (f *feeders) update(s *Shortage, causes map[fsm.Holder]fsm.Holding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for from, w := range f.passed {
		if now, measured := causes[w.cause.Holder]; measured {
			f.passed[from] = weight{w.bytes, now}
		}
	}
	maps.DeleteFunc(f.passed, func(from feeder, w weight) bool {
		return from.resource == s.Resource && !s.isLarge(s.Resource.Of(&w.cause))
	})
}

func (f *feeders) forgetAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.passed = nil
}
