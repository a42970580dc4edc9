package wire

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

const namespace = "http://queue.amazonaws.com/doc/2012-11-05/"

// rootAttributes holds, for each XML protocol, the text that follows the action's name in the root
// element's opening tag, as in <SendMessageResponse xmlns="...">.
var rootAttributes = [...]string{
	Query:    `Response xmlns="` + namespace + `"`,
	SNSQuery: `Response xmlns="http://sns.amazonaws.com/doc/2010-03-31/"`,
	STSQuery: `Response xmlns="https://sts.amazonaws.com/doc/2011-06-15/"`,
}

// Response writes the result of an action. As at AWS, SQS omits empty lists and maps, and
// SNS includes them.
type Response struct {
	protocol Protocol
	action   string
	result   bool
	b        []byte
}

// Name holds the names that a list or map has in the different protocols.
type Name struct {
	JSON    string // the name in the [JSON] protocol; [SNSQuery] also uses this name, and ignores the other fields
	Element string // the element that the [Query] protocol repeats for each item
	AsJSON  string // the name in the [QueryAsJSON] protocol, if it differs from Element
	Key     string // the element that holds the key of a map item in the [Query] protocol
}

// Begin starts the response to an action. If result is true, every protocol except [JSON] wraps the
// response's fields in an element such as <SendMessageResult>.
func (w *Response) Begin(p Protocol, action string, result bool) {
	*w = Response{protocol: p, action: action, result: result}
	if p == JSON {
		return // The buffer is allocated later, by Grow or when the first member is written.
	}
	w.openRoot(action)
	if result {
		w.open(action, "Result")
	}
}

// Grow reserves capacity for n more bytes.
func (w *Response) Grow(n int) { w.b = append(make([]byte, 0, len(w.b)+n), w.b...) }

// Expansion returns the largest number of bytes that one byte of valid text becomes in a response.
func (p Protocol) Expansion() int {
	if p == Query {
		return len("&amp;")
	}
	return len(`\"`)
}

// EscapedLen estimates the bytes that valid text takes in a response, erring on the high side.
func (p Protocol) EscapedLen(text string) int {
	special := "\"\\\n\r\t"
	if p == Query {
		special = xmlSpecial
	}
	escapes := 0
	for i := range len(special) {
		escapes += strings.Count(text, special[i:i+1])
	}
	return len(text) + escapes*(p.Expansion()-1)
}

// End returns the body.
func (w *Response) End(requestID string) []byte {
	if w.protocol == JSON {
		if len(w.b) == 0 {
			return []byte("{}")
		}
		return append(w.b, '}')
	}
	if bytes.HasSuffix(w.b, []byte("<"+w.action+"Result>")) {
		w.b = append(w.b[:len(w.b)-1], "/>"...)
	} else if w.result {
		w.close(w.action, "Result")
	}
	w.open("ResponseMetadata", "")
	w.Text("RequestId", requestID)
	w.close("ResponseMetadata", "")
	return w.closeRoot(w.action)
}

// Text writes a string, which must be valid UTF-8.
func (w *Response) Text(name, text string) {
	w.name(name, "")
	if w.protocol.isXML() {
		w.b = appendXMLText(w.b, text)
		w.close(name, "")
	} else {
		w.b = jsonscan.AppendText(w.b, text)
	}
}

// OptionalText writes a string unless it is empty.
func (w *Response) OptionalText(name, text string) {
	if text != "" {
		w.Text(name, text)
	}
}

// Number writes an integer.
func (w *Response) Number(name string, n uint64) { w.literal(name, strconv.FormatUint(n, 10)) }

// Bool writes a boolean.
func (w *Response) Bool(name string, b bool) { w.literal(name, strconv.FormatBool(b)) }

func (w *Response) literal(name, text string) {
	w.name(name, "")
	if w.b = append(w.b, text...); w.protocol.isXML() {
		w.close(name, "")
	}
}

// Texts writes a list of strings.
func (w *Response) Texts(name Name, texts []string) {
	w.list(name, len(texts), func(i int) {
		if w.protocol.isXML() {
			w.Text(name.Element, texts[i])
		} else {
			w.b = jsonscan.AppendText(w.b, texts[i])
		}
	})
}

// Objects writes a list of n objects. It calls item(i) to write the members of the i-th object.
func (w *Response) Objects(name Name, n int, item func(i int)) {
	if w.protocol == SNSQuery {
		w.wrapped(name.JSON, "member", n, item)
		return
	}
	w.list(name, n, func(i int) {
		if w.protocol.isXML() {
			w.name(name.Element, "")
		} else {
			w.b = append(w.b, '{')
		}
		item(i)
		w.close(name.Element, "")
	})
}

// Pairs writes a map of strings.
func (w *Response) Pairs(name Name, pairs []Pair) {
	w.mapping(name, len(pairs), func(i int) string { return pairs[i].Key }, func(i int, member string) { w.Text(member, pairs[i].Value) })
}

// Attributes writes a map of message attributes.
func (w *Response) Attributes(name Name, attributes []Attribute) {
	w.mapping(name, len(attributes), func(i int) string { return attributes[i].Name }, func(i int, member string) {
		a := &attributes[i]
		w.open(member, "")
		w.OptionalText("StringValue", a.StringValue)
		w.OptionalText("BinaryValue", base64.StdEncoding.EncodeToString([]byte(a.BinaryValue)))
		w.Text("DataType", a.DataType)
		w.close(member, "")
	})
}

func (w *Response) mapping(name Name, n int, key func(i int) string, value func(i int, member string)) {
	if w.protocol == SNSQuery {
		w.wrapped(name.JSON, "entry", n, func(i int) {
			w.Text("key", key(i))
			value(i, "value")
		})
	} else if w.protocol != JSON {
		w.Objects(name, n, func(i int) {
			w.Text(name.Key, key(i))
			value(i, "Value")
		})
	} else if n > 0 {
		w.open(name.JSON, "")
		for i := range n {
			value(i, key(i))
		}
		w.close(name.JSON, "")
	}
}

// wrapped writes a list or a map as SNS does, with one element around all its items.
func (w *Response) wrapped(name, element string, n int, item func(i int)) {
	w.open(name, "")
	for i := range n {
		w.open(element, "")
		item(i)
		w.close(element, "")
	}
	w.close(name, "")
}

func (w *Response) list(name Name, n int, item func(i int)) {
	if n == 0 {
		return
	}
	switch w.protocol {
	case Query:
		for i := range n {
			item(i)
		}
		return
	case QueryAsJSON:
		w.name(cmp.Or(name.AsJSON, name.Element), "")
	case JSON:
		w.name(name.JSON, "")
	}
	w.b = append(w.b, '[')
	for i := range n {
		item(i)
		w.b = append(w.b, ',')
	}
	w.b[len(w.b)-1] = ']'
}

// name starts an XML element or a JSON member.
func (w *Response) name(name, suffix string) {
	switch {
	case w.protocol.isXML():
		w.b = append(append(append(append(w.b, '<'), name...), suffix...), '>')
		return
	case len(w.b) == 0:
		w.b = append(w.b, '{')
	case w.b[len(w.b)-1] != '{':
		w.b = append(w.b, ',')
	}
	w.b = append(jsonscan.AppendText(w.b, name+suffix), ':')
}

// open starts an object.
func (w *Response) open(name, suffix string) {
	if w.name(name, suffix); !w.protocol.isXML() {
		w.b = append(w.b, '{')
	}
}

// close ends an XML element or a JSON object.
func (w *Response) close(name, suffix string) {
	if w.protocol.isXML() {
		w.b = append(append(append(append(w.b, "</"...), name...), suffix...), '>')
	} else {
		w.b = append(w.b, '}')
	}
}

func (w *Response) openRoot(name string) {
	if w.protocol.isXML() {
		w.b = append(w.b, `<?xml version="1.0"?>`...)
		w.name(name, rootAttributes[w.protocol])
	} else {
		w.open(name, "Response")
	}
}

func (w *Response) closeRoot(name string) []byte {
	if w.close(name, "Response"); w.protocol == QueryAsJSON {
		w.b = append(w.b, '}')
	}
	return w.b
}

// xmlSpecial lists the characters that must be escaped in XML text. It includes the carriage return,
// because XML parsers would turn an unescaped one into a line feed.
const xmlSpecial = "&<>\r"

// appendXMLText escapes text.
func appendXMLText(b []byte, text string) []byte {
	for {
		i := strings.IndexAny(text, xmlSpecial)
		if i < 0 {
			return append(b, text...)
		}
		b = append(b, text[:i]...)
		switch text[i] {
		case '&':
			b = append(b, "&amp;"...)
		case '<':
			b = append(b, "&lt;"...)
		case '>':
			b = append(b, "&gt;"...)
		default:
			b = append(b, "&#13;"...)
		}
		text = text[i+1:]
	}
}

// ValidText reports whether both the JSON and the XML protocols can carry a string. They can if it
// contains only characters that XML 1.0 allows.
func ValidText(text string) bool {
	for i := 0; i < len(text); {
		c := text[i]
		if c < utf8.RuneSelf {
			if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
				return false
			}
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if size == 1 || r == 0xFFFE || r == 0xFFFF {
			return false
		}
		i += size
	}
	return true
}
