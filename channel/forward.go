package channel

import (
	"encoding/hex"
	"fmt"
	"mime"
	"net/http"
	"net/textproto"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

// neverForwarded are the headers that hold a credential for this cluster or its proxy, or
// that describe the connection instead of the delivery.
var neverForwarded = []string{
	"Accept-Encoding", "Authorization", "Connection", "Content-Length", "Expect", "Host", "Keep-Alive",
	"Proxy-Authorization", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

// forwardHeaders parses a list of header names. The result is never nil, because nil selects the webhook
// provider's default headers, whereas an empty list turns them off.
func (p *parser) forwardHeaders(at string, raw []byte) []string {
	allowed := func(name string) bool {
		return isFieldName(name) && !slices.Contains(neverForwarded, textproto.CanonicalMIMEHeaderKey(name))
	}
	items := p.array(at, raw)
	if items == nil || len(items) > fsm.MaxAttributes {
		p.fail(at, fmt.Sprintf("must be an array of at most %d header names", fsm.MaxAttributes))
	}
	names := make([]string, len(items))
	for i, item := range items {
		at := fmt.Sprintf("%s[%d]", at, i)
		p.text(&names[i], allowed, "a valid header name other than "+strings.Join(neverForwarded, ", "))(at, item)
		if len(names[i]) > fsm.MaxAttributeNameChars {
			p.fail(at, fmt.Sprintf("must have at most %d characters", fsm.MaxAttributeNameChars))
		}
		names[i] = textproto.CanonicalMIMEHeaderKey(names[i])
	}
	return names
}

// load is the state of a delivery (an incoming event of a channel) that passes from one step of the
// workflow to the next.
type load struct {
	body        []byte
	unwrapped   []byte      // the event that the body wraps, which a message gets in its place; nil for none
	contentType string      // "" if unknown
	headers     http.Header // the forwarded headers, and the Content-Encoding of the body
	group       string      // the ordered group of the messages that the workflow enqueues; "" for none
	key         string      // the deduplication key; "" for none
	keyHeader   string      // the forwarded header that holds the key; "" for none
	quoteKey    bool        // HTTP steps send the key as a quoted string
	fromRecord  bool        // the delivery is a Kafka record, so no client waits for a response
	signature   *Signature  // that of the channel which received the delivery; may be nil
	response    *Response
	delivery    *Delivery // the delivery as it arrived, before any step replaced the body

	failOnNoResponse bool // see [KafkaIngress.FailOnNoResponse]

	effects int   // how many steps have stored a message or called a server
	final   bool  // a server returned a status that the step's final_statuses lists, which ends the workflow
	unread  error // why the body of the last successful response could not be read
}

func (ch *Channel) newLoad(d *Delivery, key string) *load {
	l := &load{body: d.passedOn(), contentType: d.Header.Get(contentType), key: key, fromRecord: d.Record != nil, response: &d.Response, delivery: d}
	l.signature = ch.config.Signature
	l.unwrapped = d.unwrapped
	l.quoteKey = key != "" && ch.config.Deduplication.QuotedKeys
	if l.fromRecord {
		l.group = groupOf(d.Record.Group)
		l.failOnNoResponse = ch.config.Kafka != nil && ch.config.Kafka.FailOnNoResponse
	}
	for _, name := range ch.config.ForwardHeaders {
		l.setHeader(name, d.Header[name])
	}
	if l.fromRecord && d.Record.Whole != nil { // The body is JSON that wraps the record's value. Content-Encoding describes only that value, so drop the header.
		l.setEncoding(nil)
	} else {
		l.setEncoding(d.Header[contentEncoding])
	}
	if key != "" {
		if name := ch.config.Deduplication.Header; l.headers[name] != nil && !ch.config.Signature.describesEvent(name) {
			l.keyHeader = name
		}
	}
	return l
}

// setHeader sets a forwarded header, or removes it if there are no values.
func (l *load) setHeader(name string, values []string) {
	switch {
	case len(values) == 0:
		delete(l.headers, name)
	case l.headers == nil:
		l.headers = http.Header{name: values}
	default:
		l.headers[name] = values
	}
}

// setEncoding records the body's Content-Encoding. It drops the value "utf-8", which some senders wrongly
// put into that header, because servers would reject it as an unknown coding.
func (l *load) setEncoding(codings []string) {
	if len(codings) == 1 && slices.Contains([]string{"", "identity", "utf-8", "utf8"}, strings.ToLower(codings[0])) {
		codings = nil
	}
	l.setHeader(contentEncoding, codings)
}

// replaceKey changes the delivery's deduplication key, and the forwarded header that holds the key. The
// returned function undoes both changes.
func (l *load) replaceKey(key string) (restore func()) {
	ownKey, ownValues := l.key, l.headers[l.keyHeader]
	l.key = key
	if l.keyHeader != "" {
		l.setHeader(l.keyHeader, []string{l.keyValue()})
	}
	return func() {
		l.key = ownKey
		l.setHeader(l.keyHeader, ownValues)
	}
}

// groupOf turns any bytes into a group name. Bytes that are not a valid name are hashed.
func groupOf(name []byte) string {
	if len(name) == 0 || fsm.ValidGroup(string(name)) {
		return string(name)
	}
	sum := fsm.FingerprintOf(string(name))
	return hex.EncodeToString(sum[:])
}

// replaceBody makes a server's response the new body. It drops or updates the forwarded headers that
// described the previous body.
func (l *load) replaceBody(body []byte, response http.Header) {
	mediaType := response.Get(contentType)
	l.body, l.contentType = body, mediaType
	l.unwrapped = nil
	for name := range l.headers {
		switch {
		case name == contentType && mediaType != "":
			l.headers[name] = []string{mediaType}
		case name == contentType, l.signature.isHeader(name):
			delete(l.headers, name)
		}
	}
	if len(body) > 0 {
		l.setEncoding(response[contentEncoding])
	} else {
		l.setEncoding(nil)
	}
}

// forwardTo adds the forwarded headers to a request. It skips values that HTTP does not allow, because a
// Kafka header can hold any bytes.
func (l *load) forwardTo(r *http.Request) {
	for name, values := range l.headers {
		for _, value := range values {
			if isFieldValue(value) {
				r.Header.Add(name, value)
			}
		}
	}
}

// message builds the queue message that an enqueue step of the channel's workflow stores. Signature
// headers are left out, because anyone who can read the queue could otherwise replay the signed request.
func (ch *Channel) message(to *EnqueueStep, l *load) (Message, error) {
	if l.unwrapped != nil {
		l = l.withEventAsBody()
	}
	m := Message{EnqueueStep: *to, Body: l.body}
	keepType, group, tenant := neededToDecode(l.contentType), l.groupFor(ch.config.groupFrom[to]), l.tenantFor(ch.config, to)
	hasAttributes, hasRouting := len(l.headers) > 0 || keepType, group != "" || tenant != ""
	if !hasAttributes && !hasRouting {
		return m, nil
	}
	attributes := make(map[string]string, len(l.headers))
	if keepType {
		attributes["content-type"] = strings.ToValidUTF8(l.contentType, "\uFFFD")
	}
	for name, values := range l.headers {
		if !l.signature.isHeader(name) {
			attributes[strings.ToLower(name)] = strings.ToValidUTF8(strings.Join(values, ", "), "\uFFFD")
		}
	}
	var err error
	if m.Envelope, err = fsm.NewEnvelope(group, attributes); err != nil {
		return m, err
	}
	if m.Envelope, err = m.Envelope.WithTenant(tenant); err != nil {
		return m, err
	}
	if len(m.Body)+m.Envelope.Len() > MaxBodyBytes {
		return m, tooLarge(MaxBodyBytes - m.Envelope.Len())
	}
	return m, nil
}

// withEventAsBody returns a copy of the load as it would be if the provider had sent JSON. The load itself keeps the signed body.
func (l *load) withEventAsBody() *load {
	plain := *l
	plain.headers = l.headers.Clone()
	plain.replaceBody(l.unwrapped, http.Header{contentType: {"application/json"}})
	return &plain
}

// neededToDecode reports whether a media type has a parameter without which the body cannot be read.
func neededToDecode(mediaType string) bool {
	if !strings.Contains(mediaType, ";") {
		return false
	}
	_, parameters, _ := mime.ParseMediaType(mediaType)
	return parameters["boundary"] != "" || !slices.Contains([]string{"", "utf-8", "utf8", "us-ascii"}, strings.ToLower(parameters["charset"]))
}
