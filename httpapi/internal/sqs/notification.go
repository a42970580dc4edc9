package sqs

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// isNotification reports whether SQS consumers get a message in the JSON format of SNS.
func isNotification(d *fsm.Delivery) bool { return d.Publication != nil && d.Publication.SNSEnvelope }

// escapeNoncharacters escapes the two characters that a JSON string may contain but XML may not.
func escapeNoncharacters(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\uFFFE", `\ufffe`), "\uFFFF", `\uffff`)
}

// notificationLen returns a generous estimate of the size of d's notification. It also estimates how many
// quotation marks and backslashes the notification contains, because they must be escaped again when it is
// embedded in a JSON response.
func notificationLen(d *fsm.Delivery) (size, escapes int) {
	for i := range len(d.Payload) {
		switch c := d.Payload[i]; {
		case c == '"', c == '\\':
			size++
			escapes += 2
		case c == '\n', c == '\r', c == '\t':
			size++
			escapes++
		case c < ' ', c == "\uFFFE"[0]:
			size += len(`u0000`)
			escapes++
		}
	}
	if !utf8.ValidString(d.Payload) {
		size = len(d.Payload) / 3 // what base64 adds
		escapes = 0
	}
	const fixedBytes, fixedQuotes = 768, 80 // in the names and in the fields whose size hardly varies
	arns := 2 * len(d.Publication.Topic)
	attributes := d.Envelope.Len()
	size += fixedBytes + arns + len(d.Payload) + len(`\u0000`)*attributes
	escapes += fixedQuotes + 2*attributes
	return size, escapes
}

// notification is the JSON in which SNS delivers a message to a queue.
type notification struct {
	Type           string
	MessageID      string `json:"MessageId"`
	SequenceNumber string `json:",omitzero"`
	TopicArn       string
	Subject        string `json:",omitzero"`
	Message        string
	Timestamp      string
	*signature
	UnsubscribeURL    string
	MessageAttributes map[string]notifiedAttribute `json:",omitempty"`
}

type notifiedAttribute struct{ Type, Value string }

type signature struct{ SignatureVersion, Signature, SigningCertURL string }

// Parsers require a signature. A real one would not help, because clients trust only Amazon's
// certificates, and some reject a certificate URL in another domain without fetching it.
var unsigned = signature{"1", "dW5zaWduZWQ=", "https://sns.us-east-1.amazonaws.com/SimpleNotificationService-unsigned.pem"}

// unsubscribeURL names no node, so that a body is the same at every receive.
const unsubscribeURL = "https://sns.invalid/?Action=Unsubscribe&SubscriptionArn="

// notificationOf returns the SNS notification that an SQS consumer gets as the body of d. The notification
// is built at receive time, so that the queue stores the payload only once and consumers of spoolraft's
// own API get the payload unchanged.
func (c *Call) notificationOf(d *fsm.Delivery, data *protocolData) string {
	p := d.Publication
	arn := data.arnPrefix + awsName(p.Topic)
	if data.arnPrefix == "" {
		arn = c.topicARN(p.Topic)
	}
	n := notification{
		Type: "Notification", MessageID: messageID(p.StableID), TopicArn: arn, Subject: data.subject, Message: d.Payload,
		Timestamp:         time.UnixMilli(p.AtMs).UTC().Format("2006-01-02T15:04:05.000Z"),
		UnsubscribeURL:    unsubscribeURL + subscriptionARN(arn, fsm.MessageID{Queue: p.ID.Queue, Message: p.Subscription}),
		MessageAttributes: map[string]notifiedAttribute{},
	}
	if isFIFO(p.Topic) {
		n.SequenceNumber = sequenceNumber(p.ID)
	} else {
		n.signature = &unsigned
	}
	addAttribute := func(name, value string) {
		n.MessageAttributes[name] = notifiedAttribute{cmp.Or(data.types[name], typeString), value}
	}
	for name, value := range d.Envelope.Attributes() {
		addAttribute(name, value) // Binary values are stored in base64.
	}
	if !utf8.ValidString(d.Payload) {
		n.Message = base64.StdEncoding.EncodeToString([]byte(d.Payload))
		addAttribute(attrEncoding, "base64")
	}
	size, _ := notificationLen(d)
	text := bytes.NewBuffer(make([]byte, 0, size))
	_ = json.MarshalWrite(text, &n, json.Deterministic(true), jsontext.AllowInvalidUTF8(true)) // Strings and a buffer cannot fail.
	return escapeNoncharacters(input.AsString(text.Bytes()))
}
