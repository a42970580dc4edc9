package checker

import (
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// checkMessages verifies that each acknowledged send was stored exactly once, and that no
// rejected or unsent message was stored.
func checkMessages(x *index, r *report) {
	r.Checked = len(x.ordered)
	for _, m := range x.ordered {
		checkIdentity(x, r, m)
		checkDeletedQueue(x, r, m)
		checkLost(x, r, m)
	}
	for _, o := range x.h.Ops {
		if a := x.attempts[o.Payload]; a != nil && a.op == o {
			checkAttempt(r, a)
		}
	}
}

// checkIdentity verifies that a message id always has the same payload, and that a client sent
// that payload.
func checkIdentity(x *index, r *report, m *message) {
	var first *history.Op
	for _, o := range m.seen {
		// Skip responses that report a duplicate send. They carry the id of the original message, but their
		// request had a different payload.
		if o.Status != 201 && o.Kind != history.Recv && o.Kind != history.Inspect {
			continue
		}
		if sent, damaged := history.Damaged(o.Payload); damaged {
			r.add("damaged-payload", fmt.Sprintf("%s was delivered with a damaged copy of the payload %q", m.id, sent), first, o)
			return
		}
		if first == nil {
			first = o
		}
		if o.Payload != first.Payload {
			r.add("id-used-twice", fmt.Sprintf("%s is the id of the payload %q and of the payload %q", m.id, first.Payload, o.Payload), first, o)
			return
		}
		a := x.attempts[o.Payload]
		switch {
		case a == nil:
			r.add("never-sent", fmt.Sprintf("%s has the payload %q, which no client sent", m.id, o.Payload), o)
			return
		case o.Kind == history.Recv && a.op.Queue != o.Queue:
			r.add("wrong-queue", fmt.Sprintf("%s was sent to %s and delivered from %s", m.id, a.op.Queue, o.Queue), a.op, o)
			return
		}
	}
}

// checkDeletedQueue verifies that a message is not delivered after its queue was deleted.
func checkDeletedQueue(x *index, r *report, m *message) {
	by := m.existsBy
	for _, d := range x.queue(m.queue).deletes {
		if d.Outcome != history.OK || d.DeleteMode != "force" || d.Start < by {
			continue
		}
		for _, l := range m.deliveries {
			if l.recv.Start > d.End {
				r.add("of-a-removed-queue", fmt.Sprintf("%s was delivered after its queue had been removed", m.id), m.seen[0], d, l.recv)
				return
			}
		}
	}
}

// checkAttempt verifies that the response to a send agrees with the messages that were later
// seen with its payload.
func checkAttempt(r *report, a *attempt) {
	if len(a.found) == 0 {
		return
	}
	m := a.found[0]
	shows := m.seen[0]
	for _, o := range m.seen {
		if o.Payload == a.op.Payload && o != a.op {
			shows = o
			break
		}
	}
	switch {
	case len(a.found) > 1:
		r.add("appended-twice", fmt.Sprintf("one send was appended as %s and as %s", a.found[0].id, a.found[1].id), a.op, shows, a.found[1].seen[0])
	case a.op.Outcome == history.Refused:
		r.add("refused-but-there", fmt.Sprintf("a send got status %d, which guarantees that nothing happened, but it was stored as %s", a.op.Status, m.id), a.op, shows)
	case a.op.Status == 200:
		r.add("duplicate-but-there", fmt.Sprintf("a send was reported as a duplicate, but its payload was stored as %s", m.id), a.op, shows)
	case a.op.Status == 201 && a.op.MessageID != m.id:
		r.add("wrong-id", fmt.Sprintf("a send returned the id %s but was stored as %s", a.op.MessageID, m.id), a.op, shows)
	}
}

// checkLost verifies that a message disappears only if a client removed it or its retention
// ended.
func checkLost(x *index, r *report, m *message) {
	if !x.drained || m.queue == "" || m.generation == 0 {
		return
	}
	shown := slices.ContainsFunc(m.seen, func(o *history.Op) bool {
		return o.Status == 201 || o.Kind == history.Recv || o.Kind == history.ReadItems
	})
	if !shown || x.queue(m.queue).mayBeDeleted(m.seen[0].Start) || x.mayBeGone(m) || x.keptUntil(m) < x.runTime() {
		return
	}
	last := m.seen[len(m.seen)-1]
	r.add("lost", fmt.Sprintf("%s was stored and never removed, but could not be received at the end", m.id), m.seen[0], last)
}

// mayBeGone reports whether a client may have removed the message from its queue.
func (x *index) mayBeGone(m *message) bool {
	for _, l := range m.deliveries {
		if slices.ContainsFunc(l.settles, func(o *history.Op) bool { return x.mayRemove(o) && (o.Outcome == history.OK || x.mayWork(l, o)) }) {
			return true
		}
	}
	return x.mayBeDiscarded(m)
}

// mayBeDiscarded reports whether a request with a handle may have removed the message from its queue. A
// handle is a token that identifies a message without leasing it.
func (x *index) mayBeDiscarded(m *message) bool {
	return slices.ContainsFunc(m.byHandle, func(o *history.Op) bool { return x.mayRemove(o) && (o.Outcome == history.OK || x.handleMayWork(m, o)) })
}

// mayRemove reports whether the operation may have removed its message.
func (x *index) mayRemove(o *history.Op) bool {
	if !isFinal(o.Kind) || !o.Applied() {
		return false
	}
	if o.Kind != history.AckAndSend || o.Outcome == history.OK {
		return true
	}
	// An ack-and-send is atomic, so if its outcome is unknown, it removed the old message only if it also
	// appended the new one. It may have appended the new message if a client saw that message, or if the
	// destination queue may have been deleted before any client could see it.
	return len(x.attempts[o.Payload].found) > 0 || x.queue(o.Queue).mayBeDeleted(o.Start)
}
