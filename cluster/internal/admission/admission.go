package admission

import (
	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config holds the parts that a [Controller] consults and passes commands to.
type Config struct {
	Versions  *versions.Gate
	Capacity  *capacity.Monitor
	Replica   *replica.Replica
	Batcher   *propose.Batcher
	Confirmer *propose.Confirmer
	Waits     *waits.List
}

// Controller decides which of the commands that reach the leader go into the log.
type Controller struct {
	cfg      Config
	underWay propose.Ledger
}

// New returns a controller.
func New(cfg Config) *Controller { return &Controller{cfg: cfg} }

// Accept passes each command to the batcher, unless it can produce the result without a log entry. For
// example, a receive that would find no message needs no log entry. Accept overwrites the items slice.
func (a *Controller) Accept(items ...*propose.Item) {
	items = a.cfg.Versions.Filter(items)
	batch := items[:0]
	var r run
	for _, i := range items {
		if commitIndex, claimed := a.claimAhead(i); claimed {
			a.followSend(i, commitIndex)
		} else if a.screen(i, &r) {
			batch = append(batch, i)
		}
	}
	if len(batch) > 0 {
		a.submitAndWake(batch)
	}
}

// screen reports whether a command should go to the batcher now. If not, screen has arranged for its outcome.
func (a *Controller) screen(i *propose.Item, r *run) (submit bool) {
	// A receive in a larger call follows settlements, which may unblock a message.
	isLoneReceive := receives(i.Command()) && i.IsAlone()
	switch {
	case !a.admit(i, r):
	case isLoneReceive && !a.mayFindMessage(i.Command()):
		a.cfg.Confirmer.Confirm(func(leads bool) { a.settleEmptyReceive(i, leads) })
	case probes(i.Command()):
		i.Resolve(wouldFind)
	case !a.ration(i):
		i.Refuse(propose.ErrCritical)
	default:
		return true
	}
	return false
}

func receives(c *fsm.Command) bool { return c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany }

// probes reports whether c is a receive of no messages, with which a node asks whether a real one would find any.
func probes(c *fsm.Command) bool { return c.Op == fsm.OpReceiveMany && c.Count == 0 }

// wouldFind is the result of a probe if a real receive has work to do. The machine would return the same, because
// it rejects a count of 0, so the probe needs no log entry.
var wouldFind = fsm.Result{Code: fsm.CodeInvalidCommand}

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
	case !a.cfg.Replica.Honors(i.Command().Permit):
		i.Resolve(fsm.Result{Code: fsm.CodeStalePermit})
	case !changes(i.Command(), p) && !a.replays(i.Command()):
		i.Resolve(fsm.Result{Code: p.Code, RetryAfterMs: p.RetryAfterMs})
	case probes(i.Command()):
		i.Resolve(wouldFind)
	case changes(i.Command(), p) && !a.ration(i):
		i.Refuse(propose.ErrCritical)
	default:
		a.cfg.Batcher.Submit(i)
	}
}

// ration reduces the number of messages that a command handles while a member has almost no memory left.
// It reports false if the command may handle none.
func (a *Controller) ration(i *propose.Item) bool {
	if !a.cfg.Capacity.Critical() {
		return true
	}
	count, moves := a.cfg.Replica.Ration(i.Command(), a.cfg.Capacity.Exhausted())
	if i.Command().NoFailedState && moves < fsm.MaxReceiveCount {
		moveNothing(i) // It could dead-letter too many failed messages at once.
	}
	if count > 0 && count < i.Command().Count && i.Command().Count <= fsm.MaxReceiveCount {
		fewer := *i.Command()
		fewer.Count = count
		i.Replace(&fewer)
	}
	return count > 0
}

// moveNothing keeps a receive with [fsm.Command.NoFailedState] from dead-lettering failed messages. The leader moves
// them in the background instead.
func moveNothing(i *propose.Item) {
	plain := *i.Command()
	plain.NoFailedState = false
	i.Replace(&plain)
}
