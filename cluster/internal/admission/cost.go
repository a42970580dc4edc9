package admission

import (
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

// admit charges a command, and reports whether it may go on to the batcher. If not, admit sees to the
// command's outcome.
func (a *Controller) admit(i *propose.Item) bool {
	c := i.Command()
	if !c.Stores() {
		if c.Reason != "" && a.cfg.Capacity.Full() != nil {
			bare := *c
			bare.Reason = "" // The text would grow the state, but the lease must be able to end.
			i.Replace(&bare)
		}
		return true
	}
	copies := a.copiesCost(c)
	if copies.Disk > propose.MaxPartBytes && c.Divisible() {
		i.Refuse(propose.ErrBusy) // The node that cut this piece did not know of most subscriptions yet.
		return false
	}
	i.Charge(int(copies.Disk))
	full := a.charge(i, copies.Plus(a.cfg.Capacity.Cost(c, 1)))
	return full == nil || !a.reject(i, full)
}

// charge enters a command's cost in the ledger, and returns the member that has no room for the command,
// or nil.
//
// An ack with a send or a result removes one message as it stores something, so a full cluster accepts it for as long as its
// cost fits and no member is almost out of memory.
func (a *Controller) charge(i *propose.Item, cost propose.Cost) *fsm.FullNode {
	c := i.Command()
	if full := a.cfg.Capacity.Full(); full != nil && (!c.Exchanges() || a.cfg.Capacity.Critical()) {
		return full
	}
	if full := a.cfg.Capacity.Lacking(c, a.underWay.Enter(i, cost)); full != nil {
		i.Refund()
		return full
	}
	return a.cfg.Capacity.LackingForKeys(c)
}

// reject rejects a command if it needs the room that a member lacks, and reports whether it has taken over
// the item. It truncates an ordered send before the first message that needs the room, so that the messages
// that an earlier attempt stored are still reported as duplicates.
//
// A retry of a stored send must not be rejected. If this node has been deposed, a new leader may have
// stored the send without this node's knowledge, so this node confirms its leadership first.
func (a *Controller) reject(i *propose.Item, full *fsm.FullNode) bool {
	c := i.Command()
	if sends := c.Sends(); len(sends) > 0 {
		c = &sends[0]
		for next := 1; next < len(sends); next++ {
			if a.needs(&sends[next], full) {
				i.Truncate(next, full)
				break
			}
		}
	}
	switch {
	case c.Op == fsm.OpSendMany, c.Op == fsm.OpAckMany: // The dispatcher then submits them one by one, so each is judged alone.
		i.Resolve(full.Refusal())
	case !a.needs(c, full):
		return false
	case c.Op == fsm.OpSend && !mayRepeat(c):
		i.Resolve(full.Refusal())
	default:
		a.cfg.Confirmer.Confirm(func(leads bool) {
			switch {
			case !leads:
				i.Refuse(fsm.ErrNoLeader)
			case a.needs(c, full):
				i.Resolve(full.Refusal())
			default:
				a.cfg.Batcher.Submit(i)
			}
		})
	}
	return true
}

// needs reports whether a command needs the room that a member lacks. A send does not if it is a
// duplicate, that is, if its deduplication key is in flight in the batcher or the replica knows its key or its call. The
// batcher forgets a key after the replica has stored it, so needs asks the batcher first. In the opposite
// order, both checks could miss the key.
func (a *Controller) needs(c *fsm.Command, full *fsm.FullNode) bool {
	switch {
	case a.cfg.Batcher.HasKeyInFlight(c):
		return false
	case full.KeysOf != "":
		return a.cfg.Replica.AddsKey(c)
	}
	return a.cfg.Replica.Grows(c)
}
