package propose

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// DispatcherConfig holds what a [Dispatcher] needs from its node.
type DispatcherConfig struct {
	Raft       *raftview.View
	Requests   *lifecycle.Requests
	LeaderWait time.Duration // how long a command waits for a leader before it is refused

	CopyBytes func(*fsm.Command) int // estimates what the leader will pass to [Item.Charge] for a publish

	// Offer hands items on to be proposed, or refuses them. On the leader they go to the admission package,
	// and on a follower to the [Forwarder]. Offer may overwrite the slice.
	Offer func(context.Context, []*Item)
	// Explain adds the likely cause to the error with which a command's last attempt failed.
	Explain func(error) error
}

// Dispatcher submits the commands that originate on this node, and waits for their outcomes.
type Dispatcher struct {
	cfg   DispatcherConfig
	calls atomic.Uint64 // counts the rounds of DoAll, to give each its [CallID]
}

// NewDispatcher returns a dispatcher.
func NewDispatcher(cfg DispatcherConfig) *Dispatcher { return &Dispatcher{cfg: cfg} }

// Do proposes one command and returns its outcome. If the result arrives only after ctx has ended, it goes
// to the callback late, which may be nil.
func (d *Dispatcher) Do(ctx context.Context, cmd *fsm.Command, late func(fsm.Result)) *fsm.Outcome {
	c := newCall(1, late)
	c.items[0].cmd = cmd
	d.dispatch(ctx, c)
	return &c.outs[0]
}

// doPart offers commands to the leader together, and returns their outcomes.
func (d *Dispatcher) doPart(ctx context.Context, cmds []fsm.Command) []fsm.Outcome {
	if outs, ok := d.doBundled(ctx, cmds); ok {
		return outs
	}
	c := newCall(len(cmds), nil)
	for i := range cmds {
		c.items[i].cmd = &cmds[i]
	}
	d.dispatch(ctx, c)
	return c.outs
}

// doBundled proposes commands as one bundle. It reports false if the commands cannot form a bundle, or if
// the bundle was rejected as a whole, for example because one of its keys is in flight. None of the
// commands has then been applied, and the caller must propose them separately.
func (d *Dispatcher) doBundled(ctx context.Context, cmds []fsm.Command) ([]fsm.Outcome, bool) {
	bundle, ok := fsm.Bundled(cmds, MaxBatchBytes)
	if !ok {
		return nil, false
	}
	out := d.Do(ctx, &bundle, nil)
	if out.Err == nil && out.Result.Code != fsm.CodeOK {
		return nil, false
	}
	outs, err := make([]fsm.Outcome, len(cmds)), out.Err
	if err == nil && out.Result.Unbundle(outs) != nil {
		err = Unknown("the results of a batch are malformed")
	}
	if err != nil {
		for i := range outs {
			outs[i] = fsm.Outcome{Err: err}
		}
	}
	return outs, true
}

// dispatch offers the commands of a call until each has an outcome.
//
// It retries a command only while the guarantee of [fsm.ErrNotApplied] holds, so that a leader change causes a
// delay instead of errors. If only some of the commands fit into the leader's queue, dispatch offers the
// rest in further rounds. It also repeats the commands whose permit was stale, if the permit can be renewed,
// and those that got [fsm.CodeCatchingUp].
//
// If ctx has a deadline for admission, that ends the waits for a leader and in this node's queue.
func (d *Dispatcher) dispatch(ctx context.Context, c *call) {
	items := c.begin()
	for _, i := range items {
		i.cmd = i.cmd.Compressed()
	}
	again, holder := raftview.NewBackoff(), permit.Of(ctx)
	admitBy := budget.TakeDeadline(ctx)
	for begun := time.Now(); len(items) > 0; {
		if !d.cfg.Requests.Enter() {
			c.end(items, fsm.ErrClosed)
			return
		}
		changed := d.cfg.Raft.Changed()
		var id CallID
		if len(c.items) > 1 {
			id.number = d.calls.Add(1)
		}
		if holder != nil {
			stamp(items, holder.Permit())
		}
		c.expect(items, id)
		first := items[0]
		d.cfg.Offer(ctx, items)
		admitted := admitBy == nil || c.awaitAdmission(ctx, first, admitBy)
		c.wait(ctx)
		d.cfg.Requests.Exit()
		renewed := holder != nil && c.renewPermit(ctx)
		catchingUp := c.awaitsExpiries()
		if !admitted {
			return
		}
		var overflow bool
		if items, overflow = c.again(items); overflow || renewed || catchingUp {
			if !hasTimeForAnother(ctx, time.Since(begun)) {
				return
			}
			begun, again = time.Now(), raftview.NewBackoff()
			admitBy = nil // The call has started.
			continue
		}
		if len(items) == 0 {
			return
		}
		tooLate := admitBy != nil && admitBy.Passed()
		if tooLate || time.Since(begun) > d.cfg.LeaderWait {
			for _, i := range items {
				c.outs[i.slot].Err = d.cfg.Explain(c.outs[i.slot].Err)
			}
			return
		}
		if !again.Wait(ctx, changed) {
			c.end(items, Cancelled(ctx))
			return
		}
	}
}

// hasTimeForAnother reports whether another round of [Dispatcher.dispatch] would end before the deadline
// of ctx, even if it took twice as long as the last. Without that margin it is better to stop: the
// remaining commands are then known to be rejected, whereas a round that times out leaves their outcome
// unknown.
func hasTimeForAnother(ctx context.Context, lastRound time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() == nil && (!ok || time.Until(deadline) > 2*lastRound)
}

// wellFormed reports whether a command would decode from the log exactly as it was encoded. An
// entry that cannot be decoded would stop every node.
func wellFormed(c *fsm.Command) bool {
	spooled, named := true, false // whether the command needs a valid Spool and Name
	switch c.Op {
	case fsm.OpAdoptRules, fsm.OpResume:
		return false // Only the leader itself proposes these.
	case fsm.OpSendInOrder:
		sends := c.Sends()
		if len(sends) > fsm.MaxOrderedSends || slices.ContainsFunc(sends, func(s fsm.Command) bool { return s.Op != fsm.OpSend || !wellFormed(&s) }) {
			return false
		}
	case fsm.OpInit:
		spooled = false
	case fsm.OpPutDocument, fsm.OpDeleteDocument, fsm.OpClaim, fsm.OpSettleClaim, fsm.OpReleaseClaim, fsm.OpMoveMark:
		spooled, named = false, true
	case fsm.OpClaimAndSend, fsm.OpMarkAndSend, fsm.OpOpenJob, fsm.OpStopJob:
		named = true
	}
	switch {
	case c.Op < fsm.OpInit || c.Needs() > fsm.LastVersion,
		spooled && !fsm.ValidName(c.Spool),
		named && !fsm.ValidName(c.Name),
		c.Queue != "" && !fsm.ValidName(c.Queue), c.Op == fsm.OpOpenJob && (c.JobOrder == nil || c.To != "" && !fsm.ValidName(c.To)),
		c.Topic != "" && !fsm.ValidTopicName(c.Topic), !c.Route.Valid(),
		!c.Patch.Valid(), c.DataBytes() > fsm.MaxPayloadBytes, len(c.Reason) > fsm.MaxReasonBytes, len(c.UID) > 64, len(c.ClusterID) > 64:
		return false
	}
	return true
}
