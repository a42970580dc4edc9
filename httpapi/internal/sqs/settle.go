package sqs

import (
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/receipt"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// settlement is an action on received messages.
type settlement fsm.Op

const (
	deletion         = settlement(fsm.OpAck)
	visibilityChange = settlement(fsm.OpRenew)
)

var (
	errHandleExpired = invalid("The receipt handle has expired, because the message's visibility timeout ended; the message will be delivered again")
	errMessageGone   = invalid("Message does not exist or is not available for visibility timeout change")

	// staleEntry looks like ReceiptHandleIsInvalid to clients. Metrics count it as they count the single action's error.
	staleEntry = &wire.Kind{
		Shape: wire.ReceiptHandleIsInvalid.Shape, Code: wire.ReceiptHandleIsInvalid.Code, Status: wire.ReceiptHandleIsInvalid.Status,
		Outcome: wire.InvalidParameterValue.Outcome,
	}
)

func (s settlement) single(c *Call) *wire.Error {
	items := []item{{Entry: &c.Request.Entry}}
	if err := s.run(c, items); err != nil {
		return err
	}
	c.MessageID = items[0].id
	return items[0].err
}

func (s settlement) batch(c *Call) *wire.Error {
	items, err := c.batchItems()
	if err == nil {
		err = s.run(c, items)
	}
	if err == nil {
		err = batchError(items, true)
	}
	if err != nil {
		return err
	}
	for i := range items {
		// At AWS, the entry of a batch has another code for these than the single action. Clients ignore that code.
		if it := &items[i]; it.err == errHandleExpired || it.err == errMessageGone {
			it.err = &wire.Error{Kind: staleEntry, Message: it.err.Message}
		}
	}
	c.writeBatch(items, func(*item) {})
	return nil
}

func (s settlement) run(c *Call, items []item) *wire.Error {
	commands := make([]fsm.Command, 0, len(items))
	err := c.plan(func(q queue) bool {
		commands = commands[:0]
		for i := range items {
			var token fsm.Token
			it := &items[i]
			if token, it.err = s.check(c, q, it.Entry); it.err != nil {
				continue
			}
			it.id = fsm.MessageID{Queue: token.Queue, Message: token.Message}
			commands = append(commands, s.command(c, token, it.Entry))
		}
		return allValid(items)
	})
	if err != nil {
		return err
	}
	outcomes := c.propose(commands)
	for i := range items {
		if it := &items[i]; it.err == nil {
			it.proposed, it.err = true, s.errorOf(&outcomes[0], isFIFO(c.Queue))
			outcomes = outcomes[1:]
		}
	}
	return nil
}

// command returns the state machine command for one message's deletion or visibility change. As at AWS, a
// standard queue also accepts the receipt handle from an earlier receive of the message, so the command
// has Late set unless the queue is a FIFO queue.
func (s settlement) command(c *Call, token fsm.Token, e *wire.Entry) fsm.Command {
	command := fsm.Command{Op: fsm.Op(s), Spool: c.Spool, Token: token, Late: !isFIFO(c.Queue)}
	if s == visibilityChange {
		command.NoFailedState = true
		command.HasLease, command.LeaseSeconds = true, uint32(e.VisibilityTimeout.Value)
	}
	return command
}

// check validates an entry and returns the lease token from its receipt handle. It also checks that the
// token belongs to the queue q, because the state machine checks only the token's spool.
func (s settlement) check(c *Call, q queue, e *wire.Entry) (fsm.Token, *wire.Error) {
	token, err := c.Sealer.Open(fsm.Lease, receipt.Token(e.ReceiptHandle))
	switch {
	case e.ReceiptHandle == "":
		return token, missing("ReceiptHandle")
	case s == visibilityChange && !e.VisibilityTimeout.Set:
		return token, missing("VisibilityTimeout")
	case err != nil || token.Queue != q.number:
		return token, errBadHandle
	case s == visibilityChange:
		return token, checkRange("VisibilityTimeout", e.VisibilityTimeout, 0, maxVisibilitySeconds)
	}
	return token, nil
}

// errorOf returns the error of one entry. As at AWS, a stale receipt handle is not an error, with two
// exceptions: deleting a message that is still in a FIFO queue, and changing the visibility of a message
// that no longer exists.
func (s settlement) errorOf(o *fsm.Outcome, fifo bool) *wire.Error {
	switch {
	case o.Err != nil || o.Result.Code != fsm.CodeStaleToken:
		return ErrorOf(&o.Result, o.Err)
	case s == deletion && fifo && o.Result.Stored:
		return errHandleExpired
	case s == visibilityChange && !o.Result.Stored:
		return errMessageGone
	}
	return nil
}
