// Package input parses the values that requests carry: numbers, booleans and JSON objects.
//
// Parsing is strict, because a value that was ignored or rounded would mean something other than
// what the client asked for. An error is a sentence for the client, without its full stop. It
// names the value by the caller's description, such as "header Spooler-Group", and never quotes it.
package input

import (
	"fmt"
	"strings"
	"unsafe"
)

// mistake is the type of this package's errors.
type mistake string

func (m mistake) Error() string { return string(m) }

// Errorf returns an error that states a mistake in a request.
func Errorf(format string, args ...any) error { return mistake(fmt.Sprintf(format, args...)) }

// maxDigits is more than any number in the API has, and too few to overflow.
const maxDigits = 16

// ParseNumber parses plain decimal digits, without a sign, spaces or a point. It reports whether
// they are a number from low to high.
func ParseNumber(s string, low, high uint64) (uint64, bool) {
	if s == "" || len(s) > maxDigits {
		return 0, false
	}
	var n uint64
	for i := range len(s) {
		d := s[i] - '0'
		if d > 9 {
			return 0, false
		}
		n = n*10 + uint64(d)
	}
	return n, n >= low && n <= high
}

// Number parses a whole number from low to high.
func Number[T uint32 | uint64](what, value string, low, high T, to *T) error {
	n, ok := ParseNumber(value, uint64(low), uint64(high))
	if !ok {
		return RangeError(what, uint64(low), uint64(high))
	}
	*to = T(n)
	return nil
}

// RangeError is the error for a value that is not a whole number from low to high.
func RangeError(what string, low, high uint64) error {
	return Errorf("The %s must be a whole number from %d to %d", what, low, high)
}

// Bool parses true or false.
func Bool(what, value string, to *bool) error {
	if value != "true" && value != "false" {
		return Errorf("The %s must be true or false", what)
	}
	*to = value == "true"
	return nil
}

// Printable reports whether s is ASCII without spaces and control characters.
func Printable(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// Trim removes the spaces and tabs around a value. HTTP/1 removes them from a header and HTTP/2
// does not, but a deduplication key must be the same however it arrives.
func Trim(value string) string { return strings.Trim(value, " \t") }

// AsString converts b to a string without copying it. The caller must never change b again.
func AsString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// AsBytes converts s to bytes without copying it. Nothing may change the bytes.
func AsBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
