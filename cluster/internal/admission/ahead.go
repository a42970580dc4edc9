package admission

import (
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file lets a long poll's receive follow a send into the log, so that a message waits for bulk work once and not twice.

// commitTimeout is how long a receive behind its send waits for a commit. It exceeds [fsm.MaxOverlapMs], after which
// the batcher adds no entry to a log that stands still.
const commitTimeout = (fsm.MaxOverlapMs + 50) * time.Millisecond

// submitAndWake submits commands. Beside bulk work, it also wakes a long poll for each awaited send among them.
func (a *Controller) submitAndWake(items []*propose.Item) {
	type target struct{ spool, queue string }
	var targets []target
	if a.cfg.Batcher.CarriesBulk() {
		for _, i := range items {
			if c := i.Command(); i.IsSmallCall() && isPlainSend(c) && a.isAwaited(c) {
				// The command's memory may be reused as soon as it is submitted.
				targets = append(targets, target{strings.Clone(c.Spool), strings.Clone(c.Queue)})
			}
		}
	}
	var commitIndex uint64
	if len(targets) > 0 {
		commitIndex = a.cfg.Batcher.ExpectReceive()
	}
	if allQueued := a.cfg.Batcher.Submit(items...); !allQueued {
		return
	}
	for _, t := range targets {
		a.cfg.Waits.WakeAhead(t.spool, t.queue, commitIndex)
	}
}

// isPlainSend reports whether c is a send to a queue, with nothing that may hold its message back.
func isPlainSend(c *fsm.Command) bool {
	delayed := c.DelaySeconds > 0 || c.DeliverAtMs > 0
	mayBeBlocked := c.Envelope.Group() != "" || c.Envelope.Tenant() != ""
	return c.Op == fsm.OpSend && c.Topic == "" && !delayed && !mayBeBlocked
}

// isAwaited reports whether a send has a new message for a queue whose next long poll may be woken ahead, and can receive it at once.
func (a *Controller) isAwaited(c *fsm.Command) bool {
	if !a.cfg.Waits.CanWakeAhead(c.Spool, c.Queue) {
		return false
	}
	isNew := !a.cfg.Batcher.HasKeyInFlight(c) && a.cfg.Replica.Grows(c) // In this order, one of them finds a key that is being applied.
	if !isNew || a.cfg.Replica.Rejection(c).Code != fsm.CodeOK {
		return false
	}
	found := a.cfg.Replica.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: c.Spool, Queue: c.Queue}).Queues
	return len(found) == 1 && !found[0].Settings.Paused && found[0].Settings.RecvRateLimit == fsm.RateLimit{}
}

// claimAhead reports whether a command is the receive of a long poll that was woken for a send on its way. If so, it returns
// the commit index at which that send arrived.
func (a *Controller) claimAhead(i *propose.Item) (commitIndex uint64, claimed bool) {
	c := i.Command()
	if !receives(c) || probes(c) || !i.IsAlone() {
		return 0, false
	}
	return a.cfg.Waits.ClaimAhead(c.Spool, c.Queue, c.ReceiveKey)
}

// followSend holds a receive until any entry has been committed since its send arrived, because its outcome would become
// unknown in a log that stands still. It may then enter the log although the queue is still empty. If it may not,
// or if no entry is committed in time, it is screened like any other receive.
func (a *Controller) followSend(i *propose.Item, commitIndex uint64) {
	a.cfg.Batcher.AfterCommit(commitIndex, commitTimeout, func(committed bool) {
		rationed := a.cfg.Capacity.Critical() // A ration depends on the messages that the receive finds now.
		switch {
		case committed && !rationed:
			a.cfg.Batcher.Submit(i)
			a.cfg.Batcher.Expedite()
		case a.screen(i, new(run)):
			a.cfg.Batcher.Submit(i)
		}
	})
}
