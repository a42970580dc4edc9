package httpapi

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/jsonscan"
)

const (
	// maxAttributesHeader is the limit of Spooler-Attributes, in requests and responses.
	maxAttributesHeader = 2 << 10
	// maxPassedAttributes is the limit of that header in an ack-and-send, which has no batch form
	// that could carry more.
	maxPassedAttributes = maxHeaderBytes / 2
	// maxMetadataHeaders limits the values of all metadata headers together. The rest of a
	// response's head then still fits into 4 KiB, which is all that nginx buffers by default.
	maxMetadataHeaders = 4<<10 - 768
)

// readEnvelope reads the group and attributes of a send.
func (c *call) readEnvelope() *problem {
	group, given, p := c.header(headerGroup)
	if p != nil {
		return p
	}
	if given && !fsm.ValidGroup(group) {
		return problemGroup("header " + headerGroup)
	}
	const what = "header " + headerAttributes
	text, given, p := c.header(headerAttributes)
	limit, advice := maxAttributesHeader, "use send-batch for larger attributes"
	if c.op.headers&takesLease != 0 {
		limit, advice = maxPassedAttributes, "the message was not acked, so move the large values into the payload"
	}
	var attributes map[string]string
	switch {
	case p != nil, !given:
	case len(text) > limit:
		p = badRequest("The %s is longer than %d bytes; %s", what, limit, advice)
	case strings.ContainsFunc(text, func(r rune) bool { return r > '~' }):
		p = badRequest(`The %s must be ASCII; write other characters as JSON escapes, such as \u00e9`, what)
	case !json.Valid([]byte(text)):
		p = problemAttributes(what)
	default:
		attributes, p = readAttributes(what, text)
	}
	if p != nil {
		return p
	}
	c.envelope, p = newEnvelope(what, group, attributes)
	return p
}

func problemGroup(what string) *problem {
	return badRequest("The %s must be 1 to %d printable ASCII characters without spaces", what, fsm.MaxGroupBytes)
}

func problemAttributes(what string) *problem {
	return badRequest("The %s must be a JSON object whose values are strings of valid Unicode", what)
}

// readAttributes reads a valid JSON value as attributes. Errors refer to it as what.
func readAttributes(what, object string) (map[string]string, *problem) {
	s := jsonscan.New(object)
	if !s.Open('{') {
		return nil, problemAttributes(what)
	}
	attributes := make(map[string]string)
	for s.More() {
		name, nameOK := jsonscan.Text(s.Value())
		value, valueOK := jsonscan.Text(s.Value())
		if !nameOK || !valueOK {
			return nil, problemAttributes(what)
		}
		if p := addAttribute(what, attributes, name, value); p != nil {
			return nil, p
		}
	}
	return attributes, nil
}

// addAttribute checks the count as it goes, so that a large body cannot fill the map.
func addAttribute(what string, attributes map[string]string, name, value string) *problem {
	if _, repeated := attributes[name]; repeated {
		return badRequest("The %s has the same attribute name more than once", what)
	}
	if len(attributes) == fsm.MaxAttributes {
		return badRequest("The %s has more than %d attributes", what, fsm.MaxAttributes)
	}
	attributes[name] = value
	return nil
}

// newEnvelope combines a valid or empty group with attributes, which errors refer to as what.
func newEnvelope(what, group string, attributes map[string]string) (fsm.Envelope, *problem) {
	e, err := fsm.NewEnvelope(group, attributes)
	if err != nil {
		return e, badRequest("The %s is invalid: %v", what, err)
	}
	return e, nil
}

// checkMessageSize applies the payload limit, which includes the group and attributes.
func checkMessageSize(payload string, e fsm.Envelope, limit int64) *problem {
	switch {
	case int64(len(payload)+e.Len()) <= limit:
		return nil
	case e.Len() > 0:
		return problemTooLarge("payload, together with its attributes and group,", limit)
	}
	return problemTooLarge("payload", limit)
}

// decodeReason decodes a percent-encoded failure reason. It repairs malformed text, because
// a settlement must not fail over the wording of an error.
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

// encodeReason also escapes plus signs, so that every URL decoder reads the same text.
func encodeReason(reason string) string {
	return strings.ReplaceAll(url.QueryEscape(reason), "+", "%20")
}

// setMetadata sets the headers that describe a received or inspected message. All values are
// printable ASCII.
func (c *call) setMetadata(e fsm.Envelope, reason string, origin *fsm.Origin) {
	if e.Len() == 0 && reason == "" && origin == nil {
		return
	}
	room := maxMetadataHeaders
	set := func(name, value string) {
		if value != "" {
			c.set(name, value)
			room -= len(value)
		}
	}
	set(headerGroup, e.Group())
	set(headerReason, encodeReason(reason))
	if origin != nil {
		set(headerMovedFrom, asciiJSON(encodeOrigin(origin)))
	}
	attributes := e.Attributes()
	if attributes == nil {
		return
	}
	if e.Len() <= maxMetadataHeaders { // a larger one is not worth encoding
		if text := asciiJSON(appendAttributesJSON(nil, attributes)); len(text) <= min(room, maxAttributesHeader) {
			c.set(headerAttributes, text)
			return
		}
	}
	c.set(headerAttributesOmitted, "true")
}

// appendAttributesJSON appends attributes as a JSON object, sorted by name.
func appendAttributesJSON(b []byte, attributes map[string]string) []byte {
	b = append(b, '{')
	for i, name := range slices.Sorted(maps.Keys(attributes)) {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonscan.AppendText(append(jsonscan.AppendText(b, name), ':'), attributes[name])
	}
	return append(b, '}')
}

func encodeOrigin(o *fsm.Origin) []byte {
	text := encodeJSON(originOf(o))
	return []byte(text[:len(text)-1])
}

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
	return asString(b)
}
