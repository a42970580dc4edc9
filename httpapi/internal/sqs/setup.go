package sqs

import (
	"cmp"
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// This file serves the [Setup] actions that change an existing object, for a key without the scope admin. Such
// a call succeeds if it would change nothing, and never writes. The key could read everything that it compares.

// unlessDifferent returns the error for a call that would change the named attribute or tag, and nil for "".
func unlessDifferent(name string) *wire.Error {
	if name == "" {
		return nil
	}
	return wire.AccessDenied.Errorf("This call would change %s, which requires the scope admin. Nothing was changed. "+
		"Set it beforehand with another API key; repeating the same value needs no admin scope.", wire.Quote(name))
}

// differentAttribute returns the name of the first given attribute that a queue does not have already, or "".
func (c *Call) differentAttribute(q queue, given map[string]string) string {
	current := c.attributesOf(q)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !sameAttribute(name, given[name], current[name]) {
			return name
		}
	}
	return ""
}

// differentTag returns the key of the first given tag that is not stored already, or "".
func (m *metadata) differentTag(given []wire.Pair) string {
	for _, tag := range given {
		if value, ok := m.Tags[tag.Key]; !ok || value != tag.Value {
			return cmp.Or(tag.Key, "a tag")
		}
	}
	return ""
}

// differentSetting is like [firstDifference], but an empty value asks for the default, as it does when an
// attribute of a topic or a subscription is set.
func differentSetting(given, stored, defaults map[string]string) string {
	for name, value := range given {
		if value == "" && stored[name] != "" && stored[name] != defaults[name] {
			return name
		}
	}
	return firstDifference(given, stored)
}

// subscriptionDefaults holds what [Call.settingsOf] reports for the attributes that a subscription does not set.
var subscriptionDefaults = map[string]string{attrRaw: "false", attrFilter: "{}", attrFilterScope: scopeAttributes}
