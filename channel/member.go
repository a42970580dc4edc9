package channel

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

// member is the path of a field in a JSON body, such as $.data.object.id. The field holds a delivery's
// deduplication key or its tenant.
type member string

const memberPrefix = "$."

func isMember(s string) bool {
	names, ok := strings.CutPrefix(s, memberPrefix)
	return ok && !strings.Contains("."+names+".", "..")
}

var integer = regexp.MustCompile(`^-?[0-9]+$`)

// keyIn returns the value of the field at the path m in a JSON body, for use as a deduplication key or a
// tenant. The value must be a string, or an integer, which is returned as its literal text.
func (m member) keyIn(body []byte) (string, error) {
	if !json.Valid(body) {
		return "", m.bad("is missing because the body is not valid JSON")
	}
	value := body
	for name := range strings.SplitSeq(string(m)[len(memberPrefix):], ".") {
		value = valueOf(value, name)
	}
	var key string
	switch {
	case value == nil:
		return "", m.bad("is missing")
	case value[0] == '"':
		_ = json.Unmarshal(value, &key) // the body has been validated
	case integer.Match(value):
		key = string(value)
	default:
		return "", m.bad("is neither a string nor an integer")
	}
	if key == "" || len(key) > maxKeyBytes {
		return "", m.bad("is empty or longer than 256 bytes")
	}
	return key, nil
}

func (m member) bad(what string) error {
	return &Refusal{
		Status: 400, Kind: KindBadKey,
		Message: "The idempotency key at " + string(m) + " in the body " + what + ". Nothing was processed. Set that field to an integer or a string of 1 to 256 bytes.",
	}
}

// valueOf returns the value of the named member of a JSON object, or nil if there is no such member. It
// decodes one member at a time instead of building a map, because a body can have any number of members.
func valueOf(object []byte, name string) (value []byte) {
	d := json.NewDecoder(bytes.NewReader(object))
	if first, _ := d.Token(); first != json.Delim('{') {
		return nil
	}
	var passed json.RawMessage
	for d.More() {
		this, _ := d.Token()
		_ = d.Decode(&passed) // the body has been validated
		if this == name {     // the last duplicate wins, as it does in most JSON parsers
			value = bytes.Clone(passed)
		}
	}
	return value
}
