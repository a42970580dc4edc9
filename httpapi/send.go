package httpapi

import (
	"net/http"
	"strconv"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// send stores a message in the queue that the path names, or publishes it to the topic that the path
// names.
func send(c *request) *problem {
	command, p := c.newSend()
	if p != nil {
		return p
	}
	return c.store(command)
}

// newSend returns a send that belongs to the request's call, if it names one.
func (c *request) newSend() (*fsm.Command, *problem) {
	call, p := c.readCall(1)
	command := &fsm.Command{Op: fsm.OpSend}
	call.mark(command, 0)
	return command, p
}

func ackAndSend(c *request) *problem {
	if c.topic != "" && c.query.handle {
		return badRequest("The query parameter handle cannot be used with %s, because each copy is a separate message", headerTopic)
	}
	return c.store(&fsm.Command{Op: fsm.OpAckAndSend, Token: c.token, Repeatable: c.query.repeatable})
}

// propose completes a command that stores the body as a message, and proposes it.
func (c *request) propose(command *fsm.Command) (fsm.Result, *problem) {
	c.send.Payload, c.send.Trace = c.payload, c.senderTrace()
	if p := c.checkSize(&c.send); p != nil {
		return fsm.Result{}, p
	}
	if p := c.keySend(); p != nil {
		return fsm.Result{}, p
	}
	command.Spool, command.Queue, command.Topic = c.spool, c.queue, c.topic
	c.send.Fill(command)
	result, p := c.do(command)
	c.countDedupHit(&result)
	return result, p
}

// store proposes a command that stores the body as a message, and writes the response. A
// duplicate gets 200 and the id of the original message.
func (c *request) store(command *fsm.Command) *problem {
	if p := c.prepareSendTokens(); p != nil {
		return p
	}
	result, p := c.propose(command)
	if p != nil {
		return p
	}
	if token := c.resultTokenFor(&result); token != "" {
		c.set(headerResultToken, token)
	}
	c.setMessageID(result.ID)
	if handle := c.handleFor(&result, command.Call != nil && !command.Keyed); handle != "" {
		c.set(headerHandle, handle)
	}
	if result.Code == fsm.CodeDuplicate {
		c.outcome = outcomeDuplicate
		c.respond(http.StatusOK)
		return nil
	}
	c.warnIfUngrouped(&result)
	if c.topic != "" {
		c.set(headerCopies, strconv.Itoa(result.Copies()))
	}
	c.respond(http.StatusCreated)
	return nil
}

// countDedupHit counts a message whose deduplication key had already been used. A plain send reports that as
// CodeDuplicate, and an ack-and-send as CodeDedupClaimed. For an operation on a lease, CodeDuplicate means only
// that the request itself was already applied.
func (c *request) countDedupHit(r *fsm.Result) {
	usesLease := c.op.lane != laneCommon
	if r.Code == fsm.CodeDuplicate && !usesLease || r.Code == fsm.CodeDedupClaimed {
		c.s.metrics.dedupHits.Inc()
	}
}

// checkSize applies the payload limit, which includes the attributes, the group and the tenant.
func (c *request) checkSize(s *input.Send) *problem {
	switch limit := c.s.maxPayloadBytes; {
	case int64(len(s.Payload)+s.Envelope.Len()) <= limit:
		return nil
	case s.Envelope.Tenant() != "":
		return problemTooLarge("payload, together with its attributes and tenant,", limit)
	case s.Envelope.Len() > 0:
		return problemTooLarge("payload, together with its attributes, group and tenant,", limit)
	default:
		return problemTooLarge("payload", limit)
	}
}

// tokenOf returns a token for the message of a result, valid until that message next changes
// state.
func tokenOf(sort fsm.TokenSort, r *fsm.Result) fsm.Token {
	return fsm.Token{Sort: sort, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}
}
