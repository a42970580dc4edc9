package capacity

import (
	"cmp"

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
	IfItGrows   Scope = iota // see [fsm.Machine.Grows]
	IfItAddsKey              // see [fsm.Machine.AddsKey]
)

// Judge returns the refusal of a command whose recipients hold too much of the memory or the disk, or nil. The
// command must be one that [fsm.Command.Stores].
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
			r = c.judgeExchange(s, recipients)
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
		return cmp.Or(s.judgeHolders(recipients, adds), s.judgeFeeders(recipients))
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
	switch has := s.Resource.Of(h); {
	case has+adds < s.share.limit:
		return nil
	case has+adds < s.share.small:
		return s.refusal(s.mayRecover())
	case has < min(adds, s.share.small): // The request is too large, so the holder is not to blame.
		return s.refusal(s.transient)
	}
	return s.refusalFor(h)
}

// judgeFeeders returns the refusal for a queue that has passed on more than its share to a large holder, or nil.
func (s *Shortage) judgeFeeders(queues []fsm.Holding) *Refusal {
	large := s.overfedBy(queues)
	if large == nil {
		return nil
	}
	r := s.refusalFor(large)
	r.Full.IsFed = true
	return r
}

func (s *Shortage) refusalFor(large *fsm.Holding) *Refusal {
	r := s.refusal(s.transient)
	r.Full.Holder, r.Full.Holds = large.String(), large.Contents()
	return r
}

// judgeExchange judges a command that removes a message from one queue as it stores something. Such commands drain
// backlogs, so they may go further than sends. But what replaces a message can be much larger on disk, and must not use
// up the margin there.
func (c *Monitor) judgeExchange(s *Shortage, recipients []fsm.Holding) *Refusal {
	largest := s.largestOf(recipients)
	goesToLarge := largest != nil && s.isLarge(s.Resource.Of(largest))
	switch {
	case s.Resource == Memory && c.Critical():
		return s.refusal(s.transient)
	case s.Resource == DiskSpace && s.margin.isPastGrading() && goesToLarge:
		return s.refusalFor(largest)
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
