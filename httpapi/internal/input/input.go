// Package input parses the values that requests carry: numbers, booleans and JSON objects.
//
// Parsing is strict, because a value that was ignored or rounded would mean something other than what the
// client asked for. The text of an error is a sentence for the client, without the final period. An error
// never quotes the invalid value. It refers to the value by the description that the caller passes in the
// parameter named what, such as "header Spooler-Group".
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

// maxDigits limits the length of a number. Every valid number in the API has fewer digits, and a number of
// this length cannot overflow a uint64.
const maxDigits = 16

// ParseNumber parses plain decimal digits, without a sign, spaces or a decimal point. It reports whether s
// is such a number in the range from low to high.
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

// Number parses value as a whole number in the range from low to high, and stores it in *to.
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

// Bool parses value as "true" or "false", and stores the result in *to.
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

// Trim removes the spaces and tabs around a value. HTTP/1 strips them from header values and HTTP/2 does
// not, so without Trim a deduplication key would depend on the protocol.
func Trim(value string) string { return strings.Trim(value, " \t") }

// AsString converts b to a string without copying it. The caller must never change b again.
func AsString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// AsBytes converts s to bytes without copying it. Nothing may change the bytes.
func AsBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
