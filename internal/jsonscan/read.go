package jsonscan

import (
	"bytes"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"io"
	"iter"
	"strings"
	"sync"
	"unicode/utf8"
	"unsafe"
)

// Reader is a decoder whose values are parts of its text. It accepts repeated names and invalid Unicode, so that
// its caller can reject one field or one item of a batch instead of the whole text.
type Reader struct {
	jsontext.Decoder
	text   string
	failed bool         // whether it has met a syntax error, after which it reads nothing
	buffer bytes.Buffer // The decoder reads a buffer in place, and does not write to it.
}

var readers = sync.Pool{New: func() any { return new(Reader) }}

// Open returns a reader at the start of a text.
func Open(text string) *Reader {
	r := readers.Get().(*Reader)
	r.start(text)
	return r
}

// Close ends the use of a reader. The values that it returned stay valid.
func (r *Reader) Close() {
	r.start("")
	readers.Put(r)
}

func (r *Reader) start(text string) {
	r.text = text
	r.failed = false
	r.buffer = *bytes.NewBuffer(bytesOf(text))
	r.Reset(&r.buffer, lenient)
}

var lenient = jsonv2.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// Take consumes the next token if it is the given bracket, and reports whether it was.
func (r *Reader) Take(bracket jsontext.Kind) bool {
	if r.failed || r.PeekKind() != bracket {
		return false
	}
	_, err := r.ReadToken()
	r.failed = err != nil
	return !r.failed
}

// More reports whether the current object or array continues.
func (r *Reader) More() bool {
	kind := r.PeekKind()
	return !r.failed && kind != '}' && kind != ']'
}

// Next returns the JSON of the next name or value, or "" if there is none.
func (r *Reader) Next() string {
	if r.failed {
		return ""
	}
	value, err := r.ReadValue()
	r.failed = err != nil
	end := int(r.InputOffset())
	return r.text[end-len(value) : end]
}

// Since returns the value that the reader has consumed since it was at an offset.
func (r *Reader) Since(offset int64) string {
	return strings.TrimLeft(r.text[offset:r.InputOffset()], ",: \t\r\n")
}

// Ended reports whether the reader has consumed a whole text that is valid JSON.
func (r *Reader) Ended() bool {
	_, err := r.ReadToken()
	return !r.failed && err == io.EOF
}

// Members yields the JSON of each name and value of the next value, and nothing unless that is an object. It consumes
// the whole value, even if the loop ends early.
func (r *Reader) Members(yield func(name, value string) bool) {
	if !r.Take('{') {
		r.Next()
		return
	}
	for wanted := true; r.More(); {
		name := r.Next()
		if value := r.Next(); wanted && !r.failed {
			wanted = yield(name, value)
		}
	}
	r.failed = !r.Take('}')
}

// Valid reports whether a text is one JSON value.
func Valid(text string) bool { return jsontext.Value(bytesOf(text)).IsValid(lenient) }

// Kind returns the kind of the value in a valid text.
func Kind(text string) jsontext.Kind { return jsontext.Value(bytesOf(text)).Kind() }

// bytesOf lends a text to a function that does not change it.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

// Members yields the JSON of each name and value of a valid object, and nothing for another value.
func Members(object string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		r := Open(object)
		defer r.Close()
		if Kind(object) == '{' {
			r.Members(yield)
		}
	}
}

// Elements yields the JSON of each element of a valid array, and nothing for another value.
func Elements(array string) iter.Seq[string] {
	return func(yield func(element string) bool) {
		r := Open(array)
		defer r.Close()
		if !r.Take('[') {
			return
		}
		for r.More() {
			if !yield(r.Next()) {
				return
			}
		}
	}
}

// Text decodes a JSON string. It reports false if the value is not a string. It also reports false for
// invalid UTF-8 or half of a surrogate pair, because such text could not be returned to a client
// unchanged.
func Text(value string) (text string, ok bool) {
	if !strings.HasPrefix(value, `"`) {
		return "", false
	}
	if !strings.Contains(value, `\`) { // Most strings need no copy.
		return value[1 : len(value)-1], utf8.ValidString(value)
	}
	decoded, err := jsontext.AppendUnquote(nil, bytesOf(value))
	if err != nil {
		return "", false
	}
	return unsafe.String(unsafe.SliceData(decoded), len(decoded)), true
}

// Repaired decodes a JSON string, and replaces its invalid Unicode as encoding/json does.
func Repaired(quoted string) string {
	if text, ok := Text(quoted); ok {
		return text
	}
	decoded, _ := jsontext.AppendUnquote(nil, quoted)
	return string(decoded)
}
