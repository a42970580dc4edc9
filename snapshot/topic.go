package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// maxSubscriptionBytes is the longest encoding of a subscription without its filter and metadata.
const maxSubscriptionBytes = fsm.MaxNameBytes + 64

func writeTopic(out *blockWriter, t fsm.SavedTopic, version uint32, n *counts) {
	record := t.Record()
	size := len(record.Metadata.Text)
	for _, s := range record.Subscriptions {
		size += maxSubscriptionBytes + len(s.Filter) + len(s.Metadata)
	}
	out.room(size)
	out.buf = appendTopic(out.buf, &record)
	n.documents++
	writeClaims(out, t.Claims(), version, n)
}

func appendTopic(dst []byte, t *fsm.TopicRecord) []byte {
	dst = appendString(appendString(appendUvarints(append(dst, recordTopic), t.Number), t.Spool), t.Name)
	dst = appendBool(appendUvarints(dst, uint64(t.CreatedAtMs), uint64(t.Settings.DedupWindowSeconds)), t.Settings.RequireMatch)
	dst = appendString(appendUvarints(dst, t.NextPublish, t.Published, t.Unrouted, t.Metadata.Revision), t.Metadata.Text)
	dst = appendUvarints(dst, t.LastRevision, t.FilterRevision, uint64(len(t.Subscriptions)))
	for _, s := range t.Subscriptions {
		dst = appendBool(appendBool(appendString(dst, s.Filter), s.FilterOnPayload), s.SNSEnvelope)
		dst = appendString(appendUvarints(appendString(dst, s.Queue), s.Number, s.Revision), s.Metadata)
		dst = appendUvarints(dst, s.Copied, s.Filtered, s.Skipped)
	}
	return dst
}

func (d *decoder) topic() fsm.TopicRecord {
	t := fsm.TopicRecord{
		Number: d.uvarint(), Spool: d.string(fsm.MaxNameBytes), Name: d.string(fsm.MaxTopicNameBytes), CreatedAtMs: d.int63(),
		Settings:    fsm.TopicSettings{DedupWindowSeconds: d.uint32(), RequireMatch: d.bool()},
		NextPublish: d.uvarint(), Published: d.uvarint(), Unrouted: d.uvarint(),
		Metadata:     fsm.Metadata{Revision: d.uvarint(), Text: d.string(fsm.MaxMetadataBytes)},
		LastRevision: d.uvarint(), FilterRevision: d.uvarint(),
	}
	n := d.uvarint()
	if n > fsm.MaxSubscriptions {
		d.fail()
	}
	for ; n > 0 && d.err == nil; n-- {
		t.Subscriptions = append(t.Subscriptions, fsm.SubscriptionRecord{
			Subscription: fsm.Subscription{Filter: d.string(fsm.MaxFilterBytes), FilterOnPayload: d.bool(), SNSEnvelope: d.bool()},
			Queue:        d.string(fsm.MaxNameBytes), Number: d.uvarint(), Revision: d.uvarint(), Metadata: d.string(fsm.MaxSubscriptionMetadataBytes),
			Copied: d.uvarint(), Filtered: d.uvarint(), Skipped: d.uvarint(),
		})
	}
	return t
}

// appendPublication appends the topic and the publish id of a message that was published to a topic. If
// the message was not published, p is nil, and the function appends only an empty topic name.
func appendPublication(dst []byte, p *fsm.Publication) []byte {
	if p == nil {
		return appendString(dst, "")
	}
	return appendBool(appendUvarints(appendString(dst, p.Topic), p.ID.Queue, p.ID.Message), p.SNSEnvelope)
}

func (d *decoder) publication() *fsm.Publication {
	topic := d.string(fsm.MaxTopicNameBytes)
	if topic == "" {
		return nil
	}
	return &fsm.Publication{Topic: topic, ID: d.messageID(), SNSEnvelope: d.bool()}
}
