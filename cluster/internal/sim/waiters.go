package sim

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file has what clients do with [Setup.Results]: they report progress, ack with results, wait and cancel.

// resultSeconds is a retention of results that outlasts every run.
const resultSeconds = 24 * 3600

// work reports progress with some of the leases, and first tries the earlier leases of their messages.
func (c *client) work(leases []*lease) {
	for _, l := range leases {
		if stale := c.run.ledger.previous(l); stale != nil {
			c.misuse(stale)
		}
		if c.dice.oneIn(3) {
			progress := c.run.ledger.newOutput(c.dice.below(c.run.Payload))
			c.run.ledger.change(func() { l.progress = progress })
			c.run.ledger.reported(l, c.do(l.command(fsm.OpReport, progress))[0])
		}
	}
}

// misuse requires that a lease which another has followed can store neither a report nor a result.
func (c *client) misuse(stale *lease) {
	op := oneOf(c.dice, fsm.OpReport, fsm.OpAck)
	output := c.run.ledger.newOutput(c.dice.below(c.run.Payload))
	switch isStored := c.run.ledger.wrote(output, c.do(stale.command(op, output))[0]); {
	case isStored && op == fsm.OpReport:
		c.run.violate(ruleReports, "a stale lease of %s has reported progress", stale.message.name)
	case isStored:
		c.run.violate(ruleResults, "a stale lease of %s has stored a result", stale.message.name)
	}
}

// addResults gives most of the leases a result for their acks, if the queues keep results.
func (c *client) addResults(leases []*lease) {
	for _, l := range leases {
		if c.run.Results && !c.run.dice.oneIn(5) {
			result := c.run.ledger.newOutput(c.run.dice.below(c.run.Payload))
			c.run.ledger.change(func() { l.result = result })
		}
	}
}

// resultWait is a wait for a message at one node. It has no timeout, because that would hide a lost wake-up.
type resultWait struct {
	at      *process
	message *message
	ref     fsm.Ref
	before  outcome // what was known when it began

	woken atomic.Bool
	leave func()
}

// attend continues the waits that have been woken, and begins another.
func (c *client) attend() {
	for _, w := range c.run.openWaits() {
		_, hasState := w.at.Sealer() // A node that is short of memory drops its state before it restores a snapshot.
		if w.woken.Load() && hasState {
			c.run.endWait(w)
			c.run.look(w)
		}
	}
	if m := c.run.ledger.someSent(c.dice); m != nil {
		c.waitFor(m)
	}
}

// waitFor begins a wait at a random node, by id or by key. Sometimes it then cancels the message.
func (c *client) waitFor(m *message) {
	w := c.run.newWait(c.run.anyProcess(), m)
	if m.keyed && c.run.Mirrors == 0 && c.dice.oneIn(2) {
		w.ref = fsm.Ref{Queue: queues[0], Key: fsm.FingerprintOf(m.name)}
	}
	if w.at == nil || w.at.CatchUp(context.Background()) != nil {
		return
	}
	s, isChecked := c.run.look(w)
	if !isChecked || s.Ended() || !c.dice.oneIn(4) || !c.run.ledger.mayCancel(m) {
		return
	}
	handle := fsm.Token{Sort: fsm.Handle, Queue: s.ID.Queue, Message: s.ID.Message, Moves: s.Moves}
	if out := c.do(fsm.Command{Op: fsm.OpDiscard, Spool: fsm.DefaultSpool, Token: handle})[0]; out.Err == nil && out.Result.Code == fsm.CodeOK {
		c.run.ledger.change(func() { c.run.ledger.ended(m, fsm.StageCancelled) })
	}
}

func (r *run) newWait(at *process, m *message) *resultWait {
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	return &resultWait{at: at, message: m, ref: fsm.Ref{ID: cmp.Or(m.ids[:]...)}, before: m.outcome}
}

// look has the status of a wait's message checked, and keeps the wait open unless the message has ended.
// It reports false if the node has crashed or cannot read the output.
func (r *run) look(w *resultWait) (s fsm.Status, isChecked bool) {
	w.woken.Store(false)
	s, w.leave = w.watch(func() { w.woken.Store(true) })
	if s.Ended() {
		w.leave()
	} else {
		r.waits.Store(w, nil)
	}
	if !w.at.alive() || w.at.LoadOutput(&s) != nil {
		return s, false
	}
	r.ledger.saw(w.at.machine.name, w.message, w.before, &s)
	return s, true
}

func (w *resultWait) watch(wake func()) (s fsm.Status, leave func()) {
	statuses, leave := w.at.Watch(fsm.DefaultSpool, []fsm.Ref{w.ref}, wake)
	return statuses[0], leave
}

func (r *run) openWaits() (all []*resultWait) {
	for w := range r.waits.Range {
		all = append(all, w.(*resultWait))
	}
	return all
}

func (r *run) endWait(w *resultWait) {
	r.waits.Delete(w)
	w.leave()
}

// closeWaits requires that no wait sleeps whose message has ended, and ends them all. The cluster must be at rest.
func (r *run) closeWaits() bool {
	for _, w := range r.openWaits() {
		s, leave := w.watch(func() {})
		leave()
		if w.at.alive() && s.Ended() && !w.woken.Load() {
			r.violate(ruleWakes, "a wait for %s sleeps at %s, although the message has ended", w.message.name, w.at.machine.name)
		}
		r.endWait(w)
	}
	return r.failure.Load() == nil
}

// auditResults has the status of every message checked at every node. It returns an error unless all have ended and are readable.
func (r *run) auditResults() (failure error) {
	if !r.Results {
		return nil
	}
	for _, p := range r.processes() {
		var waits []*resultWait
		for _, m := range r.ledger.sentMessages() {
			waits = append(waits, r.newWait(p, m))
		}
		if err := p.CatchUp(context.Background()); err != nil {
			return err
		}
		for _, w := range waits {
			if s, isChecked := r.look(w); !isChecked || !s.Ended() {
				failure = fmt.Errorf("%s cannot read the result of %s, which is in stage %d", p.machine.name, w.message.name, s.Stage)
			}
		}
	}
	return failure
}
