package sqs

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// A message's provenance is what consumers see of it although a native send cannot set it: its [protocolData],
// and the publish that created it. An export writes it in the stored format of protocol data, with the publish as
// one more field, and an import stores it unchanged. The state machine treats that as opaque bytes.

// maxProvenanceBytes leaves room for the longest names and types of all attributes.
const maxProvenanceBytes = 80 << 10

// Provenance returns the provenance of a message, or nil if it has none. The publication may be nil.
func Provenance(e fsm.Envelope, p *fsm.Publication) (b []byte) {
	for tag, value := range e.ProtocolFields() {
		if tag != tagPublication {
			b = appendTagged(b, tag, value)
		}
	}
	if p = PublicationOf(e, p); p != nil {
		b = appendTagged(b, tagPublication, encodePublication(*p))
	}
	return b
}

// PublicationOf returns the publish that consumers see: the stored one, or else the one that an import has kept.
// It returns nil if there is neither.
func PublicationOf(e fsm.Envelope, stored *fsm.Publication) *fsm.Publication {
	if stored != nil || e.Len() == 0 {
		return stored
	}
	for tag, value := range e.ProtocolFields() {
		if tag == tagPublication {
			return decodePublication(value)
		}
	}
	return nil
}

// AsSeen returns d, or a copy of it with the publish that an import has kept.
func AsSeen(d *fsm.Delivery) *fsm.Delivery {
	if p := PublicationOf(d.Envelope, d.Publication); p != d.Publication {
		d = new(*d)
		d.Publication = p
	}
	return d
}

// HasFields reports whether SQS consumers see more of a message than a native response shows.
func HasFields(e fsm.Envelope, p *fsm.Publication) bool {
	for tag := range e.ProtocolFields() {
		if tag != tagPublication {
			return true
		}
	}
	p = PublicationOf(e, p)
	return p != nil && p.SNSEnvelope
}

func encodePublication(p fsm.Publication) string {
	p.Ungrouped = false // An export leaves out the group of such a copy.
	var b []byte
	for _, n := range []uint64{p.ID.Queue, p.ID.Message, p.Form(), p.StableID.Queue, p.StableID.Message, uint64(p.AtMs)} {
		b = binary.AppendUvarint(b, n)
	}
	return string(b) + p.Topic
}

// decodePublication returns nil for anything that encodePublication cannot have written.
func decodePublication(value string) *fsm.Publication {
	d := decode.From([]byte(value))
	p := fsm.PublicationOf("", fsm.MessageID{Queue: d.Uvarint(), Message: d.Uvarint()}, d.Uvarint())
	p.StableID, p.AtMs = fsm.StableID{Queue: d.Uvarint(), Message: d.Uvarint()}, d.Int63()
	if p.Topic = string(d.Rest); d.Err != nil || p.Ungrouped || !fsm.ValidTopicName(p.Topic) {
		return nil
	}
	return p
}

var errProvenance = input.Errorf("The field provenance of the item is damaged or from a later version; export the message again, or remove the field")

// WithProvenance adds an exported provenance to an envelope. It rejects one that would make a response malformed.
func WithProvenance(e fsm.Envelope, provenance string) (fsm.Envelope, error) {
	if len(provenance) > maxProvenanceBytes {
		return e, errProvenance
	}
	e = e.WithProtocolData(provenance)
	var valid []byte
	for tag, value := range e.ProtocolFields() {
		if validField(tag, value) {
			valid = appendTagged(valid, tag, value)
		}
	}
	if string(valid) != provenance {
		return e, errProvenance
	}
	data := parseProtocolData(provenance)
	for name, value := range e.Attributes() {
		if a, _ := data.attributeOf(name, value); data.types[name] != "" && checkAttributeValue(&a) != nil {
			return e, input.Errorf("The attribute %s of the item does not have the type %s that its provenance states", wire.Quote(name), wire.Quote(a.DataType))
		}
	}
	return e, nil
}

func validField(tag byte, value string) bool {
	switch tag {
	case tagPublication:
		return decodePublication(value) != nil
	case tagSubject, tagARNPrefix: // These appear only in a notification, which escapes them.
		return utf8.ValidString(value)
	case tagSender, tagTraceHeader, tagDedupID, tagGroup, tagType:
		return wire.ValidText(value)
	}
	return false
}
