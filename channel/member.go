package channel

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// member is the path of a field in a JSON body, such as $.entry[0].id. The field holds a delivery's
// deduplication key, its tenant or its group.
type member string

var (
	// wellFormedPath matches the paths that lead to one field. It excludes JSONPath's wildcards, filters, quotes and functions.
	wellFormedPath = regexp.MustCompile(`^\$(\.[^.\[\]*"'()]*[^\s.\[\]*"'()]|\[(0|[1-9][0-9]*)\])+$`)
	integer        = regexp.MustCompile(`^-?[0-9]+$`)
	indexesAsNames = strings.NewReplacer("[", ".", "]", "")
)

// isMember reports whether the source of a name is a path, and not a header.
func isMember(s string) bool { return strings.HasPrefix(s, "$.") || strings.HasPrefix(s, "$[") }

// source parses a field that names a header or a path. It accepts a malformed path, so that a stored channel with one
// still loads, and leaves it to [Config.MalformedPath].
func (p *parser) source(to *string, isHeader func(string) bool, what string) func(at string, raw []byte) {
	return func(at string, raw []byte) {
		p.text(to, func(s string) bool { return isMember(s) || isHeader(s) }, what)(at, raw)
		if strings.HasPrefix(*to, "$") && !wellFormedPath.MatchString(*to) {
			p.malformedPath = &ConfigError{at, "must lead to one field by names and array indexes, such as $.entry[0].id"}
		}
	}
}

// MalformedPath returns an error if the configuration has a path that cannot match a field.
func (c *Config) MalformedPath() *ConfigError { return c.malformedPath }

// nameAt returns the value of a header or a path in a delivery, or "" if there is not exactly one.
func (d *Delivery) nameAt(source string) string {
	if isMember(source) {
		name, _ := member(source).keyIn(d.event())
		return name
	}
	if values := d.Header.Values(source); len(values) == 1 {
		return strings.Trim(values[0], " \t")
	}
	return ""
}

// keyIn returns the value of the field at the path m in a JSON body, for use as a deduplication key or a
// tenant. The value must be a string, or an integer, which is returned as its literal text.
func (m member) keyIn(body []byte) (string, error) {
	value := string(body)
	if !jsonscan.Valid(value) {
		return "", m.bad("is missing because the body is not valid JSON")
	}
	names := strings.TrimPrefix(indexesAsNames.Replace(string(m)), "$.")
	for name := range strings.SplitSeq(names, ".") {
		value = valueOf(value, name)
	}
	var key string
	switch {
	case value == "":
		return "", m.bad("is missing")
	case value[0] == '"':
		key = jsonscan.Repaired(value)
	case integer.MatchString(value):
		key = value
	default:
		return "", m.bad("is neither a string nor an integer")
	}
	if key == "" || len(key) > maxKeyBytes {
		return "", m.bad("is empty or longer than 256 bytes")
	}
	return strings.Clone(key), nil // A stored key must not keep the body alive.
}

func (m member) bad(what string) error {
	return &Refusal{
		Status: 400, Kind: KindBadKey,
		Message: "The idempotency key at " + string(m) + " in the body " + what + ". Nothing was processed. Set that field to an integer or a string of 1 to 256 bytes.",
	}
}

// valueOf returns the member of a JSON object, or the element of an array, that has the given name or index. It returns
// "" if there is none.
func valueOf(container, name string) (value string) {
	for quoted, member := range jsonscan.Members(container) {
		if jsonscan.Repaired(quoted) == name { // The last duplicate wins, as it does in most JSON parsers.
			value = member
		}
	}
	index := 0
	for element := range jsonscan.Elements(container) {
		if strconv.Itoa(index) == name {
			return element
		}
		index++
	}
	return value
}
