package capacity

import (
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
)

// Refusal says why the cluster has no room for a command.
type Refusal struct {
	Full  fsm.FullNode
	Scope Scope
	// Retry is set if the command's recipients are not the cause. The client then gets this error, which it retries.
	Retry error
}

// Scope says when a [Refusal] applies. The retry of a command that has been applied meets none of the conditions.
type Scope int

// The scopes.
const (
	IfItGrows    Scope = iota // see [fsm.Machine.Grows]
	IfItAddsKey               // see [fsm.Machine.AddsKey]
	IfItPassesOn              // see [fsm.Machine.Source]
)

// Judge returns the refusal of a command whose recipients hold too much of the memory or the disk, or nil.
func (c *Monitor) Judge(cmd *fsm.Command, cost propose.Cost) *Refusal {
	shortages := c.Shortages()
	if len(shortages) == 0 {
		return nil
	}
	recipients := c.cfg.Replica.Recipients(cmd)
	var mildest *Refusal // It gives way to a refusal that a retry will not end.
	for i := range shortages {
		var r *Refusal
		switch s := &shortages[i]; {
		case s.Resource == KeyMemory:
		case cmd.Adds():
			r = s.judgeAddition(cmd, recipients, cost)
		default:
			r = c.judgeExchange(s, cmd, recipients)
		}
		if r != nil && r.Retry == nil {
			return r
		}
		if r != nil {
			mildest = r
		}
	}
	return mildest
}

// JudgeKeys is like [Monitor.Judge] for the memory for deduplication keys.
func (c *Monitor) JudgeKeys(cmd *fsm.Command) *Refusal {
	s := c.shortageOf(KeyMemory)
	if s == nil {
		return nil
	}
	recipients := c.cfg.Replica.Recipients(cmd)
	r := s.judgeHolders(recipients[:min(len(recipients), 1)], 0) // The first one remembers the keys.
	if r != nil {
		r.Scope, r.Full.KeysOf = IfItAddsKey, r.Full.Holder
	}
	return r
}

func (c *Monitor) shortageOf(r Resource) *Shortage {
	shortages := c.Shortages()
	for i := range shortages {
		if shortages[i].Resource == r {
			return &shortages[i]
		}
	}
	return nil
}

// judgeAddition judges a command that only adds to the state.
func (s *Shortage) judgeAddition(cmd *fsm.Command, recipients []fsm.Holding, cost propose.Cost) *Refusal {
	adds := s.Resource.in(cost)
	createsQueueOrSpool := cmd.Op == fsm.OpCreateQueue || cmd.Op == fsm.OpCreateSpool
	switch {
	case len(recipients) > 0:
		return s.judgeHolders(recipients, adds)
	case createsQueueOrSpool && s.queues+adds < s.share.limit: // All empty queues count as one holder.
		return nil
	}
	return s.refusal(s.transient)
}

// judgeHolders returns the refusal for the largest of the holders, if that may not have the given bytes on top.
func (s *Shortage) judgeHolders(holders []fsm.Holding, adds int64) *Refusal {
	h := s.largestOf(holders)
	if h == nil {
		return nil
	}
	wants := s.Resource.Of(h) + adds
	if wants < s.share.limit {
		return nil
	}
	if wants < s.share.small {
		return s.refusal(s.mayRecover())
	}
	r := s.refusal(s.transient)
	r.Full.Holder, r.Full.Holds = h.String(), h.Contents()
	return r
}

// judgeExchange judges a command that removes a message from one queue as it stores something. Such commands drain
// backlogs, so they may go further than sends. But a small queue, whose sends are accepted, must not use up the
// margin by feeding a large one, and neither must results that are larger than their jobs.
func (c *Monitor) judgeExchange(s *Shortage, cmd *fsm.Command, recipients []fsm.Holding) *Refusal {
	if !s.margin.isPastGrading() {
		return nil
	}
	if r := s.judgeHolders(recipients, 0); r != nil {
		source, passesOn := c.cfg.Replica.Source(cmd)
		large := s.Resource.Of(s.largestOf(recipients))
		feedsLarger := passesOn && large > max(s.Resource.Of(&source), s.share.small)
		if feedsLarger && !c.cfg.Replica.ContinuesBacklog(cmd, c.fullSinceMs.Load()) {
			r.Scope = IfItPassesOn
			return r
		}
		if s.Resource == DiskSpace && large > s.share.small && cmd.Exchanges() {
			return r
		}
	}
	if s.Resource == Memory && c.Critical() && cmd.Exchanges() {
		return s.refusal(s.transient)
	}
	return nil
}

func (s *Shortage) largestOf(holders []fsm.Holding) (largest *fsm.Holding) {
	for i := range holders {
		if largest == nil || s.Resource.Of(&holders[i]) > s.Resource.Of(largest) {
			largest = &holders[i]
		}
	}
	return largest
}

// mayRecover reports whether a small holder that finds no room may soon find some. Requests end, and a snapshot frees
// the log, but a disk that no holder has filled needs an operator.
func (s *Shortage) mayRecover() bool { return s.Resource != DiskSpace || s.hasCause }

func (s *Shortage) refusal(retry bool) *Refusal {
	r := &Refusal{Full: fsm.FullNode{Name: s.Node, On: fsm.OnMemory}}
	cause := propose.ErrCritical
	if s.Resource == DiskSpace {
		r.Full.On, cause = fsm.OnDisk, propose.ErrDiskFull
	}
	if retry {
		r.Retry = cause
	}
	return r
}
