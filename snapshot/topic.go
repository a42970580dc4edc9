package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// maxSubscriptionBytes is the longest encoding of a subscription without its filter and metadata.
const maxSubscriptionBytes = 2*fsm.MaxNameBytes + 80

func writeTopic(out *blockWriter, t fsm.SavedTopic, version uint32, n *counts) {
	record := t.Record()
	size := len(record.Metadata.Text)
	for _, s := range record.Subscriptions {
		size += maxSubscriptionBytes + len(s.Filter) + len(s.Metadata)
	}
	out.room(size)
	out.buf = appendTopic(out.buf, &record, version)
	n.documents++
	writeClaims(out, t.Claims(), version, n)
}

func appendTopic(dst []byte, t *fsm.TopicRecord, version uint32) []byte {
	dst = appendString(appendString(appendUvarints(append(dst, recordTopic), t.Number), t.Spool), t.Name)
	dst = appendBool(appendUvarints(dst, uint64(t.CreatedAtMs), uint64(t.Settings.DedupWindowSeconds)), t.Settings.RequireMatch)
	dst = appendString(appendUvarints(dst, t.NextPublish, t.Published, t.Unrouted, t.Metadata.Revision), t.Metadata.Text)
	dst = appendUvarints(dst, t.LastRevision, t.FilterRevision, uint64(len(t.Subscriptions)))
	for _, s := range t.Subscriptions {
		dst = appendBool(appendBool(appendString(dst, s.Filter), s.FilterOnPayload), s.SNSEnvelope)
		dst = appendString(appendUvarints(appendString(dst, s.Queue), s.Number, s.Revision), s.Metadata)
		dst = appendUvarints(dst, s.Copied, s.Filtered, s.Skipped)
		if version >= 6 {
			dst = appendUvarints(appendBool(appendString(dst, s.DeadLetterQueue), s.Unordered), s.DeadLettered)
		}
	}
	if version >= 6 {
		dst = appendUvarints(dst, t.Evicted)
	}
	if version >= 8 {
		dst = appendUvarints(dst, t.CompleteFrom)
	}
	return dst
}

func (d *decoder) topic() fsm.TopicRecord {
	t := fsm.TopicRecord{
		Number: d.Uvarint(), Spool: d.String(fsm.MaxNameBytes), Name: d.String(fsm.MaxTopicNameBytes), CreatedAtMs: d.Int63(),
		Settings:    fsm.TopicSettings{DedupWindowSeconds: d.Uint32(), RequireMatch: d.Bool()},
		NextPublish: d.Uvarint(), Published: d.Uvarint(), Unrouted: d.Uvarint(),
		Metadata:     fsm.Metadata{Revision: d.Uvarint(), Text: d.String(fsm.MaxMetadataBytes)},
		LastRevision: d.Uvarint(), FilterRevision: d.Uvarint(),
	}
	n := d.Uvarint()
	if n > fsm.MaxSubscriptions {
		d.Fail()
	}
	for ; n > 0 && d.Err == nil; n-- {
		s := fsm.SubscriptionRecord{
			Subscription: fsm.Subscription{Filter: d.String(fsm.MaxFilterBytes), FilterOnPayload: d.Bool(), SNSEnvelope: d.Bool()},
			Queue:        d.String(fsm.MaxNameBytes), Number: d.Uvarint(), Revision: d.Uvarint(), Metadata: d.String(fsm.MaxSubscriptionMetadataBytes),
			Copied: d.Uvarint(), Filtered: d.Uvarint(), Skipped: d.Uvarint(),
		}
		if d.version >= 6 {
			s.DeadLetterQueue, s.Unordered, s.DeadLettered = d.String(fsm.MaxNameBytes), d.Bool(), d.Uvarint()
		}
		t.Subscriptions = append(t.Subscriptions, s)
	}
	if d.version >= 6 {
		t.Evicted = d.Uvarint()
	}
	if d.version >= 8 {
		t.CompleteFrom = d.Uvarint()
	}
	return t
}

// appendPublication appends the topic and the publish id of a message that was published to a topic. If
// the message was not published, p is nil, and the function appends only an empty topic name.
func appendPublication(dst []byte, p *fsm.Publication) []byte {
	if p == nil {
		return appendString(dst, "")
	}
	return appendUvarints(appendString(dst, p.Topic), p.ID.Queue, p.ID.Message, p.Form())
}

func (d *decoder) publication() *fsm.Publication {
	topic := d.String(fsm.MaxTopicNameBytes)
	if topic == "" {
		return nil
	}
	return fsm.PublicationOf(topic, d.messageID(), d.Uvarint())
}
