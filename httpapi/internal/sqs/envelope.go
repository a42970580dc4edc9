package sqs

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// protocolData holds the SQS and SNS fields of a message that do not fit into spoolraft's own group and
// attributes. It is stored as a sequence of fields, each a tag, a varint length and a value.
type protocolData struct {
	sender      string
	traceHeader string
	dedupID     string
	subject     string
	arnPrefix   string            // the ARN that the publisher gave, without the name of the topic
	group       string            // the MessageGroupId of a standard-queue message that was stored without a tenant
	types       map[string]string // data types by attribute name; an attribute that is not listed is a String
}

// These tags are part of the stored format. A reader skips a field whose tag it does not know.
const (
	tagSender      = 's'
	tagTraceHeader = 't'
	tagDedupID     = 'd'
	tagGroup       = 'g' // Stored messages may have it, but a send stores a tenant instead.
	tagSubject     = 'j'
	tagARNPrefix   = 'r'
	tagPublication = 'p' // Only an import stores it; see [Provenance].
	tagType        = 'a' // The value is "NAME TYPE" for one attribute. Subscription filters also read this field.
)

func appendTagged(b []byte, tag byte, value string) []byte {
	if value == "" {
		return b
	}
	return append(binary.AppendUvarint(append(b, tag), uint64(len(value))), value...)
}

// envelopeOf returns the envelope of a valid message. For a standard queue or topic, the MessageGroupId
// becomes the message's tenant.
func (c *Call) envelopeOf(e *wire.Entry, dedupID string) (fsm.Envelope, *wire.Error) {
	data := appendTagged(appendTagged(make([]byte, 0, 128), tagSender, c.Caller.Name), tagDedupID, dedupID)
	var group, tenant string
	if c.fifo() {
		group = e.MessageGroupID.Value
	} else {
		tenant = e.MessageGroupID.Value
	}
	data = appendTagged(appendTagged(data, tagTraceHeader, c.traceHeader(e)), tagSubject, e.Subject.Value)
	var native map[string]string
	if len(e.MessageAttributes) > 0 {
		native = make(map[string]string, len(e.MessageAttributes))
	}
	for i := range e.MessageAttributes {
		a := &e.MessageAttributes[i]
		native[a.Name] = cmp.Or(a.StringValue, base64.StdEncoding.EncodeToString([]byte(a.BinaryValue)))
		// An attribute without a stored type is a String, so that type is normally omitted. However, subscription
		// filters treat a "5" without a stored type as both a string and a number. For a topic, therefore store
		// the type of a String that looks like a number or a boolean.
		if a.DataType != typeString || c.Topic != "" && filter.Ambiguous(a.StringValue) {
			data = appendTagged(data, tagType, a.Name+" "+a.DataType)
		}
	}
	envelope, err := fsm.NewEnvelope(group, native)
	if err == nil {
		envelope, err = envelope.WithTenant(tenant)
	}
	switch {
	case err != nil:
		return envelope, invalid("The message is invalid: %v", err)
	case len(data) > 0:
		envelope = envelope.WithProtocolData(string(data))
	}
	return envelope, nil
}

func parseProtocolData(text string) (d protocolData) {
	for len(text) > 1 {
		tag := text[0]
		length, n := binary.Uvarint([]byte(text[1:min(len(text), 1+binary.MaxVarintLen32)]))
		if n <= 0 || length > uint64(len(text)-1-n) {
			break
		}
		value := text[1+n:][:length]
		text = text[1+n+len(value):]
		switch tag {
		case tagSender:
			d.sender = value
		case tagTraceHeader:
			d.traceHeader = value
		case tagDedupID:
			d.dedupID = value
		case tagSubject:
			d.subject = value
		case tagARNPrefix:
			d.arnPrefix = value
		case tagGroup:
			d.group = value
		case tagType:
			if d.types == nil {
				d.types = make(map[string]string)
			}
			name, dataType, _ := strings.Cut(value, " ")
			d.types[name] = dataType
		}
	}
	return d
}

// attributeOf converts an attribute of a stored message to its SQS form. It reports false if SQS does not
// allow the name or the value.
func (d *protocolData) attributeOf(name, value string) (wire.Attribute, bool) {
	a := wire.Attribute{Name: name, DataType: cmp.Or(d.types[name], typeString), StringValue: value}
	if baseType(a.DataType) == typeBinary {
		raw, _ := base64.StdEncoding.DecodeString(value) // The value is valid base64, because envelopeOf encoded it.
		a.StringValue, a.BinaryValue = "", string(raw)
	}
	return a, validAttributeName(name) && value != "" && wire.ValidText(value)
}
