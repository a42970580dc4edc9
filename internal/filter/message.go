package filter

import "strings"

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
	parsed     [2]bool  // The index is a Scope.
	objects    [2]value // The index is a Scope.
}

// NewMessage returns a message for any number of filters. It parses nothing until a filter needs it.
func NewMessage(attributes []Attribute, payload string) *Message {
	return &Message{attributes: attributes, payload: payload}
}

// object returns a part of the message. The result is not an object if that part can match no
// filter: the payload is not a JSON object, or there are no attributes.
func (m *Message) object(on Scope) value {
	if !m.parsed[on] {
		m.parsed[on] = true
		if on == OnPayload {
			m.objects[on] = parseValue(m.payload).remembering()
		} else {
			m.objects[on] = attributeValues(m.attributes)
		}
	}
	return m.objects[on]
}

// attributeValues returns no object if no attribute counts. As in Amazon SNS, such a message does
// not even match {"exists": false}.
func attributeValues(attributes []Attribute) value {
	members := make(map[string]value, len(attributes))
	for _, a := range attributes {
		v := value{kind: aString, text: a.Value}
		switch base, _, _ := strings.Cut(a.Type, "."); {
		case base == "Binary":
			continue
		case a.Type == "String.Array":
			if array := parseValue(a.Value); array.is(anArray) {
				v = array
			}
		case base == "Number" && isNumber(a.Value):
			v.kind = aNumber
		case base == "" && strings.IndexAny(a.Value, "-0123456789") == 0 && isNumber(a.Value) && parseValue(a.Value).is(aNumber):
			v.kind = aString | aNumber
		}
		members[a.Name] = v
	}
	if len(members) == 0 {
		return value{}
	}
	return value{kind: anObject, text: "{}", members: members}
}
