package sqs

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
)

// notification is the body that SQS consumers get for a subscription without RawMessageDelivery.
// It has no signature fields, because clients accept only a certificate from Amazon.
type notification struct {
	Type              string
	MessageID         string `json:"MessageId"`
	SequenceNumber    string `json:",omitempty"`
	TopicArn          string
	Subject           string `json:",omitempty"`
	Message           string
	Timestamp         string
	MessageAttributes map[string]notificationAttribute `json:",omitempty"`
}

type notificationAttribute struct{ Type, Value string }

// escapeNoncharacters escapes the two characters that a JSON string may contain but XML may not.
var escapeNoncharacters = strings.NewReplacer("\uFFFE", `\ufffe`, "\uFFFF", `\uffff`)

// notificationOf builds the body from the stored message, so the queue holds the payload only once
// and native consumers get it unchanged.
func (c *Call) notificationOf(d *fsm.Delivery, data *protocolData) string {
	p := d.Publication
	n := notification{
		Type: "Notification", MessageID: MessageID(p.StableID), TopicArn: c.topicARN(p.Topic), Subject: data.subject, Message: d.Payload,
		Timestamp:         time.UnixMilli(p.AtMs).UTC().Format("2006-01-02T15:04:05.000Z"),
		MessageAttributes: make(map[string]notificationAttribute),
	}
	if isFIFO(p.Topic) {
		n.SequenceNumber = sequenceNumber(p.ID)
	}
	for name, value := range d.Envelope.Attributes() { // Binary values are stored in base64.
		n.MessageAttributes[name] = notificationAttribute{cmp.Or(data.types[name], typeString), value}
	}
	if !utf8.ValidString(d.Payload) {
		n.Message = base64.StdEncoding.EncodeToString([]byte(d.Payload))
		n.MessageAttributes[attrEncoding] = notificationAttribute{typeString, "base64"}
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(&n) // Strings always encode.
	return escapeNoncharacters.Replace(strings.TrimSuffix(text.String(), "\n"))
}
