package sqs

import (
	"cmp"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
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
			size, escapes = size+1, escapes+2
		case c == '\n', c == '\r', c == '\t':
			size, escapes = size+1, escapes+1
		case c < ' ', c == "\uFFFE"[0]:
			size, escapes = size+len(`u0000`), escapes+1
		}
	}
	if !utf8.ValidString(d.Payload) {
		size, escapes = len(d.Payload)/3, 0
	}
	return 768 + 2*len(d.Publication.Topic) + len(d.Payload) + size + len(`\u0000`)*d.Envelope.Len(), 80 + escapes + 2*d.Envelope.Len()
}

// Parsers require these fields. A real signature would not help, because clients trust only Amazon's
// certificates, and some reject a certificate URL in another domain without fetching it. The UnsubscribeURL
// names no node, so that a body is the same at every receive.
const (
	signatureFields = `,"SignatureVersion":"1","Signature":"dW5zaWduZWQ=","SigningCertURL":"https://sns.us-east-1.amazonaws.com/SimpleNotificationService-unsigned.pem"`
	unsubscribeURL  = "https://sns.invalid/?Action=Unsubscribe&SubscriptionArn="
)

// notificationOf returns the SNS notification that an SQS consumer gets as the body of d. The notification
// is built at receive time, so that the queue stores the payload only once and consumers of spoolraft's
// own API get the payload unchanged.
func (c *Call) notificationOf(d *fsm.Delivery, data *protocolData) string {
	p, message, attributes := d.Publication, d.Payload, make(map[string]string)
	maps.Copy(attributes, d.Envelope.Attributes()) // Binary values are stored in base64.
	if !utf8.ValidString(message) {
		message, attributes[attrEncoding] = base64.StdEncoding.EncodeToString([]byte(message)), "base64"
	}
	size, _ := notificationLen(d)
	b := make([]byte, 0, size)
	add := func(before, text string) { b = jsonscan.AppendText(append(b, before...), text) }
	add(`{"Type":"Notification","MessageId":`, MessageID(p.StableID))
	if isFIFO(p.Topic) {
		add(`,"SequenceNumber":`, sequenceNumber(p.ID))
	}
	arn := data.arnPrefix + awsName(p.Topic)
	if data.arnPrefix == "" {
		arn = c.topicARN(p.Topic)
	}
	add(`,"TopicArn":`, arn)
	if data.subject != "" {
		add(`,"Subject":`, data.subject)
	}
	add(`,"Message":`, message)
	add(`,"Timestamp":`, time.UnixMilli(p.AtMs).UTC().Format("2006-01-02T15:04:05.000Z"))
	if !isFIFO(p.Topic) {
		b = append(b, signatureFields...)
	}
	add(`,"UnsubscribeURL":`, unsubscribeURL+subscriptionARN(arn, fsm.MessageID{Queue: p.ID.Queue, Message: p.Subscription}))
	before, end := `,"MessageAttributes":{`, "}"
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		add(before, name)
		add(`:{"Type":`, cmp.Or(data.types[name], typeString))
		add(`,"Value":`, attributes[name])
		before, end = "},", "}}}"
	}
	return escapeNoncharacters(input.AsString(append(b, end...)))
}
