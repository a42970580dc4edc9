package sqs

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// maxSubjectLength is the length of the longest subject that Amazon SNS accepts, although its
// documentation says "less than 100".
const maxSubjectLength = 100

func publishMessage(c *Call) *wire.Error {
	items := []item{{Entry: &c.Request.Entry}}
	items[0].ID = "" // Only batch entries have an id.
	if _, err := c.inCurrentScope(items, c.publish); err != nil {
		return err
	}
	if items[0].err == nil {
		c.MessageID = items[0].id
		c.Response.Grow(256)
		c.writePublished(&items[0])
	}
	return items[0].err
}

func publishBatch(c *Call) *wire.Error {
	items, err := c.batchItems()
	if err != nil {
		return err
	}
	keyed, err := c.inCurrentScope(items, c.publish)
	if err == nil {
		err = batchError(items, keyed)
	}
	if err == nil {
		c.writeBatch(items, c.writePublished)
	}
	return err
}

func (c *Call) writePublished(it *item) {
	c.Response.Text("MessageId", messageID(it.stableID))
	if c.fifo() {
		c.Response.Text("SequenceNumber", sequenceNumber(it.id))
	}
}

// publish publishes the items, if all are valid, and records their outcomes. It reports whether the items have
// deduplication keys. Like [Call.plan], it first checks the items against this node's local state, which
// may be stale. Before it rejects anything, it checks again after a linearizable read.
func (c *Call) publish(items []item) (keyed bool, err *wire.Error) {
	commands := make([]fsm.Command, len(items))
	t := c.localTopic()
	if !t.exists() || c.planPublishes(t, items, commands) != nil {
		if t, err = c.readTopic(c.Topic); err != nil {
			return false, err
		}
		if err := c.planPublishes(t, items, commands); err != nil {
			return false, err
		}
	}
	c.upgradeSubscriptions(t)
	keyed = c.store(items, commands)
	for i := range items {
		items[i].stableID = stableID(t.IDs, t.Number, items[i].id)
	}
	return keyed, nil
}

// planPublishes checks the items and fills in their commands. Unlike in SQS, one invalid entry fails a
// whole batch.
func (c *Call) planPublishes(t topic, items []item, commands []fsm.Command) *wire.Error {
	route, err := c.routeOf(t)
	if err != nil {
		return err
	}
	total := 0
	for i := range items {
		total += messageSize(items[i].Entry)
	}
	if limit := t.maxMessageBytes(); c.Request.Entries != nil && total > limit {
		return wire.BatchRequestTooLong.Errorf("The messages have %d bytes together, but the topic's %s is %d. Nothing was changed. Split the batch.", total, attrMaxSize, limit)
	}
	for i := range items {
		commands[i] = fsm.Command{Op: fsm.OpSend, Spool: c.Spool, Topic: c.Topic, Route: route, Trace: c.Trace}
		if err := c.planPublish(t, items[i].Entry, &commands[i]); err != nil {
			if id := items[i].ID; id != "" {
				return err.Kind.Errorf("%s The invalid entry is %s.", err.Message, wire.Quote(id))
			}
			return err
		}
	}
	return nil
}

// routeOf returns the [fsm.Route] for a publish to t, which lists the DelaySeconds of each subscribed
// queue. It returns nil if no subscribed queue has a delay.
func (c *Call) routeOf(t topic) (*fsm.Route, *wire.Error) {
	var delays []fsm.QueueDelay
	for i := range t.Subscriptions {
		s := &t.Subscriptions[i]
		if s.State != fsm.SubscriptionActive {
			continue
		}
		err := c.planFor(s.Queue, func(q queue) bool {
			if seconds := q.meta.number(attrDelay); seconds > 0 {
				delays = append(delays, fsm.QueueDelay{Queue: s.Queue, Seconds: uint32(seconds)})
			}
			return true
		})
		if err != nil && err != errNoQueue {
			return nil, err
		}
	}
	if delays == nil {
		return nil, nil
	}
	return &fsm.Route{Delays: delays}, nil
}

var (
	errNoTopicGroup   = invalid("Each message for a FIFO topic needs a MessageGroupId")
	errNoTopicDedupID = invalid("Each message needs a MessageDeduplicationId, because the topic does not have ContentBasedDeduplication enabled")
)

// planPublish checks a message and completes its command.
func (c *Call) planPublish(t topic, e *wire.Entry, command *fsm.Command) (err *wire.Error) {
	if err := cmp.Or(
		checkPublished(e, min(t.maxMessageBytes(), c.adapter.MaxMessageBytes)),
		checkID("MessageGroupId", e.MessageGroupID),
		checkID("MessageDeduplicationId", e.MessageDeduplicationID),
	); err != nil {
		return err
	}
	if command.Payload, err = payloadOf(e); err != nil {
		return err
	}
	dedupID := e.MessageDeduplicationID.Value
	switch fifo := c.fifo(); {
	case !fifo && dedupID != "":
		return invalid("The parameter MessageDeduplicationId is valid for FIFO topics only")
	case !fifo:
	case !e.MessageGroupID.Set:
		return errNoTopicGroup
	case dedupID == "" && t.meta.Attributes[attrContentDedup] != "true":
		return errNoTopicDedupID
	default:
		if dedupID == "" {
			dedupID = contentDedupID(e)
		}
		setKeys(command, scopeOfTopic(t), e.MessageGroupID.Value, dedupID)
	}
	command.Envelope, err = c.envelopeOf(e, dedupID)
	if c.givenARN != "" && slices.ContainsFunc(t.Subscriptions, func(s fsm.SubscriptionInfo) bool { return s.SNSEnvelope }) {
		prefix := strings.TrimSuffix(c.givenARN, awsName(c.Topic))
		command.Envelope = command.Envelope.WithProtocolData(string(appendTagged([]byte(command.Envelope.ProtocolData()), tagARNPrefix, prefix)))
	}
	return err
}

// checkPublished checks the text, the subject and the attributes of a message, and sorts the
// attributes.
func checkPublished(e *wire.Entry, maxBytes int) *wire.Error {
	sortAttributes(e.MessageAttributes)
	switch size, subject := messageSize(e), e.Subject.Value; {
	case e.MessageBody == "":
		return invalid("The Message must not be empty")
	case size > maxBytes:
		return invalid("The Message is too long: it has %d bytes with its attributes, but the limit is %d", size, maxBytes)
	case !utf8.ValidString(e.MessageBody):
		return invalid("The Message must be UTF-8 text; encode other data in base64")
	case e.Subject.Set && (subject == "" || utf8.RuneCountInString(subject) > maxSubjectLength || !wire.ValidText(subject) || strings.ContainsFunc(subject, unicode.IsControl)):
		return invalid("The Subject must be 1 to %d characters, without line breaks or control characters", maxSubjectLength)
	}
	err := checkAttributes(e.MessageAttributes, fsm.MaxAttributes, validPublishedName)
	for i := 0; err == nil && i < len(e.MessageAttributes); i++ {
		if a := &e.MessageAttributes[i]; a.DataType == typeString+".Array" && !isScalarArray(a.StringValue) {
			err = invalid("The message attribute %s must be a JSON array of strings, numbers, true, false or null", wire.Quote(a.Name))
		}
	}
	if err != nil {
		return &wire.Error{Kind: wire.ParameterValueInvalid, Message: err.Message}
	}
	return nil
}

// validPublishedName also accepts the reserved attributes with which a publisher instructs the SMS and mobile
// subscribers of a topic at AWS. They have no effect here.
func validPublishedName(name string) bool {
	for _, prefix := range [...]string{"AWS.SNS.SMS.", "AWS.MM.SMS.", "AWS.SNS.MOBILE."} {
		if rest, reserved := strings.CutPrefix(name, prefix); reserved {
			return len(name) <= maxAttributeNameLength && validAttributeName(rest)
		}
	}
	return validAttributeName(name)
}

func isScalarArray(text string) bool {
	if !jsonscan.Valid(text) || jsonscan.Kind(text) != '[' {
		return false
	}
	for element := range jsonscan.Elements(text) {
		if kind := jsonscan.Kind(element); kind == '[' || kind == '{' {
			return false
		}
	}
	return true
}

var errStructure = invalid(`With the MessageStructure json, the Message must be a JSON object that has a string under "default"`)

// payloadOf returns the text that subscribed queues receive. If MessageStructure is "json", the message is
// a JSON object with one text for each protocol. In that case payloadOf uses only the members "sqs" and
// "default", and ignores a member whose value is not a string.
func payloadOf(e *wire.Entry) (string, *wire.Error) {
	switch {
	case e.MessageStructure == "":
		return e.MessageBody, nil
	case e.MessageStructure != "json":
		return "", invalid("The MessageStructure must be json, or be omitted")
	}
	if !jsonscan.Valid(e.MessageBody) {
		return "", errStructure
	}
	members := make(map[string]string)
	for quoted, value := range jsonscan.Members(e.MessageBody) {
		if name, _ := jsonscan.Text(quoted); name == "default" || name == "sqs" {
			members[name] = value
		}
	}
	payload, ok := "", false
	if isJSONString(members["default"]) {
		payload, ok = jsonscan.Text(members["default"])
	}
	if ok && isJSONString(members["sqs"]) {
		payload, ok = jsonscan.Text(members["sqs"])
	}
	if !ok {
		return "", errStructure
	}
	return payload, nil
}

func isJSONString(value string) bool { return strings.HasPrefix(value, `"`) }
