// Package nearmiss recognizes a header, a query parameter or an environment variable that was meant to be one of ours.
//
// A name is a near miss if it has the other of our two prefixes, or one typing mistake: a character is missing, added or
// replaced, or two neighbors are swapped. Letter case, hyphens and underscores count for nothing.
//
// The Python and TypeScript clients have the same rule for their variables.
package nearmiss

import (
	"fmt"
	"os"
	"strings"
)

// Name is one of our names.
type Name struct {
	Text         string
	plain, other string // the name without case and separators, with its own prefix and with the other one
}

var otherPrefix = strings.NewReplacer("spooler", "spoolraft", "spoolraft", "spooler")

// Names prepares names for [Meant].
func Names(texts ...string) (names []Name) {
	for _, text := range texts {
		plain := string(appendPlain(nil, text))
		names = append(names, Name{text, plain, otherPrefix.Replace(plain)})
	}
	return names
}

// maxBytes is well above the length of any of our names.
const maxBytes = 64

// Meant returns the name that the given text equals or nearly misses, or "". It runs for the headers of every request,
// so it allocates nothing.
func Meant(text string, names []Name) (meant string) {
	if len(text) > maxBytes {
		return ""
	}
	plain := appendPlain(make([]byte, 0, maxBytes), text)
	for i := range names {
		name := &names[i]
		if string(plain) == name.plain || string(plain) == name.other {
			return name.Text
		}
		if meant == "" && isOneMistake(plain, name.plain) {
			meant = name.Text
		}
	}
	return meant
}

func appendPlain(plain []byte, text string) []byte {
	for _, c := range []byte(text) {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != '-' && c != '_' {
			plain = append(plain, c)
		}
	}
	return plain
}

// isOneMistake compares what is left of both texts without their common beginning and end.
func isOneMistake(typed []byte, right string) bool {
	for len(typed) > 0 && len(right) > 0 && typed[0] == right[0] {
		typed = typed[1:]
		right = right[1:]
	}
	for len(typed) > 0 && len(right) > 0 && typed[len(typed)-1] == right[len(right)-1] {
		typed = typed[:len(typed)-1]
		right = right[:len(right)-1]
	}
	isSwap := len(typed) == 2 && len(right) == 2 && typed[0] == right[1] && typed[1] == right[0]
	return isSwap || len(typed) <= 1 && len(right) <= 1
}

// Getenv returns a variable. It fails if that variable is unset or empty while a near miss of it has a value.
// The others are the program's other variables, which are no mistakes even if they are similar.
func Getenv(name string, others ...string) (string, error) {
	if value := os.Getenv(name); value != "" {
		return value, nil
	}
	wanted := Names(name)
	for _, variable := range os.Environ() {
		given, value, _ := strings.Cut(variable, "=")
		isNear := value != "" && Meant(given, wanted) != ""
		if isNear && Meant(given, append(wanted, Names(others...)...)) == name {
			return "", fmt.Errorf("the environment variable %s would be ignored: rename it to %s, or unset it", given, name)
		}
	}
	return "", nil
}
