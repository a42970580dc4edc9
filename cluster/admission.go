package cluster

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// admission decides which of the commands that reach the leader go into the log.
type admission struct {
	versions  *versionGate
	capacity  *capacity
	replica   *replica
	batcher   *batcher
	confirmer *confirmer
}

// accept passes commands to the batcher or settles them at once. A receive that would find
// nothing needs no log entry. accept overwrites the slice.
func (a *admission) accept(items ...*item) {
	a.weigh(items)
	items = a.rejectIfFull(a.trimIfFull(a.versions.filter(items)))
	batch := items[:0]
	for _, i := range items {
		switch {
		case receives(i.cmd) && !a.mayFindMessage(i.cmd):
			a.confirmer.confirm(func(leads bool) { a.answerReceive(i, leads) })
		case !a.ration(i):
			refuse([]*item{i}, errCritical)
		default:
			batch = append(batch, i)
		}
	}
	if len(batch) > 0 {
		a.batcher.submit(batch...)
	}
}

// copyOverheadBytes is the weight of storing one more copy, without its payload.
const copyOverheadBytes = 120

// weigh charges each publish for the copies that it may store beyond the first.
func (a *admission) weigh(items []*item) {
	for _, i := range items {
		if c := i.cmd; c.Topic != "" {
			_, subscriptions := a.replica.fanout(c.Spool, c.Topic)
			i.copyBytes = max(subscriptions-1, 0) * (c.DataBytes() + max(len(c.Sends()), 1)*copyOverheadBytes)
		}
	}
}

func receives(c *fsm.Command) bool { return c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany }

// mayFindMessage reports whether a receive may return a message.
func (a *admission) mayFindMessage(c *fsm.Command) bool {
	p, _ := a.replica.receivable(c.Spool, c.Queue)
	return changes(c, p) || a.replays(c)
}

// changes reports whether a receive may grant messages or clear failed ones.
func changes(c *fsm.Command, p fsm.Prospect) bool {
	return p.Code == fsm.CodeOK || c.NoFailedState && p.Failures
}

// replays reports whether a receive's key has already been granted messages. Call it after
// checking the queue. In the other order, both checks would miss a grant that happens between
// them.
func (a *admission) replays(c *fsm.Command) bool {
	return a.replica.knowsReceiveKey(c.Spool, c.Queue, c.ReceiveKey)
}

// answerReceive settles a receive that found nothing, once leadership has been verified.
func (a *admission) answerReceive(i *item, leads bool) {
	p, _ := a.replica.receivable(i.cmd.Spool, i.cmd.Queue)
	switch {
	case !leads:
		refuse([]*item{i}, errNotLeader)
	case changes(i.cmd, p) && !a.ration(i):
		refuse([]*item{i}, errCritical)
	case changes(i.cmd, p), a.replays(i.cmd):
		a.batcher.submit(i)
	case i.take():
		i.settle(fsm.Result{Code: p.Code, RetryAfterMs: p.RetryAfterMs}, nil)
	}
}

// rejectIfFull rejects the commands that would grow the state of a full cluster, and returns the
// others. The retry of a stored send must get its 200. A deposed leader may not know of that
// send, so it confirms its leadership before it rejects a keyed one.
func (a *admission) rejectIfFull(items []*item) []*item {
	full := a.capacity.full.Load()
	if full == nil {
		return items
	}
	return slices.DeleteFunc(items, func(i *item) bool {
		if !a.adds(i.cmd) {
			return false
		}
		if i.cmd.Op == fsm.OpSend && !i.cmd.Keyed {
			refuseFor(full, i)
			return true
		}
		a.confirmer.confirm(func(leads bool) {
			switch {
			case !leads:
				refuse([]*item{i}, errNotLeader)
			case a.adds(i.cmd):
				refuseFor(full, i)
			default:
				a.batcher.submit(i)
			}
		})
		return true
	})
}

// adds reports whether a command would grow the state. It checks the keys in flight before the
// state, because a key moves from the first to the second. An ack-and-send eventually frees
// capacity, so it counts only when memory is critical.
func (a *admission) adds(c *fsm.Command) bool {
	return (c.Adds() || c.Op == fsm.OpAckAndSend && a.capacity.critical.Load()) && !a.batcher.hasKeyInFlight(c) && a.replica.grows(c)
}

func refuseFor(full *fsm.FullNode, i *item) {
	if i.take() {
		i.settle(full.Refusal(), nil)
	}
}

// ration reduces the number of messages that a command handles while memory is critical. It
// reports false if the command may handle none.
func (a *admission) ration(i *item) bool {
	if !a.capacity.critical.Load() {
		return true
	}
	a.replica.mu.RLock()
	ration := a.replica.m.RationExceptReceipts
	if a.capacity.exhausted.Load() {
		ration = a.replica.m.Ration
	}
	count := ration(a.replica.nowMs(), i.cmd)
	moves := a.replica.m.Ration(a.replica.nowMs(), &fsm.Command{Op: fsm.OpDeadLetter, Spool: i.cmd.Spool, Queue: i.cmd.Queue})
	a.replica.mu.RUnlock()
	if i.cmd.NoFailedState && moves < fsm.MaxReceiveCount {
		plain := *i.cmd
		plain.NoFailedState = false // the leader's own moves keep to the ration
		i.cmd = &plain
	}
	if count > 0 && count < i.cmd.Count && i.cmd.Count <= fsm.MaxReceiveCount {
		fewer := *i.cmd
		fewer.Count = count
		i.cmd = &fewer
	}
	return count > 0
}

// trimIfFull reduces commands to what a full cluster can still accept. A settlement loses its
// reason, so that it succeeds and frees capacity. An ordered send is cut off before its first
// new message, so that the messages stored by an earlier attempt are reported as duplicates.
func (a *admission) trimIfFull(items []*item) []*item {
	full := a.capacity.full.Load()
	if full == nil {
		return items
	}
	for _, i := range items {
		if i.cmd.Reason != "" {
			bare := *i.cmd
			bare.Reason = ""
			i.cmd = &bare
		}
		sends := i.cmd.Sends()
		for next := 1; next < len(sends); next++ {
			if a.adds(&sends[next]) {
				prefix := fsm.SendInOrder(sends[:next])
				i.cmd, i.to = &prefix, &truncatedSend{item: i, whole: i.cmd, to: i.to, full: full}
				break
			}
		}
	}
	return items
}

// truncatedSend is the sink of an ordered send of which only a prefix is proposed.
type truncatedSend struct {
	item  *item
	whole *fsm.Command
	to    sink
	full  *fsm.FullNode
}

func (t *truncatedSend) settle(slot int, r fsm.Result, err error) {
	t.item.cmd, t.item.to = t.whole, t.to // The item may be retried at another leader.
	if err == nil && r.Code == fsm.CodeOK {
		sent := r.Sent
		r = t.full.Refusal()
		r.Sent = sent
	}
	t.to.settle(slot, r, err)
}
