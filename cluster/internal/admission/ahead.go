package admission

import (
	"strings"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file lets a long poll's receive follow a send into the log, so that a job waits for bulk work once and not twice.

// submitAndWake submits commands. Beside bulk work, it also wakes a long poll for each job among them.
func (a *Controller) submitAndWake(items []*propose.Item) {
	type target struct{ spool, queue string }
	var targets []target
	if a.cfg.Batcher.CarriesBulk() {
		for _, i := range items {
			if c := i.Command(); i.IsSmallAndAlone() && isPlainSend(c) && a.isAwaited(c) {
				// The command's memory may be reused as soon as it is submitted.
				targets = append(targets, target{strings.Clone(c.Spool), strings.Clone(c.Queue)})
			}
		}
	}
	a.cfg.Batcher.Submit(items...)
	for _, t := range targets {
		a.wakeAhead(t.spool, t.queue)
	}
}

// wakeAhead wakes a long poll, and checks the leadership while the poll's receive is on its way.
func (a *Controller) wakeAhead(spool, queue string) {
	check := make(chan bool, 1)
	if a.cfg.Waits.WakeAhead(spool, queue, check) {
		a.cfg.Confirmer.Confirm(func(leads bool) { check <- leads })
	}
}

// isPlainSend reports whether c is a send to a queue, with nothing that may hold its message back.
func isPlainSend(c *fsm.Command) bool {
	delayed := c.DelaySeconds > 0 || c.DeliverAtMs > 0
	mayBeBlocked := c.Envelope.Group() != "" || c.Envelope.Tenant() != ""
	return c.Op == fsm.OpSend && c.Topic == "" && !delayed && !mayBeBlocked
}

// isAwaited reports whether a send has a new message for a queue that has long polls and is not paused.
func (a *Controller) isAwaited(c *fsm.Command) bool {
	if a.cfg.Waits.Count(c.Spool, c.Queue) == 0 || !a.cfg.Replica.Grows(c) {
		return false
	}
	found := a.cfg.Replica.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: c.Spool, Queue: c.Queue}).Queues
	return len(found) == 1 && !found[0].Settings.Paused
}

// claimAhead returns the leadership check after which a receive at an empty queue may enter the log behind a send, or
// nil if it may not. While memory is critical, a receive is rationed by the messages that it finds now.
func (a *Controller) claimAhead(c *fsm.Command) <-chan bool {
	repeatable := c.ReceiveKey != fsm.Fingerprint{} // Otherwise an unknown outcome hides the message for a whole lease.
	if !repeatable || probes(c) || a.cfg.Capacity.Critical() {
		return nil
	}
	return a.cfg.Waits.ClaimAhead(c.Spool, c.Queue)
}

// followSend submits a receive once a quorum has responded since its send arrived. Without a quorum, the receive
// stays out of the log, so that its poll can wait for the next leader.
func (a *Controller) followSend(i *propose.Item, check <-chan bool) {
	if leads := <-check; leads {
		a.cfg.Batcher.Submit(i)
		a.cfg.Batcher.Expedite()
	} else {
		i.Refuse(fsm.ErrNoLeader)
	}
}
