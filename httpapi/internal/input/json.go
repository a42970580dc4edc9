package input

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// TrimByteOrderMark removes the UTF-8 byte-order mark with which some editors begin a file.
func TrimByteOrderMark(body string) string { return strings.TrimPrefix(body, "\ufeff") }

// CheckJSON returns an error if body is not valid JSON.
func CheckJSON(body string) error {
	if jsonscan.Valid(body) {
		return nil
	}
	return NotJSON(body)
}

// NotJSON returns the error for a body that is not valid JSON. If the body is in UTF-16, the error says
// so, because editors do not show the encoding.
func NotJSON(body string) error {
	if strings.HasPrefix(body, "\xff\xfe") || strings.HasPrefix(body, "\xfe\xff") {
		return Errorf("The body begins with a UTF-16 byte-order mark, but JSON must be encoded as UTF-8")
	}
	return Errorf("The body is not valid JSON")
}

// Body is like [Object] for a request body, and first checks that the body is valid JSON. An empty body
// counts as an object without fields.
func Body(body string, names []string, read func(field int, value string) error) error {
	body = TrimByteOrderMark(body)
	if body == "" || strings.TrimSpace(body) == "null" { // Generated clients send null for an omitted body.
		return nil
	}
	if err := CheckJSON(body); err != nil {
		return err
	}
	return Object("body", body, names, read)
}

// Object calls read for each field of a JSON object, with the field's index in names and its raw
// value. It rejects unknown and repeated fields. The text must be valid JSON, and there may be at
// most 64 names.
func Object(what, text string, names []string, read func(field int, value string) error) error {
	r := jsonscan.Open(text)
	defer r.Close()
	return NextObject(what, r, names, read)
}

// NextObject is like [Object] for the next value of a reader, which it consumes even if it returns an error.
func NextObject(what string, r *jsonscan.Reader, names []string, read func(field int, value string) error) error {
	if r.PeekKind() != '{' {
		r.Next()
		return Errorf("The %s must be a JSON object", what)
	}
	var seen uint64 // one bit for each name
	for quoted, value := range r.Members {
		name, _ := jsonscan.Text(quoted)
		field := slices.Index(names, name)
		if field < 0 {
			return UnknownField(name)
		}
		if seen&(1<<field) != 0 {
			return Errorf("The field %s of the %s is given more than once", name, what)
		}
		seen |= 1 << field
		if err := read(field, value); err != nil {
			return err
		}
	}
	return nil
}

// UnknownField is the error for a field that the request does not accept.
func UnknownField(name string) error {
	if len(name) > fsm.MaxNameBytes {
		return Errorf("The body has an unknown field")
	}
	return Errorf("The body has the unknown field %s", strconv.QuoteToASCII(name))
}
