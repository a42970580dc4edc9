package filter

import (
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// kind is the set of types that a value has. It is a set because attributes that are sent through
// spoolraft's own API declare no type, so a value such as "5" matches as both a string and a number. The
// set is empty for a value that is missing from the message.
type kind uint8

const (
	aString kind = 1 << iota
	aNumber
	aLiteral // true, false or null
	anArray
	anObject
)

// value is a part of a message. Arrays and objects stay JSON text and are scanned on demand, because their
// decoded form can take 25 times as much memory.
//
// The struct is just small enough for the compiler to keep it in registers. Adding a field doubles the
// time that it takes to match a filter.
type value struct {
	kind kind
	text string // the decoded content of a string, or the JSON text of any other value
	// members caches the results of the lookups that filters have made in this object. It is nil for an object
	// inside an array. A cache for each element would let a message with a long array use much memory, whereas
	// now only the names in the filters determine the size of the caches.
	members map[string]value
}

func (v value) is(k kind) bool { return v.kind&k != 0 }

// parseValue converts a text to a value. If the text is not valid JSON, the result has no type.
func parseValue(text string) value {
	if !jsonscan.Valid(text) {
		return value{}
	}
	return valueOf(strings.TrimSpace(text))
}

// valueOf converts valid JSON.
func valueOf(text string) value {
	switch text[0] {
	case '{':
		return value{kind: anObject, text: text}
	case '[':
		return value{kind: anArray, text: text}
	case '"':
		return value{kind: aString, text: jsonscan.Repaired(text)}
	case 't', 'f', 'n':
		return value{kind: aLiteral, text: text}
	}
	return value{kind: aNumber, text: text}
}

func isNumber(text string) bool {
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}

// remembering returns v with a lookup cache if v is an object. The object's text is then scanned only once
// for each name.
func (v value) remembering() value {
	if v.is(anObject) {
		v.members = make(map[string]value)
	}
	return v
}

// member returns the value of a name in an object. If the name occurs more than once, it returns the last
// value.
func (v value) member(name string) value {
	m, known := v.members[name]
	if known || !v.is(anObject) {
		return m
	}
	last := ""
	for key, text := range jsonscan.Members(v.text) {
		if jsonscan.Repaired(key) == name {
			last = text
		}
	}
	if last != "" {
		m = valueOf(last)
	}
	if v.members != nil {
		m = m.remembering()
		v.members[name] = m
	}
	return m
}

// anyAt reports whether the function test accepts one of the values of the named member. If v has no such
// member, anyAt treats the periods in the name as a path into nested objects, as Amazon SNS does. The
// names on that path may contain periods too. Each period costs a search, so only the first few are tried.
func (v value) anyAt(name string, test func(value) bool) bool {
	if m := v.member(name); m.kind != 0 {
		return m.anyElement(test)
	}
	rest := name
	for range maxLevels {
		var isPath bool
		if _, rest, isPath = strings.Cut(rest, "."); !isPath {
			break
		}
		if v.member(name[:len(name)-len(rest)-1]).anyElement(func(child value) bool { return child.is(anObject) && child.anyAt(rest, test) }) {
			return true
		}
	}
	return false
}

// anyElement reports whether the function test accepts v. If v is an array, it reports whether test
// accepts any element, at any depth of nesting.
func (v value) anyElement(test func(value) bool) bool {
	if !v.is(anArray) {
		return test(v)
	}
	r := jsonscan.Open(v.text)
	defer r.Close()
	for { // One pass, because recursion would read a deeply nested element once for each level.
		if r.Take('[') {
			continue
		}
		if r.Take(']') {
			continue
		}
		if r.StackDepth() == 0 {
			return false
		}
		if test(valueOf(r.Next())) {
			return true
		}
	}
}
