package checker

import (
	"fmt"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// checkAccounting verifies that every accepted message is removed exactly once, and that
// nothing else is delivered.
func (l *ledger) checkAccounting(r *report) {
	for _, s := range inOrder(l.sent) {
		if s.accepted == nil {
			continue
		}
		r.Checked++
		switch payload := s.accepted.Payload; {
		case len(s.removals) > 1:
			r.add("removed-twice", fmt.Sprintf("%q was removed as %s and as %s", payload, s.removals[0].ID, s.removals[1].ID), s.removals[0].settled, s.removals[1].settled)
		case len(s.removals) == 0 && l.drained:
			r.add("lost", fmt.Sprintf("%q was accepted and never acked or discarded, but the queues are empty", payload), s.accepted)
		}
		for _, o := range s.attempts {
			if o.Outcome == history.OK && o.MessageID != s.accepted.MessageID {
				r.add("appended-twice", fmt.Sprintf("%q was accepted as %s and as %s", o.Payload, s.accepted.MessageID, o.MessageID), s.accepted, o)
			}
		}
	}
	for _, g := range inOrder(l.grants) {
		if s := l.sent[g.Payload]; s != nil && s.accepted == nil && l.drained {
			r.add("refused-but-there", fmt.Sprintf("%q was refused, but was delivered as %s", g.Payload, g.ID), last(s.attempts), g.recv)
		}
	}
	l.checkTotals(r)
}

// checkTotals compares each queue's final statistics with the successful requests that ended its leases,
// such as acks.
func (l *ledger) checkTotals(r *report) {
	final := map[string]*history.Op{}
	for _, o := range l.h.Ops {
		if o.Stats != nil && !o.StaleRead {
			checkSums(r, o)
			final[o.Queue] = o
		}
	}
	finished, _ := l.h.PhaseStart(history.PhaseRead)
	for _, o := range inOrder(final) {
		if !l.drained || o.Start < finished {
			continue
		}
		n := map[history.Kind]int64{}
		for _, g := range l.grants {
			if g.settled != nil && g.recv.Queue == o.Queue {
				n[g.settled.Kind]++
			}
		}
		got := [...]int64{o.Stats.AckedTotal, o.Stats.NackedTotal, o.Stats.ReleasedTotal}
		if want := [...]int64{n[history.Ack] + n[history.AckAndSend], n[history.Nack], n[history.Release]}; got != want {
			r.add("wrong-count", fmt.Sprintf("%s counts %v acks, nacks and releases, but %v reported success", o.Queue, got, want), o)
		}
		if l.settings[o.Queue].DeadLetterQueue != "" && o.Stats.DeadLetteredTotal != o.Stats.FailedTotal {
			r.add("wrong-count", fmt.Sprintf("%s counts %d failures and %d dead letters", o.Queue, o.Stats.FailedTotal, o.Stats.DeadLetteredTotal), o)
		}
	}
}

// checkEnvelopes verifies that every delivery has the payload, attributes, tenant, group and trace
// context that were sent.
func (l *ledger) checkEnvelopes(r *report) {
	for _, o := range l.h.Ops {
		for _, d := range o.Deliveries {
			r.Checked++
			switch s := l.sent[d.Payload]; {
			case s == nil:
				r.add("never-sent", fmt.Sprintf("%s has the payload %q, which no client sent", d.ID, d.Payload), o)
			case !d.Equal(s.attempts[0].Envelope):
				r.add("changed", fmt.Sprintf("%s was sent with %+v and delivered with %+v", d.ID, s.attempts[0].Envelope, d.Envelope), s.attempts[0], o)
			case s.accepted != nil && d.MovedFrom == nil && d.ID != s.accepted.MessageID:
				r.add("wrong-id", fmt.Sprintf("%q was accepted as %s and delivered as %s, without an origin", d.Payload, s.accepted.MessageID, d.ID), s.accepted, o)
			}
		}
	}
}

// checkDeadLetters verifies that only failed messages are moved to a dead-letter queue, once per failure,
// and that they keep their failure reason.
func (l *ledger) checkDeadLetters(r *report) {
	moved := map[string]*grant{} // keyed by queue and original id
	for _, s := range inOrder(l.stays) {
		g := s.grants[0]
		from := g.MovedFrom
		if from == nil {
			continue
		}
		r.Checked++
		if other := moved[s.queue+" "+from.ID]; other != nil {
			r.add("moved-twice", fmt.Sprintf("%s arrived in %s as %s and as %s", from.ID, s.queue, other.ID, s.id), other.recv, g.recv)
		}
		moved[s.queue+" "+from.ID] = g
		origin := l.stays[from.ID]
		if origin == nil {
			if l.unseenLeases(from.Queue, span{0, g.recv.End}) == 0 {
				r.add("not-failed", fmt.Sprintf("%s was dead-lettered without ever being delivered", from.ID), g.recv)
			}
			continue
		}
		end := last(origin.grants)
		gaveReason := end.settled != nil && end.settled.Reason != ""
		mustKeepReason := gaveReason && !l.mayOmitReasons()
		switch {
		case !l.failed(end) && l.unseenLeases(from.Queue, span{l.heldUntil(end), g.recv.End}) == 0:
			r.add("not-failed", fmt.Sprintf("%s was dead-lettered although it had not failed", from.ID), end.recv, end.settled, g.recv)
		case mustKeepReason && from.Reason != l.reasonAfter(end):
			r.add("wrong-reason", fmt.Sprintf("%s failed with the reason %q and was moved with %q", from.ID, l.reasonAfter(end), from.Reason), end.settled, g.recv)
		}
	}
}

// reasonAfter returns the reason of a dead letter whose last known lease was settled with one. If that settlement did not
// fail the message, a later lease, which no client saw, must have expired.
func (l *ledger) reasonAfter(end *grant) string {
	if l.failed(end) {
		return end.settled.Reason
	}
	return "lease expired; an earlier attempt failed with: " + end.settled.Reason
}

// checkProgress verifies that long polls are woken, and that paused queues deliver nothing.
func (l *ledger) checkProgress(r *report) {
	paused := l.pauses()
	for _, o := range l.h.Ops {
		if o.Expect != history.ExpectDelivery || o.Outcome != history.OK {
			continue
		}
		r.Checked++
		if len(o.Deliveries) == 0 || o.End-o.Start >= seconds(o.WaitSeconds) {
			r.add("not-woken", fmt.Sprintf("a long poll on %s waited until its timeout although a message was due", o.Queue), o)
		}
	}
	for _, g := range inOrder(l.grants) {
		for _, p := range paused[g.recv.Queue] {
			if p.from < l.requested(g) && g.recv.End < p.to {
				r.add("granted-while-paused", fmt.Sprintf("%s was granted while %s was paused", g.ID, g.recv.Queue), g.recv)
			}
		}
	}
}

// pauses returns the periods in which each queue was certainly paused.
func (l *ledger) pauses() map[string][]span {
	all := map[string][]span{}
	for name, q := range l.queues {
		var resumedBy int64 // the latest time at which a resume request with an unknown outcome can still take effect
		for i, o := range q.updates {
			switch pauses := o.Settings.Paused != nil && *o.Settings.Paused; {
			case !pauses && isUnknown(o):
				resumedBy = l.decidedBy(o)
			case pauses && o.Outcome == history.OK && o.Start > resumedBy && i+1 < len(q.updates):
				all[name] = append(all[name], span{o.End, q.updates[i+1].Start})
			}
		}
	}
	return all
}
