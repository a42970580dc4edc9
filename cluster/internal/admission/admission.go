package admission

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config holds the parts that a [Controller] consults and passes commands to.
type Config struct {
	Versions  *versions.Gate
	Capacity  *capacity.Monitor
	Replica   *replica.Replica
	Batcher   *propose.Batcher
	Confirmer *propose.Confirmer
}

// Controller decides which of the commands that reach the leader go into the log.
type Controller struct{ cfg Config }

// New returns a controller.
func New(cfg Config) *Controller { return &Controller{cfg} }

// Accept passes each command to the batcher, unless it can produce the result without a log entry. For
// example, a receive that would find no message needs no log entry. Accept overwrites the items slice.
func (a *Controller) Accept(items ...*propose.Item) {
	a.weigh(items)
	items = a.rejectIfFull(a.trimIfFull(a.cfg.Versions.Filter(items)))
	batch := items[:0]
	for _, i := range items {
		switch {
		case receives(i.Command()) && !a.mayFindMessage(i.Command()):
			a.cfg.Confirmer.Confirm(func(leads bool) { a.settleEmptyReceive(i, leads) })
		case !a.ration(i):
			i.Refuse(propose.ErrCritical)
		default:
			batch = append(batch, i)
		}
	}
	if len(batch) > 0 {
		a.cfg.Batcher.Submit(batch...)
	}
}

// copyOverheadBytes is the cost of storing one more copy of a published message, not counting its
// payload.
const copyOverheadBytes = 120

// weigh adds the bytes of the extra message copies to the size that is counted for each command that
// publishes to a topic. A topic stores one copy per subscription, and the command's own size accounts for
// only the first copy.
func (a *Controller) weigh(items []*propose.Item) {
	for _, i := range items {
		if c := i.Command(); c.Topic != "" {
			_, subscriptions := a.cfg.Replica.Fanout(c.Spool, c.Topic)
			i.Charge(a.copyBytes(c, subscriptions))
		}
	}
}

// copyBytes estimates the extra bytes that a publish stores because it copies its message to more than one
// queue. These bytes count against the size limit of the leader's command queue. A duplicate stores no
// copies and counts as 0. When a client repeats a partly accepted batch, the duplicates therefore leave
// capacity for the remaining messages.
func (a *Controller) copyBytes(c *fsm.Command, subscriptions int) (bytes int) {
	if c.Op == fsm.OpSendInOrder {
		for i := range c.Sends() {
			bytes += a.copyBytes(&c.Sends()[i], subscriptions)
		}
		return bytes
	}
	if c.Route != nil {
		subscriptions -= len(c.Route.Excluded)
	}
	if subscriptions <= 1 || c.Op == fsm.OpSend && c.Keyed && !a.cfg.Replica.Grows(c) {
		return 0
	}
	return (subscriptions - 1) * (c.DataBytes() + copyOverheadBytes)
}

func receives(c *fsm.Command) bool { return c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany }

// mayFindMessage reports whether a receive may return a message.
func (a *Controller) mayFindMessage(c *fsm.Command) bool {
	p, _ := a.cfg.Replica.Receivable(c.Spool, c.Queue)
	return changes(c, p) || a.replays(c)
}

// changes reports whether a receive may change the state. It may lease messages or, with
// [fsm.Command.NoFailedState], dead-letter or retry failed ones.
func changes(c *fsm.Command, p fsm.Prospect) bool {
	return p.Code == fsm.CodeOK || c.NoFailedState && p.Failures
}

// replays reports whether an earlier receive with the same idempotency key (c.ReceiveKey) leased messages,
// which this receive would return again. Call it after checking the queue for messages. In the opposite
// order, both checks would miss a receive that leases the messages between them: the key would not be
// known yet at the first check, and the messages would be gone at the second.
func (a *Controller) replays(c *fsm.Command) bool {
	return a.cfg.Replica.KnowsReceiveKey(c.Spool, c.Queue, c.ReceiveKey)
}

// settleEmptyReceive completes a receive that found no message, once a leadership check has finished.
// leads reports whether this node is still the leader. The method checks the queue again, and submits the
// receive to the batcher if the receive now has work to do.
func (a *Controller) settleEmptyReceive(i *propose.Item, leads bool) {
	p, _ := a.cfg.Replica.Receivable(i.Command().Spool, i.Command().Queue)
	switch {
	case !leads:
		i.Refuse(fsm.ErrNoLeader)
	case changes(i.Command(), p) && !a.ration(i):
		i.Refuse(propose.ErrCritical)
	case changes(i.Command(), p), a.replays(i.Command()):
		a.cfg.Batcher.Submit(i)
	default:
		i.Resolve(fsm.Result{Code: p.Code, RetryAfterMs: p.RetryAfterMs})
	}
}

// rejectIfFull rejects the commands that would grow the state of a full cluster, and returns the other
// commands.
//
// A retry of a send that is already stored must be reported as a duplicate, and not rejected. If this node
// has been deposed, a new leader may have stored the send without this node's knowledge. This node
// therefore confirms its leadership before it rejects a command. It skips that check only for a send
// without a key, which cannot be a duplicate, and for a bundle, which is one command that carries many
// sends.
func (a *Controller) rejectIfFull(items []*propose.Item) []*propose.Item {
	full := a.cfg.Capacity.Full()
	if full == nil {
		return items
	}
	return slices.DeleteFunc(items, func(i *propose.Item) bool {
		if i.Command().Op == fsm.OpSendMany { // The dispatcher then resubmits the bundle's sends individually, so duplicates are still recognized.
			i.Resolve(full.Refusal())
			return true
		}
		if !a.adds(i.Command()) {
			return false
		}
		if i.Command().Op == fsm.OpSend && !i.Command().Keyed {
			i.Resolve(full.Refusal())
			return true
		}
		a.cfg.Confirmer.Confirm(func(leads bool) {
			switch {
			case !leads:
				i.Refuse(fsm.ErrNoLeader)
			case a.adds(i.Command()):
				i.Resolve(full.Refusal())
			default:
				a.cfg.Batcher.Submit(i)
			}
		})
		return true
	})
}

// adds reports whether a command would grow the state. A send does not if it is a duplicate, that is, if
// its deduplication key is in flight in the batcher or stored in the replica. The batcher forgets a key
// after the replica has stored it, so adds asks the batcher first. In the opposite order, both checks
// could miss the key.
//
// An ack-and-send removes one message as it adds another, so it counts as growth only when a member has
// almost no memory left.
func (a *Controller) adds(c *fsm.Command) bool {
	return (c.Adds() || c.Op == fsm.OpAckAndSend && a.cfg.Capacity.Critical()) && !a.cfg.Batcher.HasKeyInFlight(c) && a.cfg.Replica.Grows(c)
}

// ration reduces the number of messages that a command handles while a member has almost no memory left.
// It reports false if the command may handle none.
func (a *Controller) ration(i *propose.Item) bool {
	if !a.cfg.Capacity.Critical() {
		return true
	}
	count, moves := a.cfg.Replica.Ration(i.Command(), a.cfg.Capacity.Exhausted())
	if i.Command().NoFailedState && moves < fsm.MaxReceiveCount {
		plain := *i.Command()
		// Memory is short, and with NoFailedState the receive could dead-letter too many failed messages at once.
		// The leader dead-letters them in the background instead, a limited number at a time.
		plain.NoFailedState = false
		i.Replace(&plain)
	}
	if count > 0 && count < i.Command().Count && i.Command().Count <= fsm.MaxReceiveCount {
		fewer := *i.Command()
		fewer.Count = count
		i.Replace(&fewer)
	}
	return count > 0
}

// trimIfFull reduces commands to what a full cluster can still accept:
//
//   - It removes the reason text from a command that ends a lease, because storing the text would grow the
//     state. The command itself can then succeed and free capacity.
//   - It truncates an ordered send (a list of messages that must be stored in order) before the first
//     message that is not a duplicate. The messages that an earlier attempt stored are then still reported
//     as duplicates.
func (a *Controller) trimIfFull(items []*propose.Item) []*propose.Item {
	full := a.cfg.Capacity.Full()
	if full == nil {
		return items
	}
	for _, i := range items {
		if i.Command().Reason != "" {
			bare := *i.Command()
			bare.Reason = ""
			i.Replace(&bare)
		}
		sends := i.Command().Sends()
		for next := 1; next < len(sends); next++ {
			if a.adds(&sends[next]) {
				i.Truncate(next, full)
				break
			}
		}
	}
	return items
}
