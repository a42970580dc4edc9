package fsm

import (
	"slices"
	"strings"
)

// This file is the only place where the text of a document affects the state. An API key is stored as compact
// JSON, in which a quote inside a string is escaped. The patterns below can therefore match only the members.

// removeFromKeys takes a spool out of every API key that lists it, so that those keys give no access to a
// later spool of that name.
func (m *Machine) removeFromKeys(spool string) {
	for _, was := range m.apiKeys.Values() {
		if text := keyWithout(spool, was.text); text != was.text {
			m.revision++
			m.setPlain(APIKeyDocument, newDocument(APIKeyDocument, was.name, text, m.revision, m.nowMs))
		}
	}
}

// keyWithout returns the document of an API key without its access to a spool. A key that lists no other
// spool loses its scopes instead, which revokes it, because a key without a list may use all spools.
func keyWithout(spool, text string) string {
	before, list, after := cutArray(text, "spools")
	spools := strings.Split(list, ",")
	others := slices.DeleteFunc(slices.Clone(spools), func(s string) bool { return s == `"`+spool+`"` })
	switch {
	case len(others) == len(spools):
		return text
	case len(others) > 0:
		return before + strings.Join(others, ",") + after
	}
	before, _, after = cutArray(text, "scopes")
	return before + after
}

// cutArray cuts a JSON object around the elements of one member, an array of names. If there is no such
// member, all of the text is in before.
func cutArray(text, member string) (before, elements, after string) {
	_, rest, _ := strings.Cut(text, `"`+member+`":[`)
	end := strings.IndexByte(rest, ']')
	if end < 0 {
		return text, "", ""
	}
	return text[:len(text)-len(rest)], rest[:end], rest[end:]
}
