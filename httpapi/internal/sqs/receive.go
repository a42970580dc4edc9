package sqs

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/receipt"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// attrEncoding is the message attribute that marks a body as base64-encoded. A body is encoded if it
// contains bytes that SQS cannot carry.
const attrEncoding = "spoolraft.encoding"

// PlannedReceive is a ReceiveMessage request that has been validated. The server proposes Command, waits
// for up to Wait if there is no message, and passes any deliveries to [Call.WriteMessages].
type PlannedReceive struct {
	Command fsm.Command
	Wait    time.Duration
}

func planReceive(c *Call) *wire.Error {
	r, fifo := &c.Request, isFIFO(c.Queue)
	if err := cmp.Or(
		checkRange("MaxNumberOfMessages", r.MaxNumberOfMessages, 1, wire.MaxBatchEntries),
		checkRange("WaitTimeSeconds", r.WaitTimeSeconds, 0, maxWaitSeconds),
		checkRange("VisibilityTimeout", r.VisibilityTimeout, 0, maxVisibilitySeconds),
	); err != nil {
		return err
	}
	p := &PlannedReceive{Command: fsm.Command{
		Op: fsm.OpReceiveMany, Spool: c.Spool, Queue: c.Queue, Count: uint32(r.MaxNumberOfMessages.Or(1)), HasLease: true,
		NoFailedState: true,
	}}
	if fifo {
		p.Command.PerGroup = p.Command.Count
	}
	if id := r.ReceiveRequestAttemptID; fifo && id.Set {
		if err := checkID("ReceiveRequestAttemptId", id); err != nil {
			return err
		}
		p.Command.ReceiveKey = fsm.FingerprintOf(string(c.Caller.Digest[:]) + id.Value)
	}
	return c.plan(func(q queue) bool {
		p.Command.LeaseSeconds = uint32(r.VisibilityTimeout.Or(q.visibilitySeconds()))
		p.Wait = time.Duration(r.WaitTimeSeconds.Or(q.meta.number(attrWait))) * time.Second
		c.Receive = p
		return true
	})
}

// WriteMessages writes the result of a ReceiveMessage. Because of escapes, the result can be seven times
// as large as the messages. WriteMessages therefore first calls the function reserve with the number of
// bytes that it needs, and then allocates the buffer once. If reserve returns false, WriteMessages writes
// nothing and returns false.
func (c *Call) WriteMessages(deliveries []fsm.Delivery, reserve func(bytes int) bool) bool {
	size, largestBody := 0, 0 // SNS notification bodies are built one at a time, so only the largest needs memory in addition to the response buffer.
	for i := range deliveries {
		d := AsSeen(&deliveries[i])
		size += 512 + c.Protocol.EscapedLen(d.Payload) + c.Protocol.Expansion()*d.Envelope.Len()
		if isNotification(d) {
			body, escapes := notificationLen(d)
			size, largestBody = size+body-len(d.Payload)+escapes, max(largestBody, body)
		}
	}
	if !reserve(size + largestBody) {
		return false
	}
	w := &c.Response
	w.Grow(size)
	w.Objects(wire.Name{JSON: "Messages", Element: "Message", AsJSON: "messages"}, len(deliveries), func(i int) { c.writeMessage(AsSeen(&deliveries[i])) })
	return true
}

func (c *Call) writeMessage(d *fsm.Delivery) {
	w, data := &c.Response, parseProtocolData(d.Envelope.ProtocolData())
	id, body := messageID(d.StableID), d.Payload
	notifies := isNotification(d)
	if notifies {
		body = c.notificationOf(d, &data)
	}
	encoded := !wire.ValidText(body)
	if encoded {
		body = base64.StdEncoding.EncodeToString([]byte(body))
	}
	w.Text("MessageId", id)
	w.Text("ReceiptHandle", receipt.Handle(c.Sealer.Seal(fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves})))
	w.Text("MD5OfBody", md5Of([]byte(body)))
	w.Text("Body", body)
	if len(c.Request.AttributeNames) > 0 {
		w.Pairs(nameAttributes, c.systemAttributes(d, &data, id))
	}
	if len(c.Request.MessageAttributeNames) > 0 && !notifies { // A notification has the attributes in its body.
		attributes := c.messageAttributes(d, &data, encoded)
		w.OptionalText("MD5OfMessageAttributes", md5OfAttributes(attributes))
		w.Attributes(wire.Name{JSON: "MessageAttributes", Element: "MessageAttribute", Key: "Name"}, attributes)
	}
}

// systemAttributes returns the requested system attributes that the message has.
func (c *Call) systemAttributes(d *fsm.Delivery, data *protocolData, id string) []wire.Pair {
	names := c.Request.AttributeNames
	all := slices.Contains(names, "All")
	pairs := make([]wire.Pair, 0, 9)
	add := func(name, value string) {
		if value != "" && (all || slices.Contains(names, name)) {
			pairs = append(pairs, wire.Pair{Key: name, Value: value})
		}
	}
	sentAtMs, firstAtMs, receives := d.CreatedAtMs, d.FirstReceivedAtMs, int64(d.Retries)+1
	if o := d.Origin; o != nil && o.DeadLettered {
		sentAtMs, firstAtMs, receives = o.CreatedAtMs, cmp.Or(o.FirstReceivedAtMs, firstAtMs), receives+int64(o.Receives)
		add("DeadLetterQueueSourceArn", c.arn(o.Queue))
	}
	sender, group := data.sender, cmp.Or(d.Envelope.Tenant(), d.Publication.GroupOf(d.Envelope), data.group)
	if sender == "" {
		sender = c.accountOf(c.Spool)
	}
	if isFIFO(c.Queue) {
		group = cmp.Or(d.Publication.GroupOf(d.Envelope), id)                             // Unlike above, do not fall back to the tenant. In a FIFO queue a group id implies an order, and a tenant's messages are not ordered.
		if o := d.Origin; o != nil && (d.Publication == nil || o.ID != fsm.MessageID{}) { // A copy that missed its queue has an origin without an id, and was never moved.
			data.dedupID = id // The message was moved to this queue, so report its id as the deduplication id. If a client sent the message back to the source queue with the original deduplication id, that queue could drop it as a duplicate.
		}
		add("SequenceNumber", sequenceNumber(d.ID))
		add("MessageDeduplicationId", data.dedupID)
	}
	add("SenderId", sender)
	add("SentTimestamp", strconv.FormatInt(sentAtMs, 10))
	add("ApproximateReceiveCount", strconv.FormatInt(receives, 10))
	add("ApproximateFirstReceiveTimestamp", strconv.FormatInt(firstAtMs, 10))
	add("MessageGroupId", group)
	add(attrTraceHeader, data.traceHeader)
	return pairs
}

// messageAttributes returns the requested message attributes, sorted by name.
func (c *Call) messageAttributes(d *fsm.Delivery, data *protocolData, encoded bool) (attributes []wire.Attribute) {
	for name, value := range d.Envelope.Attributes() {
		if !c.wantsAttribute(name) || encoded && name == attrEncoding {
			continue
		}
		if a, ok := data.attributeOf(name, value); ok {
			attributes = append(attributes, a)
		}
	}
	if encoded && c.wantsAttribute(attrEncoding) {
		attributes = append(attributes, wire.Attribute{Name: attrEncoding, DataType: typeString, StringValue: "base64"})
	}
	sortAttributes(attributes)
	return attributes
}

// wantsAttribute reports whether the request asks for the named message attribute. As at AWS, the pattern
// "Hel.*" matches every name that starts with "Hel", such as "Hello".
func (c *Call) wantsAttribute(name string) bool {
	return slices.ContainsFunc(c.Request.MessageAttributeNames, func(pattern string) bool {
		prefix, wildcard := strings.CutSuffix(pattern, ".*")
		return pattern == "All" || pattern == "*" || pattern == name || wildcard && strings.HasPrefix(name, prefix)
	})
}
