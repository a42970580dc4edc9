package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

// JSON decodes the text, which must be a single JSON value, into v.
func (t Text) JSON(v any) error { return t.JSONAt(0, v) }

// JSONAt is like [Text.JSON], but decodes only the text from the given byte offset to the end.
func (t Text) JSONAt(offset int, v any) error {
	err := json.Unmarshal(t.Data[offset:], v)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		at := max(0, offset+int(syntax.Offset)-1)
		return t.ErrorAt(at, "invalid JSON: %s", cmp.Or(likelyMistake(t.Data[:at], t.Data[at:]), syntax.Error()))
	}
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return t.ErrorAt(offset+int(mismatch.Offset)-1, "%s cannot be a JSON %s", cmp.Or(mismatch.Field, "the file"), mismatch.Value)
	}
	return err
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
	case size > 1: // encoding/json would show only the first byte of the character.
		return fmt.Sprintf("unexpected character %#U; use plain spaces and straight double quotes", r)
	}
	return ""
}
