package sqs

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// protocolData is what SQS keeps with a message beyond its native group and attributes. It is
// stored as a sequence of fields, each a tag, a varint length and a value.
type protocolData struct {
	sender      string
	traceHeader string
	dedupID     string
	group       string            // in a standard queue, where it must not order messages
	types       map[string]string // by attribute name, unless the type is String
}

// The tags are part of the stored format. Readers skip those that they do not know.
const (
	tagSender      = 's'
	tagTraceHeader = 't'
	tagDedupID     = 'd'
	tagGroup       = 'g'
	tagType        = 'a' // an attribute's name, a space and its data type
)

func appendTagged(b []byte, tag byte, value string) []byte {
	if value == "" {
		return b
	}
	return append(binary.AppendUvarint(append(b, tag), uint64(len(value))), value...)
}

// envelopeOf returns the envelope of a valid message. d has what the entry alone does not determine.
func envelopeOf(e *wire.Entry, fifo bool, d protocolData) (fsm.Envelope, error) {
	data := appendTagged(appendTagged(make([]byte, 0, 128), tagSender, d.sender), tagDedupID, d.dedupID)
	group := e.MessageGroupID.Value
	if !fifo {
		data, group = appendTagged(data, tagGroup, group), ""
	}
	data = appendTagged(data, tagTraceHeader, d.traceHeader)
	var native map[string]string
	if len(e.MessageAttributes) > 0 {
		native = make(map[string]string, len(e.MessageAttributes))
	}
	for i := range e.MessageAttributes {
		a := &e.MessageAttributes[i]
		native[a.Name] = cmp.Or(a.StringValue, base64.StdEncoding.EncodeToString([]byte(a.BinaryValue)))
		if a.DataType != typeString {
			data = appendTagged(data, tagType, a.Name+" "+a.DataType)
		}
	}
	envelope, err := fsm.NewEnvelope(group, native)
	if len(data) > 0 {
		envelope = envelope.WithProtocolData(string(data))
	}
	return envelope, err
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

// attributeOf converts a native attribute. It reports false if SQS cannot carry it.
func (d *protocolData) attributeOf(name, value string) (wire.Attribute, bool) {
	a := wire.Attribute{Name: name, DataType: cmp.Or(d.types[name], typeString), StringValue: value}
	if baseType(a.DataType) == typeBinary {
		raw, _ := base64.StdEncoding.DecodeString(value) // envelopeOf encoded it
		a.StringValue, a.BinaryValue = "", string(raw)
	}
	return a, validAttributeName(name) && value != "" && wire.ValidText(value)
}
