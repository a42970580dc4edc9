package httpapi

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

const (
	// maxAttributesHeader is the limit of Spooler-Attributes, in requests and responses.
	maxAttributesHeader = 2 << 10
	// maxPassedAttributes limits the size of the Spooler-Attributes header in an ack-and-send request. It is
	// higher than the usual limit, maxAttributesHeader, so that a consumer can pass on the large attributes of
	// a message that it has received. The original sender can put such attributes in the body of a send-batch
	// request, but an ack-and-send can carry them only in the header.
	maxPassedAttributes = maxHeaderBytes / 2
	// maxResponseHead is how much of a response's status line and headers nginx buffers by default.
	maxResponseHead = 4 << 10
	// maxMetadataHeaders limits the total size of the values of all metadata headers. It leaves enough space
	// for the status line and the other headers to fit into maxResponseHead.
	maxMetadataHeaders = maxResponseHead - 768
	// lateHeadBytes is the most that writing a payload adds to the head of its response.
	lateHeadBytes = len("HTTP/1.1 200 OK\r\nDate: Fri, 02 Jan 2026 03:04:05 GMT\r\nConnection: keep-alive\r\n" +
		"Content-Type: " + typePayload + "\r\nContent-Length: 1000000000\r\n\r\n")
)

// readEnvelope reads the attributes of a send, its group and its tenant.
func (c *request) readEnvelope() *problem {
	group, given, p := c.header(headerGroup)
	if p != nil {
		return p
	}
	if given {
		if err := input.CheckGroup("header "+headerGroup, group); err != nil {
			return problemOfInput(err)
		}
	}
	const what = "header " + headerAttributes
	text, given, p := c.header(headerAttributes)
	limit, advice := maxAttributesHeader, "use send-batch for larger attributes"
	if c.op.headers&takesLease != 0 {
		limit, advice = maxPassedAttributes, "the message was not acked, so move the large values into the payload"
	}
	var attributes map[string]string
	var err error
	switch {
	case p != nil:
		return p
	case !given:
	case len(text) > limit:
		err = input.Errorf("The %s is longer than %d bytes; %s", what, limit, advice)
	case strings.ContainsFunc(text, func(r rune) bool { return r > '~' }):
		err = input.Errorf(`The %s must be ASCII; write other characters as JSON escapes, such as \u00e9`, what)
	case !json.Valid([]byte(text)):
		err = input.AttributesError(what)
	default:
		attributes, err = input.Attributes(what, text)
	}
	if err == nil {
		err = c.send.SetEnvelope(what, group, attributes)
	}
	if err != nil {
		return problemOfInput(err)
	}
	tenant, given, p := c.header(headerTenant)
	if p != nil || !given {
		return p
	}
	return problemOfInput(c.send.SetTenant("header "+headerTenant, tenant))
}

// decodeReason decodes a percent-encoded failure reason. It repairs malformed text instead of rejecting
// it, because the server must not reject a nack or fail request just for a badly encoded reason.
func decodeReason(text string) string {
	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, "%")
		b.WriteString(before)
		if !found {
			return fsm.CleanReason(b.String())
		}
		if decoded, _ := hex.DecodeString(after[:min(2, len(after))]); len(decoded) == 1 {
			b.Write(decoded)
			text = after[2:]
		} else {
			b.WriteByte('%')
			text = after
		}
	}
}

// encodeReason percent-encodes a failure reason. The result never contains a literal plus sign, because
// URL decoders disagree on whether a plus sign means a space.
func encodeReason(reason string) string {
	return strings.ReplaceAll(url.QueryEscape(reason), "+", "%20")
}

// setMetadata sets the headers that describe a received or inspected message. All values are
// printable ASCII.
func (c *request) setMetadata(e fsm.Envelope, reason string, origin *fsm.Origin, publication *fsm.Publication, priority uint8) {
	if e.Len() == 0 && priority == 0 && reason == "" && origin == nil && publication == nil {
		return
	}
	publication = sqs.PublicationOf(e, publication)
	room := maxMetadataHeaders
	set := func(name, value string) {
		if value != "" {
			c.set(name, value)
			room -= len(value)
		}
	}
	set(headerGroup, publication.GroupOf(e))
	set(headerTenant, e.Tenant())
	set(headerReason, encodeReason(reason))
	if origin != nil {
		set(headerMovedFrom, asciiJSON(format.OriginJSON(origin)))
	}
	if publication != nil {
		set(headerTopic, publication.Topic)
		set(headerPublishID, format.ID(publication.ID))
		// maxMetadataHeaders counts only values, and leaves a fixed margin for the names of the headers. That
		// margin does not include these two names, so count them here.
		room -= len(headerTopic+": \r\n") + len(headerPublishID+": \r\n")
	}
	if priority > 0 {
		set(headerPriority, strconv.Itoa(int(priority)))
		room -= headerBytes(headerPriority, "")
	}
	attributes := e.Attributes()
	if attributes == nil {
		return
	}
	if e.Len() <= maxMetadataHeaders { // Do not encode the attributes if the envelope (attributes, group and tenant) already exceeds the limit.
		if text := asciiJSON(format.AppendAttributes(nil, attributes)); len(text) <= min(room, maxAttributesHeader) {
			c.set(headerAttributes, text)
			return
		}
	}
	c.set(headerAttributesOmitted, "true")
}

// setIdentity sets the ids that survive a move, as far as they fit into maxResponseHead. Call it after the
// other headers are set, so that the ids never take the place of attributes.
func (c *request) setIdentity(ids format.Identity) {
	room := c.headRoom() - headerBytes(headerStableID, ids.StableID)
	if ids.StableID != "" && room >= 0 {
		c.set(headerStableID, ids.StableID)
	}
	room -= headerBytes(headerFirstID, ids.FirstID) + headerBytes(headerFirstCreatedAt, ids.FirstCreatedAt)
	if ids.FirstID != "" && room >= 0 {
		c.set(headerFirstID, ids.FirstID)
		c.set(headerFirstCreatedAt, ids.FirstCreatedAt)
	}
}

// headRoom returns how many more bytes of headers fit into maxResponseHead.
func (c *request) headRoom() int {
	room := maxResponseHead - lateHeadBytes
	for name, values := range c.w.Header() {
		for _, value := range values {
			room -= headerBytes(name, value)
		}
	}
	return room
}

func headerBytes(name, value string) int { return len(name) + len(": \r\n") + len(value) }

// asciiJSON escapes the characters of compact JSON that are not printable ASCII.
func asciiJSON(text []byte) string {
	b := make([]byte, 0, len(text))
	for _, unit := range utf16.Encode([]rune(string(text))) {
		if unit > '~' {
			b = fmt.Appendf(b, `\u%04x`, unit)
		} else {
			b = append(b, byte(unit))
		}
	}
	return input.AsString(b)
}
