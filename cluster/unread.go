package cluster

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file decides what a client gets if this node cannot read a payload.

const (
	maxUrgentFetches = 4
	// urgentTimeout bounds the wait for another node's copy, well within the timeout of a request.
	urgentTimeout = 3 * time.Second
	// maxSkipTime bounds how long one receive steps over messages without a payload.
	maxSkipTime = 2 * time.Second
	// unavailableDelaySeconds is how long a message waits while only an unreachable node may have it.
	unavailableDelaySeconds = 5
	lostReason              = "the payload is lost: no node has a good copy"
)

// completeReceive supplies the payloads that a receive could not read, from other nodes. A
// message without any copy is taken out of the result. If it may still turn up, it is released
// with a delay, which counts as no retry. If it is lost, it is failed with a reason. That
// destroys nothing: it can be recovered if a copy of its file is found.
func (r *repairer) completeReceive(result *fsm.Result) {
	ctx, cancel := context.WithTimeout(context.Background(), urgentTimeout)
	defer cancel()
	want := result.Unread()
	copies, outcomes := r.fetchNow(ctx, want)
	result.Supply(copies)
	unread, behind := result.Withhold()
	if len(unread) == 0 {
		return
	}
	if result.Code == fsm.CodeEmpty {
		result.RetryAfterMs = 1 // see [skipped]
	}
	spool, _ := r.replica.queueOf(want[0].ID)
	var cmds []fsm.Command
	for _, lease := range unread {
		c := fsm.Command{Op: fsm.OpRelease, Spool: spool, Token: lease, DelaySeconds: unavailableDelaySeconds}
		if outcomes[fsm.MessageID{Queue: lease.Queue, Message: lease.Message}] == backlog.Lost {
			c.Op, c.DelaySeconds = fsm.OpFail, 0
			if fsm.Version(r.replica.rules.Load()) >= fsm.DeliveryOptions {
				c.Reason = lostReason
			}
		}
		cmds = append(cmds, c)
	}
	for _, lease := range behind {
		cmds = append(cmds, fsm.Command{Op: fsm.OpRelease, Spool: spool, Token: lease})
	}
	r.tasks.start(func() {
		for _, o := range r.propose(context.Background(), cmds) {
			if o.Err != nil {
				r.log.Warn("cannot end the lease of a message whose payload could not be read; it ends when it expires", "error", o.Err)
				return
			}
		}
	})
}

// skipped reports whether a receive is empty only because its messages had no readable payload.
// Repeating it at once finds the messages behind them.
func skipped(r *fsm.Result) bool { return r.Code == fsm.CodeEmpty && r.RetryAfterMs > 0 }

var errUnreadAnswer error = fsm.NotAppliedError("no reachable node has a good copy of the message's payload")

// completeAnswer is completeReceive for a query. Without a copy it returns an error.
func (r *repairer) completeAnswer(a *fsm.Answer) error {
	ctx, cancel := context.WithTimeout(context.Background(), urgentTimeout)
	defer cancel()
	s := a.Unread()[0]
	text, outcome := r.read(ctx, s)
	if outcome != backlog.Found {
		return errUnreadAnswer
	}
	a.Supply(map[fsm.MessageID][]byte{s.ID: []byte(text)})
	return nil
}
