package admission

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/publish"
	"github.com/spoolraft/spoolraft/fsm"
)

// CopyBytes estimates the extra bytes that a publish stores because its message goes to more than one
// queue. They count toward the size limits of an entry and of the leader's queue. Any node may call it.
func (a *Controller) CopyBytes(c *fsm.Command) int { return int(a.copiesCost(c).Disk) }

// copiesCost returns the cost of a command's copies beyond the first. A duplicate stores none, so when a
// client repeats a partly accepted batch, the duplicates leave room for the remaining messages.
func (a *Controller) copiesCost(c *fsm.Command) (cost propose.Cost) {
	if !publish.Publishes(c) {
		return cost
	}
	if c.Op == fsm.OpSendInOrder {
		for i := range c.Sends() {
			cost = cost.Plus(a.copiesCost(&c.Sends()[i]))
		}
		return cost
	}
	_, copies := a.cfg.Replica.Fanout(c.Spool, c.Topic)
	if c.Route != nil {
		copies -= len(c.Route.Excluded)
	}
	isRepeat := func() bool { return c.Op == fsm.OpSend && mayRepeat(c) && !a.cfg.Replica.Grows(c) }
	if copies <= 1 || isRepeat() {
		return cost
	}
	all, first := a.cfg.Capacity.Cost(c, copies), a.cfg.Capacity.Cost(c, 1)
	return propose.Cost{Disk: all.Disk - first.Disk, Memory: all.Memory - first.Memory}
}

// mayRepeat reports whether a send can be a duplicate.
func mayRepeat(send *fsm.Command) bool { return send.Keyed || send.Call != nil }

// run follows consecutive commands of one call that have the same destination. The state shows none of them yet, so
// they are judged together.
type run struct {
	call                propose.CallID
	spool, queue, topic string
	cost                propose.Cost
	retry               error // set once a command must be retried, because later ones must not overtake it
}

// extend adds a command to the run, or begins a new run with it.
func (r *run) extend(i *propose.Item, cost propose.Cost) {
	c := i.Command()
	if i.IsAlone() || i.Call() != r.call {
		*r = run{call: i.Call()}
	}
	if c.Spool != r.spool || c.Queue != r.queue || c.Topic != r.topic {
		*r = run{call: r.call, spool: c.Spool, queue: c.Queue, topic: c.Topic}
	}
	r.cost = r.cost.Plus(cost)
}

// admit reports whether a command may go on to the batcher. If not, admit sees to the command's outcome.
func (a *Controller) admit(i *propose.Item, r *run) bool {
	if i.Command().Stores() {
		admitted := a.admitStore(i, r)
		if !admitted {
			return false
		}
	}
	if a.cfg.Capacity.Full() != nil {
		a.admitWhileFull(i)
	}
	return true
}

// admitStore is like [Controller.admit] for a command that needs room, and charges it.
func (a *Controller) admitStore(i *propose.Item, r *run) bool {
	c := i.Command()
	copies := a.copiesCost(c)
	if copies.Disk > propose.MaxPartBytes && c.Divisible() {
		i.Refuse(propose.ErrBusy) // The node that cut this piece did not know of most subscriptions yet.
		return false
	}
	i.Charge(int(copies.Disk))
	cost := copies.Plus(a.cfg.Capacity.Cost(c, 1))
	r.extend(i, cost)
	if r.retry != nil && c.Adds() {
		i.Refuse(r.retry)
		return false
	}
	switch refusal := a.charge(i, cost, r.cost); {
	case refusal == nil:
		return true
	case refusal.Retry == nil:
		return !a.reject(i, refusal)
	case a.anyNeeds(c, refusal):
		r.retry = refusal.Retry
		i.Refuse(r.retry)
		return false
	}
	return true
}

// admitWhileFull keeps a command that a full cluster has accepted from using up its margin.
func (a *Controller) admitWhileFull(i *propose.Item) {
	c := i.Command()
	switch {
	case c.Reason != "":
		bare := *c
		bare.Reason = "" // The text would grow the state, but the lease must be able to end.
		i.Replace(&bare)
	case c.Op == fsm.OpAckAndSend, c.Op == fsm.OpDeadLetter, c.Op == fsm.OpWork:
		a.cfg.Capacity.NoteOutflow(c)
	case receives(c) && c.NoFailedState:
		if a.cfg.Capacity.FeedsLargeHolder(&fsm.Command{Op: fsm.OpDeadLetter, Spool: c.Spool, Queue: c.Queue}) {
			moveNothing(i) // Only the leader's own moves can be counted.
		}
	}
}

// charge enters a command's cost in the ledger, and returns its refusal, or nil. The refusal for keys comes last,
// because it leaves a command without a new key unchecked.
func (a *Controller) charge(i *propose.Item, cost, costOfRun propose.Cost) *capacity.Refusal {
	c := i.Command()
	if refusal := a.cfg.Capacity.Judge(c, costOfRun); refusal != nil {
		return refusal
	}
	if refusal := a.cfg.Capacity.Lacking(c, costOfRun, a.underWay.Enter(i, cost)); refusal != nil {
		i.Refund()
		return refusal
	}
	if refusal := a.cfg.Capacity.Pace(c); refusal != nil {
		return refusal
	}
	return a.cfg.Capacity.JudgeKeys(c)
}

// reject rejects a command if it needs the room that a member lacks, and reports whether it has taken over
// the item. It truncates an ordered send before the first message that needs the room, so that the messages
// that an earlier attempt stored are still reported as duplicates.
//
// A retry of a stored send must not be rejected. If this node has been deposed, a new leader may have
// stored the send without this node's knowledge, so this node confirms its leadership first.
func (a *Controller) reject(i *propose.Item, refusal *capacity.Refusal) bool {
	c, full := i.Command(), &refusal.Full
	if sends := c.Sends(); len(sends) > 0 {
		c = &sends[0]
		for next := 1; next < len(sends); next++ {
			if a.needs(&sends[next], refusal) {
				i.Truncate(next, full)
				break
			}
		}
	}
	switch {
	case isBundle(c): // The dispatcher then submits its commands one by one, so each is judged alone.
		i.Resolve(full.Refusal())
	case !a.needs(c, refusal):
		return false
	case c.Op == fsm.OpSend && !mayRepeat(c):
		i.Resolve(full.Refusal())
	default:
		a.cfg.Confirmer.Confirm(func(leads bool) {
			switch {
			case !leads:
				i.Refuse(fsm.ErrNoLeader)
			case a.needs(c, refusal):
				i.Resolve(full.Refusal())
			default:
				a.cfg.Batcher.Submit(i)
			}
		})
	}
	return true
}

func isBundle(c *fsm.Command) bool { return c.Op == fsm.OpSendMany || c.Op == fsm.OpAckMany }

// anyNeeds is like [Controller.needs], but also takes a command that carries others.
func (a *Controller) anyNeeds(c *fsm.Command, refusal *capacity.Refusal) bool {
	if sends := c.Sends(); len(sends) > 0 {
		return slices.ContainsFunc(sends, func(send fsm.Command) bool { return a.needs(&send, refusal) })
	}
	return isBundle(c) || a.needs(c, refusal)
}

// needs reports whether a command needs the room that a member lacks. A send does not if it is a
// duplicate, that is, if its deduplication key is in flight in the batcher or the replica knows its key or its call. The
// batcher forgets a key after the replica has stored it, so needs asks the batcher first. In the opposite
// order, both checks could miss the key.
func (a *Controller) needs(c *fsm.Command, refusal *capacity.Refusal) bool {
	switch {
	case a.cfg.Batcher.HasKeyInFlight(c):
		return false
	case refusal.Scope == capacity.IfItAddsKey:
		return a.cfg.Replica.AddsKey(c)
	}
	return a.cfg.Replica.Grows(c)
}
