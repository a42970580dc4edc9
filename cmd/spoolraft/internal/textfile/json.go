package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// JSON decodes the text, which must be a single JSON value, into v.
func (t Text) JSON(v any) error { return t.JSONAt(0, v) }

// JSONAt is like [Text.JSON], but decodes only the text from the given byte offset to the end.
func (t Text) JSONAt(offset int, v any) error {
	err := json.Unmarshal(t.Data[offset:], v)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if isTruncated(t.Data[offset:]) {
			return t.ErrorAt(t.characterBefore(len(t.Data)), "invalid JSON: unexpected end of JSON input")
		}
		at := t.characterBefore(offset + int(syntax.Offset))
		return t.ErrorAt(at, "invalid JSON: %s", cmp.Or(likelyMistake(t.Data[:at], t.Data[at:]), syntax.Error()))
	}
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return t.ErrorAt(t.characterBefore(offset+int(mismatch.Offset)), "%s cannot be a JSON %s", cmp.Or(mismatch.Field, "the file"), mismatch.Value)
	}
	return err
}

// isTruncated reports whether a text ends before its first value does.
func isTruncated(data []byte) bool {
	err := json.NewDecoder(bytes.NewReader(data)).Decode(new(json.RawMessage))
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// characterBefore returns the start of the last character that a decoder has read, wholly or in part, when it
// fails after the given number of bytes.
func (t Text) characterBefore(read int) int {
	at := max(0, min(read, len(t.Data))-1)
	for at > 0 && !utf8.RuneStart(t.Data[at]) {
		at--
	}
	return at
}

// A file that was pasted from a web page or a chat often includes a Markdown code fence.
const (
	fence       = "```"
	fenceAdvice = "remove the Markdown code fence (" + fence + ")"
)

// likelyMistake explains a JSON syntax error if it is one that is common in handwritten JSON, and
// otherwise returns "". Its parameters are the text before the error and the text from the error on.
func likelyMistake(before, rest []byte) string {
	switch r, size := utf8.DecodeRune(rest); {
	case (r == '}' || r == ']') && bytes.HasSuffix(bytes.TrimSpace(before), []byte(",")):
		return fmt.Sprintf("remove the trailing comma before %q", r)
	case bytes.HasPrefix(rest, []byte("//")), bytes.HasPrefix(rest, []byte("/*")):
		return "comments are not allowed"
	case bytes.HasPrefix(rest, []byte(fence)):
		return fenceAdvice
	case size > 1: // encoding/json may show only the first byte of the character.
		return fmt.Sprintf("unexpected character %#U; use plain spaces and straight double quotes", r)
	}
	return ""
}
