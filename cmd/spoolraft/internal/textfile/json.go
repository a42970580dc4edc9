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

// JSONAt is [Text.JSON] for the text from a byte offset on.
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

// likelyMistake explains the syntax errors that are common in handwritten JSON.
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
