package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// Publication identifies the publish to a topic that created a message. The message keeps its Publication
// when it is moved.
//
// The Publication is stored beside the message and not in its [Envelope]. A node repairs a damaged
// envelope and payload by copying them from its log, so they must stay identical to those in the log
// entry. The entry does not contain the publish id, which is assigned only when the entry is applied.
type Publication struct {
	Topic       string
	ID          MessageID // the publish id: the topic's number, and the publish's sequence number in that topic
	SNSEnvelope bool      // SQS consumers get the message in the format of an SNS notification

	// These are set from log version [SubscriptionOptions] on.
	Ungrouped    bool   `json:",omitempty"` // the copy does not belong to the group in its envelope; see [Publication.GroupOf]
	Subscription uint64 `json:",omitempty"` // with SNSEnvelope, the number of the subscription, which a notification names

	// The following fields are derived from the rest of the state, and are zero in a [MessageRecord].
	AtMs     int64    // the time of the publish
	StableID StableID // ID plus a cluster-specific number, which makes it unique across clusters (see [StableID])
}

// The parts of [Publication.Form], which are part of the snapshot format and the peer protocol.
const (
	formSNS          = 1
	formUngrouped    = 2
	formSubscription = 4 // multiplies the subscription's number
)

// Form packs SNSEnvelope, Ungrouped and Subscription into one number. Without the last two, its uvarint is
// the boolean that versions before [SubscriptionOptions] have in its place.
func (p *Publication) Form() uint64 {
	form := p.Subscription * formSubscription
	if p.SNSEnvelope {
		form |= formSNS
	}
	if p.Ungrouped {
		form |= formUngrouped
	}
	return form
}

// PublicationOf returns the publication that has the given [Publication.Form].
func PublicationOf(topic string, id MessageID, form uint64) *Publication {
	return &Publication{Topic: topic, ID: id, SNSEnvelope: form&formSNS != 0, Ungrouped: form&formUngrouped != 0, Subscription: form / formSubscription}
}

// GroupOf returns the group of a message that has the envelope e and the publication p, which may be nil.
// All copies share one envelope, so it also names the group in those that are not ordered by it.
func (p *Publication) GroupOf(e Envelope) string {
	if p != nil && p.Ungrouped {
		return ""
	}
	return e.Group()
}

// copies is a table of the messages that a queue received from topics. Each row records the [Publication]
// that created one message. Its four columns are the message's number, the two parts of the publish id,
// and twice the form plus the flag below. Each row also points to the topic's name.
type copies = table.Table[[4]uint64, *string]

const copyShares = 1

// copyOf holds the fields of a [Publication] that the machine stores.
type copyOf struct {
	topic  *string
	id     MessageID
	form   uint64
	shares bool // The payload is in the topic's [pool], and not in the queue.
}

func copyIn(r *[4]uint64, topic *string) copyOf {
	return copyOf{topic, MessageID{r[1], r[2]}, r[3] >> 1, r[3]&copyShares != 0}
}

func (c copyOf) digest(number uint64) uint64 {
	return uint64(digest(42).word(number).text(*c.topic).word(c.id.Queue).word(c.id.Message).word(c.form))
}

func (q *queue) copyOf(number uint64) (copyOf, bool) {
	if q.copies.Len() == 0 {
		return copyOf{}, false
	}
	var r [4]uint64
	topic, ok := q.copies.Get(table.Key{First: number}, &r)
	return copyIn(&r, topic), ok
}

func (q *queue) addCopy(number uint64, c copyOf) {
	row := [4]uint64{number, c.id.Queue, c.id.Message, c.form << 1}
	if c.shares {
		row[3] |= copyShares
		q.shared.use(c.id, 1)
	}
	q.topicNameBytes += int64(len(*c.topic))
	q.copies.Set(&row, c.topic)
	q.content += c.digest(number)
}

// removeCopy returns what it has removed, which is zero if the message is no copy of a publish.
func (q *queue) removeCopy(number uint64) copyOf {
	c, ok := q.copyOf(number)
	if ok {
		q.copies.Remove(table.Key{First: number})
		q.content -= c.digest(number)
		q.topicNameBytes -= int64(len(*c.topic))
	}
	if c.shares {
		q.shared.use(c.id, -1)
	}
	return c
}

// dropCopies forgets all copies in constant time. Their payloads are released later.
func (q *queue) dropCopies() {
	if q.copies.Len() > 0 {
		q.shared.dropped = append(q.shared.dropped, droppedCopies{copies: q.copies})
	}
	q.copies, q.topicNameBytes = table.New[[4]uint64, *string](q.epoch), 0
}

// copyRecordBytes is the most that a snapshot needs for a new copy, without its payload and its names.
const copyRecordBytes = 80

// undeliveredBytes is the most that a snapshot needs for the [Origin] of a copy that missed its queue.
const undeliveredBytes = int64(MaxNameBytes + len(ReasonUndelivered) + 24)

func (q *queue) copyBytes() int64 {
	n := q.copies.Len()
	return int64(n)*copyRecordBytes + q.topicNameBytes + int64(min(n, q.tenants.messages))*MaxGroupBytes + int64(min(n, q.origins.Len()))*undeliveredBytes
}

// CopyBytes estimates how much of a snapshot the copies of published messages take, without their payloads.
// The size of the log does not bound this, because it has one command for all copies.
func (m *Machine) CopyBytes() int64 { return m.copyBytes }

// recordedPublication returns the fields of a message's [Publication] that a snapshot stores, or nil if
// the message has no Publication.
func (q *queue) recordedPublication(number uint64) *Publication {
	c, ok := q.copyOf(number)
	if !ok {
		return nil
	}
	return PublicationOf(*c.topic, c.id, c.form)
}

// publication returns a message's [Publication], or nil if the message was sent directly to a queue.
func (q *queue) publication(number uint64, x *message) *Publication {
	p := q.recordedPublication(number)
	if p != nil {
		p.AtMs, p.StableID = q.birth(number, x).AtMs, IDSpace{Offset: q.ids.Offset}.Of(p.ID)
	}
	return p
}
