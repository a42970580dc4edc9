package filter

import "slices"

// Scope is the part of a message that a filter examines.
type Scope uint8

// The scopes of a filter.
const (
	OnAttributes Scope = iota
	OnPayload
)

// ScopeOf returns OnPayload if onPayload is set, and otherwise OnAttributes.
func ScopeOf(onPayload bool) Scope {
	if onPayload {
		return OnPayload
	}
	return OnAttributes
}

// tenantName is the name by which the top level of a filter selects the message's tenant, in both scopes.
// No attribute or field can stand in for the tenant.
const tenantName = "$tenant"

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
	written      []any // the conditions as decoded JSON
	ifAbsent     bool  // whether the conditions include {"exists": false}
	nested       object
	alternatives []object // the objects in an "$or" list
}

// selectsTenant reports whether a top-level member examines the message's tenant.
func (m *member) selectsTenant() bool { return m.name == tenantName && m.nested == nil }

// Empty reports whether the filter is nil or an empty JSON object, and so matches every message.
func (f *Filter) Empty() bool { return f == nil || len(f.root) == 0 }

// Match reports whether m passes the filter.
func (f *Filter) Match(m *Message) bool {
	if f.Empty() {
		return true
	}
	return f.root.mismatch(m, f.on) == nil
}

// mismatch returns the first member of a top-level object that rejects the message, or nil.
func (o object) mismatch(message *Message, on Scope) *member {
	for i := range o {
		m, matches := &o[i], false
		switch {
		case m.alternatives != nil:
			matches = slices.ContainsFunc(m.alternatives, func(o object) bool { return o.mismatch(message, on) == nil })
		case m.selectsTenant() && message.Tenant == "":
			matches = m.ifAbsent
		case m.selectsTenant():
			matches = matchAny(m.conditions, tenantValue(message.Tenant))
		default:
			v := message.object(on)
			matches = v.is(anObject) && m.match(v)
		}
		if !matches {
			return m
		}
	}
	return nil
}

func (o object) match(v value) bool {
	for i := range o {
		if !o[i].match(v) {
			return false
		}
	}
	return true
}

func (m *member) match(parent value) bool {
	if m.alternatives != nil {
		return slices.ContainsFunc(m.alternatives, func(o object) bool { return o.match(parent) })
	}
	found := false
	if m.nested != nil {
		// If the message has an array here, one of its elements must match the filter's whole nested object.
		return parent.anyAt(m.name, func(v value) bool {
			found = found || v.is(anObject)
			return v.is(anObject) && m.nested.match(v)
		}) || !found && m.nested.match(value{})
	}
	return parent.anyAt(m.name, func(v value) bool {
		found = found || !v.is(anObject)
		return !v.is(anObject) && matchAny(m.conditions, v)
	}) || !found && m.ifAbsent
}
