package sqs

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

func sendMessage(c *Call) *wire.Error {
	items := []item{{Entry: &c.Request.Entry}}
	items[0].ID = "" // Only batch entries have an id.
	if _, err := c.inCurrentScope(items, c.send); err != nil {
		return err
	}
	if items[0].err == nil {
		c.MessageID = items[0].id
		c.Response.Grow(256)
		c.writeSent(&items[0])
	}
	return items[0].err
}

func sendMessageBatch(c *Call) *wire.Error {
	items, err := c.batchItems()
	if err != nil {
		return err
	}
	total := 0
	for i := range items {
		if isFIFO(c.Queue) && !items[i].MessageGroupID.Set {
			return invalid("Each entry for a FIFO queue must contain the parameter MessageGroupId")
		}
		total += messageSize(items[i].Entry)
	}
	if total > maxMessageBytes {
		return wire.BatchRequestTooLong.Errorf("The messages have %d bytes together, but a batch can have at most %d. Nothing was changed. Split the batch.", total, maxMessageBytes)
	}
	keyed, err := c.inCurrentScope(items, c.send)
	if err == nil {
		err = batchError(items, keyed)
	}
	if err == nil {
		c.Response.Grow(160 * len(items))
		c.writeBatch(items, c.writeSent)
	}
	return err
}

// writeSent writes the result of one send. Even for a duplicate, it computes the checksums from
// this request, because the SDK compares them with what it has just sent.
func (c *Call) writeSent(it *item) {
	w := &c.Response
	w.Text("MessageId", messageID(it.stableID))
	w.Text("MD5OfMessageBody", md5Of([]byte(it.MessageBody)))
	w.OptionalText("MD5OfMessageAttributes", md5OfAttributes(it.MessageAttributes))
	w.OptionalText("MD5OfMessageSystemAttributes", md5OfAttributes(it.MessageSystemAttributes))
	if isFIFO(c.Queue) {
		w.Text("SequenceNumber", sequenceNumber(it.id))
	}
}

// send stores the valid items and records the outcome of each. It reports whether the messages were sent
// with deduplication keys.
func (c *Call) send(items []item) (keyed bool, err *wire.Error) {
	commands := make([]fsm.Command, len(items))
	var planned queue
	err = c.plan(func(q queue) bool {
		planned = q
		for i := range items {
			items[i].err = c.planSend(q, items[i].Entry, &commands[i])
		}
		return allValid(items)
	})
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(items, func(it item) bool { return it.err == errNoDedupID }) {
		return false, errNoDedupID // For this error, AWS rejects the whole batch and not only the entry.
	}
	keyed = c.store(items, commands)
	c.identify(items, planned)
	return keyed, nil
}

// store proposes the send commands of the valid items, and records each command's outcome in its item. It
// reports whether the commands have deduplication keys: either those of a FIFO queue or topic, or keys
// that store adds to recognize an SDK's retry.
func (c *Call) store(items []item, commands []fsm.Command) (keyed bool) {
	keyed = c.fifo() || c.markAttempt(items, commands)
	valid := commands[:0]
	for i := range items {
		if items[i].err == nil {
			valid = append(valid, commands[i])
		}
	}
	outcomes := c.proposeSends(valid)
	for i := range items {
		if items[i].err == nil {
			c.recordSent(&items[i], &outcomes[0].Result, outcomes[0].Err)
			outcomes = outcomes[1:]
		}
	}
	return keyed
}

// proposeSends proposes the sends and returns their outcomes.
func (c *Call) proposeSends(sends []fsm.Command) []fsm.Outcome {
	if !c.fifo() || len(sends) < 2 {
		return c.propose(sends)
	}
	return c.proposeInOrder(sends)
}

// proposeInOrder combines the sends to a FIFO queue or topic into one command, so that the cluster cannot reject one
// message and then store the next. The single command also ensures that if several messages have the same
// deduplication id, the cluster keeps the first.
func (c *Call) proposeInOrder(sends []fsm.Command) []fsm.Outcome {
	whole := &c.propose([]fsm.Command{fsm.SendInOrder(sends)})[0]
	outcomes := make([]fsm.Outcome, len(sends))
	for i := range outcomes {
		// The sends after a rejected one get the same error.
		outcomes[i] = whole.Item(min(i, len(whole.Result.Sent)))
	}
	// These two errors concern only the rejected message, so propose the later messages again. That matches
	// how a batch treats an invalid entry, which does not stop the entries after it either.
	if code := whole.Result.Code; whole.Err == nil && (code == fsm.CodeNoSubscription || code == fsm.CodeCopiesTooLarge) {
		next := len(whole.Result.Sent) + 1
		copy(outcomes[next:], c.proposeSends(sends[next:]))
	}
	return outcomes
}

// identify sets the [fsm.StableID] of each message that was sent, which SQS clients see as its MessageId.
// The id is computed from the queue's [fsm.IDSpace]. The parameter q may come from this node's own state,
// which has no IDSpace while the node replays entries from before stable ids. In that case, identify reads the
// queue from the leader.
func (c *Call) identify(items []item, q queue) {
	var err *wire.Error
	if q.ids == (fsm.IDSpace{}) && slices.ContainsFunc(items, func(it item) bool { return it.err == nil }) {
		q, err = c.readQueue(c.Queue)
	}
	for i := range items {
		switch it := &items[i]; {
		case it.err != nil:
		case err != nil && err != errNoQueue:
			it.err = wire.ErrUnconfirmed
		default:
			it.stableID = stableID(q.ids, q.number, it.id)
		}
	}
}

// stableID returns the stable id of a message that was just sent: an id that is unique across clusters and
// does not change if the message moves to another queue. The parameters ids and number describe the queue
// or topic as it was read before the send.
func stableID(ids fsm.IDSpace, number uint64, id fsm.MessageID) fsm.StableID {
	// If the queue or topic was replaced after it was read, keep the cluster-wide id offset, but drop
	// ids.From, which was a message number in the old queue or topic.
	if id.Queue != number {
		ids = fsm.IDSpace{Offset: ids.Offset}
	}
	return ids.Of(id)
}

func (c *Call) recordSent(it *item, r *fsm.Result, err error) {
	c.outdated = c.outdated || r.Code == fsm.CodeVersionConflict
	if it.proposed, it.err = true, c.errorOf(r, err); it.err != nil {
		return
	}
	if it.id, it.duplicate = r.ID, r.Code == fsm.CodeDuplicate; it.duplicate {
		c.Duplicates++
	}
	if r.Collision {
		c.Collisions++
	}
}

// planSend checks a message and fills in its command.
func (c *Call) planSend(q queue, e *wire.Entry, command *fsm.Command) *wire.Error {
	if err := checkContent(e, min(q.meta.number(attrMaxSize), c.adapter.MaxMessageBytes)); err != nil {
		return err
	}
	if err := checkRange("DelaySeconds", e.DelaySeconds, 0, maxDelaySeconds); err != nil {
		return err
	}
	if err := checkID("MessageGroupId", e.MessageGroupID); err != nil {
		return err
	}
	delay := q.meta.number(attrDelay)
	*command = fsm.Command{Op: fsm.OpSend, Spool: c.Spool, Queue: c.Queue, Payload: e.MessageBody, Trace: c.Trace}
	fifo, dedupID := isFIFO(c.Queue), ""
	switch {
	case fifo:
		var err *wire.Error
		if dedupID, err = fifoDedupID(q, e); err != nil {
			return err
		}
		setKeys(command, scopeOfQueue(q), e.MessageGroupID.Value, dedupID)
	case e.MessageDeduplicationID.Set:
		return invalid("The parameter MessageDeduplicationId is valid for FIFO queues only")
	default:
		delay = e.DelaySeconds.Or(delay)
	}
	envelope, err := c.envelopeOf(e, dedupID)
	command.Envelope, command.DelaySeconds = envelope, uint32(delay)
	return err
}

// traceHeader returns a message's AWSTraceHeader, or else the X-Ray header of the request.
func (c *Call) traceHeader(e *wire.Entry) string {
	if len(e.MessageSystemAttributes) > 0 {
		return e.MessageSystemAttributes[0].StringValue
	}
	header := c.HTTP.Header.Get(wire.HeaderTrace)
	if !strings.Contains(header, "Root=") || len(header) > maxTraceHeaderBytes || !wire.ValidText(header) {
		return ""
	}
	return header
}

// checkID checks a group, deduplication or receive attempt id, which all have the same syntax.
func checkID(parameter string, id wire.Optional[string]) *wire.Error {
	if id.Set && !fsm.ValidGroup(id.Value) {
		return invalid("The parameter %s must be 1 to %d letters, digits and punctuation marks of ASCII", parameter, fsm.MaxGroupBytes)
	}
	return nil
}

// fifoDedupID checks the parameters of a FIFO message and returns its deduplication id.
func fifoDedupID(q queue, e *wire.Entry) (string, *wire.Error) {
	switch {
	case !e.MessageGroupID.Set:
		return "", missing("MessageGroupId")
	case e.DelaySeconds.Value != 0:
		return "", invalid("The parameter DelaySeconds is not valid for a message in a FIFO queue; set it on the queue")
	case e.MessageDeduplicationID.Set:
		return e.MessageDeduplicationID.Value, checkID("MessageDeduplicationId", e.MessageDeduplicationID)
	case q.meta.text(attrContentDedup) == "true":
		return contentDedupID(e), nil
	}
	return "", errNoDedupID
}

// contentDedupID returns the deduplication id that ContentBasedDeduplication gives a message.
func contentDedupID(e *wire.Entry) string {
	sum := sha256.Sum256([]byte(e.MessageBody))
	return hex.EncodeToString(sum[:])
}

var errNoDedupID = invalid("Each message needs a MessageDeduplicationId, because the queue does not have ContentBasedDeduplication enabled")
