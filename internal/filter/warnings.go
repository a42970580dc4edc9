package filter

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// These describe the tenants and attribute names that a message can have.
var validTenant = regexp.MustCompile(`^[!-~]{1,128}$`)

const maxAttributeNameChars = 256

// Warnings returns a sentence for each part of the filter that can never match, or that is unlikely to mean
// what its author intended.
func (f *Filter) Warnings() []string { return f.review().warnings }

// Mistakes returns those of the warnings whose parts can never match.
func (f *Filter) Mistakes() []string { return f.review().mistakes }

func (f *Filter) review() reviewer {
	r := reviewer{on: f.on}
	r.object(f.root, nil, true)
	return r
}

type reviewer struct {
	on                 Scope
	warnings, mistakes []string
}

func (r *reviewer) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.warnings, text) {
		r.warnings = append(r.warnings, text)
	}
}

func (r *reviewer) neverMatches(format string, args ...any) {
	r.warn(format, args...)
	r.mistakes = append(r.mistakes, fmt.Sprintf(format, args...))
}

// object reviews o. If o is an alternative, around has the members that must match beside it.
func (r *reviewer) object(o, around object, top bool) {
	for i := range o {
		m := &o[i]
		r.name(m, top)
		for _, written := range m.written {
			r.condition(m.name, written, top && m.name == tenantName)
		}
		if slices.ContainsFunc(around, func(other member) bool { return m.excludes(&other) || other.excludes(m) }) {
			r.contradiction(m, top)
		}
		r.object(m.nested, nil, false)
		for _, alternative := range m.alternatives {
			r.object(alternative, slices.Concat(around, o), top)
		}
	}
}

// contradiction reports a member that excludes another. An array can still match both, but a message has one tenant.
func (r *reviewer) contradiction(m *member, top bool) {
	report := r.warn
	if top && m.selectsTenant() {
		report = r.neverMatches
	}
	report(`No single value of %.80q meets its conditions both inside and outside "$or".`, m.name)
}

func (r *reviewer) name(m *member, top bool) {
	attribute := r.on == OnAttributes
	switch {
	case m.alternatives != nil, top && m.selectsTenant():
	case strings.EqualFold(m.name, tenantName):
		r.warn("Only %q, in lower case, at the top level and with a list of conditions, selects the message's tenant.", tenantName)
	case attribute && strings.EqualFold(m.name, "tenant"):
		r.warn("%q matches only an attribute of that name. To select the message's tenant, write %q.", m.name, tenantName)
	case attribute && (m.name == "group" || m.name == "MessageGroupId" || strings.HasPrefix(m.name, "$")):
		r.warn("%.80q matches only an attribute of that name. The only other property that a filter can select is %q.", m.name, tenantName)
	case attribute && (m.name == "" || utf8.RuneCountInString(m.name) > maxAttributeNameChars):
		r.neverMatches("No message has the attribute %.80q, because a name has 1 to %d characters.", m.name, maxAttributeNameChars)
	}
}

func (r *reviewer) condition(name string, written any, tenant bool) {
	switch written := written.(type) {
	case nil:
		if tenant {
			r.neverMatches(`%.80q is never null. To match its absence, write {"exists": false}.`, name)
		} else if r.on == OnAttributes {
			r.warn(`%.80q is never null, except in an SNS String.Array. To match its absence, write {"exists": false}.`, name)
		}
	case json.Number:
		if tenant && !tenantValue(string(written)).is(aNumber) {
			r.neverMatches("The number %.80s does not select the tenant of that name. Write %.80q, with quotation marks.", written, written)
		}
	case string:
		if tenant && !validTenant.MatchString(written) {
			r.neverMatches("No message has the tenant %.80q, because a tenant is 1 to 128 printable ASCII characters without spaces.", written)
		} else if strings.Contains(written, "*") {
			r.warn(`The * in %.80q matches only itself. To match any text, write {"wildcard": %.80q}.`, written, written)
		}
	case map[string]any:
		if numbers, err := parseNumeric(written["numeric"]); err == nil && numbers.empty() {
			r.neverMatches("A numeric condition of %.80q never matches, because no number lies between its bounds.", name)
		}
	}
}

// excludes reports whether m lists the values of a name one by one, and other accepts none of them.
func (m *member) excludes(other *member) bool {
	if m.name != other.name || m.written == nil || other.written == nil || m.ifAbsent && other.ifAbsent {
		return false
	}
	return !slices.ContainsFunc(m.written, func(written any) bool {
		if operator, ok := written.(map[string]any); ok {
			return operator["exists"] != false
		}
		text, _ := json.Marshal(written) // The value was decoded from JSON.
		v := valueOf(string(text))
		return matchAny(other.conditions, v) || matchAny(other.conditions, untyped(v.text))
	})
}
