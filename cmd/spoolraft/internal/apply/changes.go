package apply

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// Change is a setting with its old and new values, as the API writes them. A value is nil if it is not set.
type Change struct {
	Setting string `json:"setting"`
	Old     any    `json:"old"`
	New     any    `json:"new"`
}

// fields is a JSON object, in which form the settings of all kinds are compared.
type fields map[string]any

func fieldsOf(settings any) fields { return convert[fields](settings) }

// changes returns the fields that differ, by name.
func changes(have, want fields) (all []Change) {
	both := fields{}
	maps.Copy(both, have)
	maps.Copy(both, want)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if !reflect.DeepEqual(have[name], want[name]) {
			all = append(all, Change{name, have[name], want[name]})
		}
	}
	return all
}

// includes reports whether any of the settings has changed.
func includes(changed []Change, settings ...string) bool {
	return slices.ContainsFunc(changed, func(c Change) bool { return slices.Contains(settings, c.Setting) })
}

// convert copies settings into another type that has the same JSON form. Numbers keep their digits.
func convert[T any](settings any) (to T) {
	decoder := json.NewDecoder(bytes.NewReader(encode(settings)))
	decoder.UseNumber()
	_ = decoder.Decode(&to) // The callers' types match.
	return to
}

// encode returns settings as JSON in which operators such as >= stay readable.
func encode(settings any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(settings) // All of them were parsed from JSON.
	return bytes.TrimSpace(b.Bytes())
}
