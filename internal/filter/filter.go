package filter

import (
	"slices"
	"strings"
)

// Scope is the part of a message that a filter examines.
type Scope uint8

// The scopes of a filter.
const (
	OnAttributes Scope = iota
	OnPayload
)

// Filter is a parsed filter. The nil filter matches every message.
type Filter struct {
	on   Scope
	root object
}

// object is one JSON object of a filter. It matches if all of its members match.
type object []member

// member is one name in a filter. It has either conditions, a nested object or alternatives.
type member struct {
	name         string
	conditions   []condition
	ifAbsent     bool // The conditions include {"exists": false}.
	nested       object
	alternatives []object // These are the objects of "$or".
}

// Empty reports whether the filter has no names, and so matches every message.
func (f *Filter) Empty() bool { return f == nil || len(f.root) == 0 }

// Match reports whether m passes the filter.
func (f *Filter) Match(m *Message) bool {
	if f.Empty() {
		return true
	}
	values := m.values(f.on)
	return values != nil && f.root.match(values)
}

func (o object) match(values map[string]any) bool {
	for i := range o {
		if !o[i].match(values) {
			return false
		}
	}
	return true
}

func (m *member) match(values map[string]any) bool {
	if m.alternatives != nil {
		return slices.ContainsFunc(m.alternatives, func(o object) bool { return o.match(values) })
	}
	value := lookUp(values, m.name)
	if m.nested != nil {
		// All names of a nested object must match in the same element of an array.
		found := false
		return anyElement(value, func(element any) bool {
			child, ok := element.(map[string]any)
			found = found || ok
			return ok && m.nested.match(child)
		}) || !found && m.nested.match(nil)
	}
	found := false
	return anyElement(value, func(element any) bool {
		if _, ok := element.(map[string]any); ok {
			return false
		}
		found = true
		return matchAny(m.conditions, element)
	}) || !found && m.ifAbsent
}

// absent is the value of a name that a message does not have. It is an array without elements,
// because nil stands for JSON's null.
var absent any = []any(nil)

// lookUp returns the value of a name. If there is no such name, it treats periods in the name as a
// path into nested objects, as Amazon SNS does.
func lookUp(values map[string]any, name string) any {
	if value, ok := values[name]; ok {
		return value
	}
	first, rest, isPath := strings.Cut(name, ".")
	if !isPath {
		return absent
	}
	var found []any
	anyElement(values[first], func(element any) bool {
		if child, ok := element.(map[string]any); ok {
			found = append(found, lookUp(child, rest))
		}
		return false
	})
	return found
}

// anyElement reports whether test accepts the value or, for an array, an element at any depth.
func anyElement(value any, test func(any) bool) bool {
	array, ok := value.([]any)
	if !ok {
		return test(value)
	}
	for _, element := range array {
		if anyElement(element, test) {
			return true
		}
	}
	return false
}
