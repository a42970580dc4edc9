package wire

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

var errNotAForm = malformedQuery.Errorf("The parameters are not correctly URL-encoded. Nothing was changed.")

// decodeForm reads the parameters of the URL and of the body together.
func (d *decoder) decodeForm(r *Request, query string, body []byte, onlyInSQS func(string) bool) {
	var f form
	var action string
	for _, encoded := range [...]string{query, asString(body)} {
		for parameter := range strings.SplitSeq(encoded, "&") {
			if len(f) == maxItems {
				d.fail(errTooManyItems)
				return
			}
			if parameter == "" {
				continue
			}
			rawKey, rawValue, _ := strings.Cut(parameter, "=")
			key, keyErr := url.QueryUnescape(rawKey)
			text, textErr := url.QueryUnescape(rawValue)
			if keyErr != nil || textErr != nil {
				d.fail(errNotAForm)
				return
			}
			switch key {
			case "Version":
				r.Service = serviceOfVersion[text]
			case "Action":
				action = text
			}
			f = append(f, Pair{key, text})
		}
	}
	if r.Service != SQS && onlyInSQS(action) {
		r.Service = SQS
	}
	f.members(func(name string, v value) {
		switch {
		case name == "Action":
			r.Action = d.text(name, v)
		case r.Service == SNS:
			d.snsRequest(r, name, v)
		default:
			d.request(r, name, v)
		}
	})
}

// form holds the query-protocol parameters whose dotted keys share a prefix, with that prefix removed. For
// example, the form for "Tag.1" holds the parameter "Tag.1.Key" under the key "Key". A plain string value
// is therefore a form whose only key is empty.
type form []Pair

// split groups the parameters by the first segment of their keys.
func (f form) split() map[string]form {
	groups := make(map[string]form)
	for _, p := range f {
		first, rest, _ := strings.Cut(p.Key, ".")
		groups[first] = append(groups[first], Pair{rest, p.Value})
	}
	return groups
}

// text returns the form's value as a plain string. It accepts a repeated parameter only if all its values
// are equal.
func (f form) text() (string, bool) {
	if len(f) == 0 {
		return "", true
	}
	first := Pair{"", f[0].Value}
	return first.Value, !slices.ContainsFunc(f, func(p Pair) bool { return p != first })
}

func (f form) scalar() (string, bool) { return f.text() }

func (f form) integer() (int, bool) {
	text, ok := f.text()
	n, err := strconv.ParseInt(text, 10, 32)
	return int(n), ok && err == nil
}

func (f form) members(each func(string, value)) bool {
	groups := f.split()
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		each(name, groups[name])
	}
	return groups[""] == nil
}

// list returns the items of a list, sorted by the numbers in their keys. It accepts three variations:
//
//   - A single item may have no number, which AWS also accepts.
//   - SDKs write an empty list as the list's name with an empty value.
//   - SNS clients put the word "member" or "entry" before each number.
func (f form) list() []form {
	byNumber := make(map[uint64]form)
	for _, p := range f {
		first, rest, _ := strings.Cut(p.Key, ".")
		if first == "member" || first == "entry" {
			first, rest, _ = strings.Cut(rest, ".")
		}
		if n, err := strconv.ParseUint(first, 10, 32); err == nil {
			byNumber[n] = append(byNumber[n], Pair{rest, p.Value})
		} else if p != (Pair{}) {
			byNumber[0] = append(byNumber[0], p)
		}
	}
	items := make([]form, 0, len(byNumber))
	for _, n := range slices.Sorted(maps.Keys(byNumber)) {
		items = append(items, byNumber[n])
	}
	return items
}

func (f form) items(each func(value)) bool {
	for _, item := range f.list() {
		each(item)
	}
	return true
}

// pairs reads a map that is encoded as a list of items. An item normally has the members Name and Value. A
// tag has Key and Value instead, and an attribute of a topic or subscription has key and value in lower
// case.
func (f form) pairs(each func(string, value)) bool {
	for _, item := range f.list() {
		parts := item.split()
		if parts["key"] != nil {
			parts["Key"], parts["Value"] = parts["key"], parts["value"]
		}
		name, nameOK := parts["Name"].text()
		key, keyOK := parts["Key"].text()
		if !nameOK || !keyOK || parts["Name"] == nil && parts["Key"] == nil {
			return false
		}
		each(cmp.Or(name, key), parts["Value"])
	}
	return true
}
