package filter

import "strings"

// Attribute is one attribute of a message.
type Attribute struct {
	Name string
	// Type is the attribute's data type in Amazon SNS, or empty for a native attribute. A native attribute
	// always matches as a string. If its text is a JSON number, true or false, it also matches as that.
	Type  string
	Value string
}

// Message is what filters examine. It is not safe for concurrent use.
type Message struct {
	Tenant string // what the name [tenantName] selects; empty if the message has no tenant

	attributes []Attribute
	payload    string
	parsed     [2]bool  // indexed by Scope
	objects    [2]value // indexed by Scope
}

// NewMessage returns a message that can be matched against any number of filters. It parses nothing until
// a filter needs it.
func NewMessage(attributes []Attribute, payload string) *Message {
	return &Message{attributes: attributes, payload: payload}
}

// object returns the payload or the attributes of the message as a value, depending on the scope. If the
// payload is not a JSON object, or if there are no attributes, the result is not an object and matches no
// filter.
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

// attributeValues converts attributes to an object that filters can match. It ignores binary attributes.
// If no attribute remains, the result is not an object. As in Amazon SNS, such a message does not even
// match {"exists": false}.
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
		case base == "":
			v = untyped(a.Value)
		}
		members[a.Name] = v
	}
	if len(members) == 0 {
		return value{}
	}
	return value{kind: anObject, text: "{}", members: members}
}

// Ambiguous reports whether an attribute with this text and no type also matches as something other than a
// string.
func Ambiguous(text string) bool { return untyped(text).kind != aString }

// tenantValue is like [untyped], but only a plain integer is a number. The tenants 1000, 1e3 and 1000.0 are
// three customers, so one number must not select them all.
func tenantValue(tenant string) value {
	v := untyped(tenant)
	if strings.ContainsAny(tenant, ".eE") || tenant == "-0" {
		v.kind &^= aNumber
	}
	return v
}

func untyped(text string) value {
	switch {
	case text == "true", text == "false":
		return value{kind: aString | aLiteral, text: text}
	case strings.IndexAny(text, "-0123456789") == 0 && parseValue(text).text == text:
		return value{kind: aString | aNumber, text: text}
	}
	return value{kind: aString, text: text}
}
