package filter

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
)

// Attribute is one attribute of a message.
type Attribute struct {
	Name string
	// Type is the attribute's data type in Amazon SNS. It is empty for a native attribute, which
	// is a string, and also a number if its text is a JSON number.
	Type  string
	Value string
}

// Message is what filters examine. It is not safe for concurrent use.
type Message struct {
	attributes []Attribute
	payload    string
	parsed     [2]bool           // The index is a Scope.
	objects    [2]map[string]any // The index is a Scope.
}

// NewMessage returns a message for any number of filters. It parses nothing until a filter needs it.
func NewMessage(attributes []Attribute, payload string) *Message {
	return &Message{attributes: attributes, payload: payload}
}

// values returns a part of the message as a JSON object. It returns nil if that part can match no
// filter: the payload is not a JSON object, or there are no attributes.
func (m *Message) values(on Scope) map[string]any {
	if !m.parsed[on] {
		m.parsed[on] = true
		if on == OnPayload {
			m.objects[on], _ = decodeValue(m.payload).(map[string]any)
		} else {
			m.objects[on] = attributeValues(m.attributes)
		}
	}
	return m.objects[on]
}

// decodeValue returns the value of a JSON text, or nil if the text is not JSON. A number that is
// too large for a float64 becomes null, so that it does not hide the other values.
func decodeValue(text string) (value any) {
	var tooLarge *json.UnmarshalTypeError
	if err := json.Unmarshal([]byte(text), &value); err != nil && !errors.As(err, &tooLarge) {
		return nil
	}
	return value
}

// numeral is a native attribute that is both a string and a number.
type numeral struct {
	text   string
	number float64
}

// attributeValues returns nil if no attribute counts. As in Amazon SNS, such a message does not
// even match {"exists": false}.
func attributeValues(attributes []Attribute) map[string]any {
	var values map[string]any
	for _, a := range attributes {
		var value any = a.Value
		switch base, _, _ := strings.Cut(a.Type, "."); {
		case base == "Binary":
			continue
		case a.Type == "String.Array":
			if array, ok := decodeValue(a.Value).([]any); ok {
				value = array
			}
		case base == "Number":
			if number, err := strconv.ParseFloat(a.Value, 64); err == nil {
				value = number
			}
		case base == "" && strings.IndexAny(a.Value, "-0123456789") == 0:
			if number, err := strconv.ParseFloat(a.Value, 64); err == nil && json.Valid([]byte(a.Value)) {
				value = numeral{a.Value, number}
			}
		}
		if values == nil {
			values = make(map[string]any, len(attributes))
		}
		values[a.Name] = value
	}
	return values
}

func asString(value any) (string, bool) {
	if n, ok := value.(numeral); ok {
		return n.text, true
	}
	text, ok := value.(string)
	return text, ok
}

func asNumber(value any) (float64, bool) {
	if n, ok := value.(numeral); ok {
		return n.number, true
	}
	number, ok := value.(float64)
	return number, ok
}
