package repair

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/fsm"
)

// Load reads the payload of a query's result from disk or, if that fails, from another node.
func (r *Repairer) Load(a *fsm.QueryResult) error {
	if a.Load() == nil {
		return nil
	}
	return r.completeQueryResult(a)
}

// LoadOutput is like [Repairer.Load], for the result or the progress in a status.
func (r *Repairer) LoadOutput(s *fsm.Status) error {
	if s.Load() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), urgentTimeout)
	defer cancel()
	text, outcome := r.Read(ctx, s.Unread())
	if outcome != backlog.Found {
		return ErrUnread
	}
	s.Output = text
	return nil
}

// Complete loads the message payloads that a command's result refers to. It reads them from disk or, if
// that fails, from another node.
func (r *Repairer) Complete(o *fsm.Outcome) {
	if o.Err == nil && o.Result.Load() != nil {
		r.completeReceive(&o.Result)
	}
}

const (
	maxUrgentFetches = 4
	// urgentTimeout bounds the wait for another node's copy, well within the timeout of a request.
	urgentTimeout = 3 * time.Second
	// MaxSkipTime bounds how long one receive keeps skipping messages whose payloads are unreadable.
	MaxSkipTime = 2 * time.Second
	// unavailableDelaySeconds is how long a message is delayed if only an unreachable node may have its
	// payload.
	unavailableDelaySeconds = 5
	lostReason              = "the payload is lost: no node has a good copy"
)

// completeReceive asks other nodes for the payloads that a receive could not read locally. If no node
// supplies a payload, completeReceive removes the message from the result and ends its lease:
//   - If an unreachable node may still have a copy, the message is released with a delay. This does not
//     count as a retry.
//   - If the payload is lost, the message is marked as failed, with a reason. It can still be recovered if
//     a copy of its payload file is found.
func (r *Repairer) completeReceive(result *fsm.Result) {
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
		result.RetryAfterMs = 1 // A nonzero value tells [Skipped] that the result is empty only because payloads were unreadable.
	}
	spool, _ := r.cfg.Replica.QueueOf(want[0].ID)
	var cmds []fsm.Command
	for _, lease := range unread {
		c := fsm.Command{Op: fsm.OpRelease, Spool: spool, Token: lease, DelaySeconds: unavailableDelaySeconds}
		if outcomes[fsm.MessageID{Queue: lease.Queue, Message: lease.Message}] == backlog.Lost {
			c.Op, c.DelaySeconds, c.Reason = fsm.OpFail, 0, lostReason
		}
		cmds = append(cmds, c)
	}
	for _, lease := range behind {
		cmds = append(cmds, fsm.Command{Op: fsm.OpRelease, Spool: spool, Token: lease})
	}
	r.cfg.Tasks.Go(func() {
		for _, o := range r.cfg.Propose(context.Background(), cmds) {
			if o.Err != nil {
				r.cfg.Log.Warn("cannot end the lease of a message whose payload could not be read; it ends when it expires", "error", o.Err)
				return
			}
		}
	})
}

// Skipped reports whether a receive is empty only because its messages had no readable payload. Repeating
// the receive at once finds the next messages in the queue.
func Skipped(r *fsm.Result) bool { return r.Code == fsm.CodeEmpty && r.RetryAfterMs > 0 }

// ErrUnread is returned by a query that needs a message's payload if no reachable node can supply that
// payload.
var ErrUnread error = fsm.NotAppliedError("no reachable node has a good copy of the message's payload")

// completeQueryResult asks other nodes for the payload that a query could not read locally. It returns
// [ErrUnread] if no node supplies a copy.
func (r *Repairer) completeQueryResult(a *fsm.QueryResult) error {
	ctx, cancel := context.WithTimeout(context.Background(), urgentTimeout)
	defer cancel()
	s := a.Unread()[0]
	text, outcome := r.Read(ctx, s)
	if outcome != backlog.Found {
		return ErrUnread
	}
	a.Supply(map[fsm.MessageID][]byte{s.ID: []byte(text)})
	return nil
}
